package scrape

import (
	"cmp"
	"fmt"
	"path"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
)

// recordInLedger enters a scrape in the ledger. The samples of a failed scrape are not counted, since
// their number is rarely known.
func (s *settings) recordInLedger(id *identity, r *scrapecache.Result) {
	ledger := s.cfg.Flow.Ledger()
	newFailure := func(text string) accounting.Failure {
		return accounting.Failure{Error: text, Example: id.Shown, Subject: id.shown.Get(model.JobLabel)}
	}
	fail := func(samples int, format string, args ...any) {
		ledger.AddFailed(accounting.Samples, samples, newFailure(fmt.Sprintf(format, args...)))
	}

	counts := accounting.Counts{Out: int64(r.Forwarded + r.DroppedLater), Dropped: int64(r.Dropped)}
	if r.Err == nil && r.Kept {
		counts.Dropped += int64(r.OutOfOrder) // targets with timestamps repeat their samples
	}
	ledger.Add(accounting.Entry{Unit: accounting.Samples, Counts: counts})

	if r.Err != nil {
		ledger.AddFailed(accounting.Scrapes, 1, accounting.Failure{Error: r.Err.Error(), Example: id.Shown})
		return
	}
	ledger.AddForwarded(accounting.Scrapes, 1, nil)

	if !r.Kept {
		fail(r.Total, "the next component has rejected a scrape: %v", r.Lost)
		return
	}

	if c := r.Collision; c != nil {
		cmp.Or(c.Ledger, ledger).AddFailed(accounting.Samples, r.Duplicates, newFailure(c.Reason))
		if c.Ledger != nil { // a later component has lost them
			ledger.AddForwarded(accounting.Samples, r.Duplicates, nil)
		}
	}
	if r.OutOfBounds > 0 {
		fail(r.OutOfBounds, "%s has timestamps over 10 minutes in the future: %.200s", id.Shown, r.Refused)
	}

	cause := cmp.Or(r.GrowthCause, "an unknown metric")
	if r.Limited > 0 {
		fail(r.Limited, "%s exceeds series_limit %d because of %s", id.Shown, s.cfg.Limits.Series, cause)
	} else if r.GrownFrom > 0 {
		text := fmt.Sprintf("%s has grown from %d to %d series because of %s", id.Shown, r.GrownFrom, r.Total, cause)
		ledger.SetNotice(accounting.Finding{
			Kind:   accounting.Grows,
			Count:  int64(r.Total - r.GrownFrom),
			Reason: text,
			Cause:  "series have grown",
			Job:    id.shown.Get(model.JobLabel),
			App:    id.nameApp(),
		}, 3*id.Interval)
	}
}

// nameApp returns NAMESPACE/NAME, or the part of it that the usual labels of a pod's target have.
func (id *identity) nameApp() string {
	get := id.shown.Get
	return path.Join(get("namespace"), cmp.Or(get("app_kubernetes_io_name"), get("app"), get("service"), get("container")))
}
