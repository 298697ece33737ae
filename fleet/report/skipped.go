package report

import (
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// recordSkippedScrapes adds an event for n scrapes that this node has skipped since the given time.
// The event names their targets.
func (r *Reporter) recordSkippedScrapes(n int, since time.Time) {
	now := r.cfg.Now()
	names := r.local.findSkippedTargets(since)
	r.losses.setSkippedTargets(names, now)

	e := Event{At: now, Seen: r.cfg.Self, Node: r.cfg.Self, Kind: eventSkipped, Moved: -1}
	e.Text = fmt.Sprintf("%s skipped %s", e.Node, humanize.CountOf(n, "scrape"))
	if len(names) > 0 {
		e.Text += " of " + humanize.List(names)
	}
	r.timeline.addEvents(e)
}

// findSkippedTargets returns the URLs of the targets for which this node has missed an owned slot
// since the given time.
func (l *localTargets) findSkippedTargets(since time.Time) (urls []string) {
	if l.cfg.Scrapes == nil {
		return nil
	}

	inv := l.loadSummary()
	view := l.cfg.View.Load()
	for i := range inv.sets {
		for j := range inv.sets[i].targets {
			t := &inv.sets[i].targets[j]
			if t.Interval <= 0 || t.At.Before(since) {
				continue
			}

			isOwned := func(slot time.Time) bool {
				if !t.Clustered {
					return true
				}
				m, ok := t.Owner(view, slot)
				return ok && m.Name == l.cfg.Self
			}
			if hasGap(t, l.cfg.Scrapes(t.Component, t.Key), since, isOwned) {
				urls = append(urls, t.URL)
			}
		}
	}
	return urls
}

// hasGap reports whether an owned slot of t after since is missing between two scrapes.
func hasGap(t *status.Target, scrapes []status.Scrape, since time.Time, isOwned func(slot time.Time) bool) bool {
	for i := 1; i < len(scrapes); i++ {
		slot := owner.NextSlot(t.Key, t.Interval, scrapes[i-1].Slot)
		if slot.After(since) && scrapes[i].Slot.Sub(slot) > t.Interval/2 && isOwned(slot) {
			return true
		}
	}
	return false
}
