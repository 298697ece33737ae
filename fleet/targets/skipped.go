package targets

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// FindSkippedTargets returns the URLs of the targets for which this node has missed an owned slot
// since the given time.
func (l *Local) FindSkippedTargets(since time.Time) (urls []string) {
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
