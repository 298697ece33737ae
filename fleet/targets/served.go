package targets

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// servedTargets lists the targets that a node owns or has scraped recently, with the digests of all
// its targets.
type servedTargets struct {
	Digests []fleet.Digest `json:"digests"`
	Targets []servedTarget `json:"targets"`
}

// A servedTarget is a target that a node owns or has scraped recently.
type servedTarget struct {
	Set    int           `json:"s"` // index into Digests
	Key    owner.Key     `json:"k"`
	Owned  bool          `json:"o,omitempty"`
	Health string        `json:"h,omitempty"`
	Slot   int64         `json:"t,omitempty"` // Unix ns, like At
	At     int64         `json:"a,omitempty"`
	Took   time.Duration `json:"d,omitempty"`
	Counts [3]int        `json:"c"` // bytes, samples, kept
	Err    string        `json:"e,omitempty"`
	Since  int64         `json:"u,omitempty"` // Unix ns; start of the outage
}

// lastScrape decodes the fields that describe the last scrape.
func (s *servedTarget) lastScrape() status.Scrape {
	out := status.Scrape{Duration: s.Took, Bytes: s.Counts[0], Samples: s.Counts[1], Kept: s.Counts[2], Err: s.Err}
	if s.At != 0 {
		out.Slot = time.Unix(0, s.Slot)
		out.At = time.Unix(0, s.At)
	}
	return out
}

// setLastScrape encodes the health and the last scrape of row.
func (s *servedTarget) setLastScrape(row *targetRow) {
	s.Health = row.Health
	s.Took = row.Duration
	s.Counts = [3]int{row.Bytes, row.Samples, row.Kept}
	s.Err = row.Err

	if !row.At.IsZero() {
		s.Slot = row.Slot.UnixNano()
		s.At = row.At.UnixNano()
	}
	if !row.downSince.IsZero() {
		s.Since = row.downSince.UnixNano()
	}
}

// listServed returns the targets that this node owns or has scraped recently.
func (l *Local) listServed() servedTargets {
	inv := l.loadInventory()
	view := l.cfg.View.Load()
	now := l.cfg.Now()
	outages := l.outages.snapshot()

	out := servedTargets{Digests: inv.digests(), Targets: []servedTarget{}}
	for i := range inv.sets {
		for j := range inv.sets[i].targets {
			t := &inv.sets[i].targets[j]
			s := servedTarget{Set: i, Key: t.Key, Owned: isOwnedBy(t, view, l.cfg.Self, now)}
			if !s.Owned && !wasScrapedRecently(t, now) {
				continue
			}

			row := targetRow{Target: *t}
			outages.applyTo(&row)
			s.setLastScrape(&row)
			out.Targets = append(out.Targets, s)
		}
	}
	return out
}
