package scrape

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// observeScrape records the outcome of a scrape in the target's recent scrapes, the metrics and the
// logs.
func (s *settings) observeScrape(t *target, j *job, start time.Time, r scrapecache.Result) {
	record := status.Scrape{
		Slot:     j.slot,
		At:       start.Round(0),
		Duration: r.Took,
		Bytes:    r.Bytes,
		Samples:  r.Total,
		Kept:     r.Added,
	}

	var cause string
	if r.Err != nil {
		cause = status.HidePasswords(summariseError(r.Err, j.id.Timeout))
		record.Err = status.HidePasswords(r.Err.Error())
		s.log.Debug("scrape failed", "target", j.id.Shown, "err", record.Err)
		s.failures.logFailure(s.cfg.JobName, j.id.Shown, record.Err)
	}

	t.statusMu.Lock()
	last := t.lastStart
	t.lastStart = start
	t.recent.Add(record)
	t.cause = cause
	t.isTimed = r.Timed > 0
	t.statusMu.Unlock()

	m := s.metrics
	if !last.IsZero() {
		seconds := start.Sub(last).Seconds()
		label := j.id.Interval.String()
		m.interval.WithLabelValues(label).Observe(seconds)
		m.intervalHisto.WithLabelValues(label).Observe(seconds)
	}
	if s.cfg.ExtraMetrics {
		m.duration.Observe(time.Since(start).Seconds())
	}

	s.countRejected(t, j, &r)
	s.countForwarded(j, &r)
	s.recordInLedger(j.id, &r)
}

// countRejected counts rejected samples. It logs the first series once per target, because a faulty
// exposition repeats with every scrape.
func (s *settings) countRejected(t *target, j *job, r *scrapecache.Result) {
	m := s.metrics
	m.seriesLimit.Add(float64(r.Limited))
	m.duplicates.Add(float64(r.Duplicates))
	m.outOfOrder.Add(float64(r.OutOfOrder))
	m.outOfBounds.Add(float64(r.OutOfBounds))
	m.exemplarOrder.Add(float64(r.ExemplarsOutOfOrder))
	if r.Duplicates+r.OutOfOrder+r.OutOfBounds == 0 {
		return
	}

	t.statusMu.Lock()
	known := t.loggedRejection
	t.loggedRejection = true
	t.statusMu.Unlock()
	if !known {
		s.log.Warn("samples rejected; later ones of this target are counted, not logged", "target", j.id.Shown,
			"series", fmt.Sprintf("%.200s", r.Refused), "duplicates", r.Duplicates,
			"out_of_order", r.OutOfOrder, "too_far_ahead", r.OutOfBounds)
	}
}

// countForwarded counts the samples that the sink accepted and the limits that failed the scrape.
// It logs lost scrapes and cache damage.
func (s *settings) countForwarded(j *job, r *scrapecache.Result) {
	m := s.metrics
	m.forwarded.Add(float64(r.Forwarded))
	s.cfg.Flow.Add(r.Forwarded)
	if r.Latency > 0 {
		m.latency.Observe(r.Latency.Seconds())
	}

	if r.Lost != nil {
		s.log.Error("scrape lost: receivers did not accept its samples", "target", j.id.Shown, "err", r.Lost)
	}
	if r.Damaged > 0 {
		m.cacheDamaged.Add(float64(r.Damaged))
		s.log.Error("cached lines of a target were wrong and have been rebuilt", "target", j.id.Shown, "lines", r.Damaged)
	}

	for _, l := range []struct {
		hit     bool
		counter prometheus.Counter
	}{
		{r.LabelLimit, m.labelLimit},
		{r.SampleLimit, m.sampleLimit},
		{r.BucketLimit, m.bucketLimit},
		{r.Bytes < 0, m.bodyLimit},
		{errors.Is(r.Err, errOverdue), m.slotsDiscarded},
	} {
		if l.hit {
			l.counter.Inc()
		}
	}
}

// countSlot counts the slot of a finished scrape as served or missed.
func (s *settings) countSlot(j *job, r *scrapecache.Result) {
	m := s.metrics
	if !r.Kept {
		m.slotsMissed.Inc()
		return
	}

	m.slotsServed.Inc()
	if j.late > owner.Tick(j.id.Interval) {
		m.slotsLate.Inc()
	}
	if j.caughtUp {
		m.slotsCaughtUp.Inc()
	}
}

// summariseError returns the error of a scrape without the parts that differ between targets.
func summariseError(err error, timeout time.Duration) string {
	if line, ok := errors.AsType[fetch.StatusError](err); ok {
		return fmt.Sprintf("HTTP %.3s", string(line))
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Sprintf("the scrape timed out after %s (scrape_timeout)", timeout)
	}
	return condition.Summarise(err)
}
