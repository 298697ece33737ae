package testbed

import (
	"slices"
	"time"
)

// Slots summarises how the slots of a fleet were served. A slot is the instant in each interval at
// which a target is due.
type Slots struct {
	Served     int64         // slots with a scrape
	Violations []Violation   // by target, oldest first
	LongestGap time.Duration // longest time between two scrapes of a target, or since its last one
}

// A Violation is a slot that was not served by exactly one scrape.
type Violation struct {
	Target  string
	Slot    time.Time
	Scrapes int      // 0: it was missed; otherwise it was served more than once
	By      []string // the node of the preceding scrape, then the nodes that scraped in this slot
}

// CheckSlots checks the slots in the history of f that ended before the given time. A target's
// first scrape is its first slot, so earlier slots and targets that were never scraped are not
// covered.
//
// CheckSlots uses only the records of the targets. It infers the offset of the slots within the
// interval from the first scrapes.
func CheckSlots(f *Fleet, interval time.Duration, before time.Time) Slots {
	var s Slots
	for n := range f.targets {
		s.AddTarget(f.Scrapes(n), interval, before)
	}
	return s
}

// AddTarget adds the scrapes of one target up to the given time. Call it directly for targets that
// exist during only part of a test. It sorts the scrapes.
func (s *Slots) AddTarget(scrapes []Scrape, interval time.Duration, before time.Time) {
	if len(scrapes) == 0 {
		return
	}

	slices.SortFunc(scrapes, func(a, b Scrape) int { return a.Time.Compare(b.Time) })
	g := findGrid(scrapes, interval)

	last := scrapes[0]
	var by []string
	for k := g.slotIndex(last.Time); g.slotEnd(k).Before(before); k++ {
		by = append(by[:0], last.By)
		for len(scrapes) > 0 && g.slotIndex(scrapes[0].Time) <= k {
			s.LongestGap = max(s.LongestGap, scrapes[0].Time.Sub(last.Time))
			last = scrapes[0]
			scrapes = scrapes[1:]
			by = append(by, last.By)
		}

		if len(by) > 1 {
			s.Served++
		}
		if len(by) != 2 {
			s.Violations = append(s.Violations, Violation{
				Target:  last.Target,
				Slot:    g.slotTime(k),
				Scrapes: len(by) - 1,
				By:      slices.Clone(by),
			})
		}
	}

	if len(scrapes) == 0 {
		s.LongestGap = max(s.LongestGap, before.Sub(last.Time))
	}
}

// A slotGrid gives the slot times of a target: one per interval, with slot 0 at anchor.
//
//	slot k                                             slot k+1
//	───┼──────────────────────────────────────────┬───────┼───
//	   ├─ late, but of this slot ─────────────────┤ early ┤
type slotGrid struct {
	anchor   time.Time
	interval time.Duration
}

// findGrid returns the grid that most of the first scrapes lie on.
func findGrid(scrapes []Scrape, interval time.Duration) slotGrid {
	const sampleSize = 15
	g := slotGrid{scrapes[0].Time, interval}
	var offsets []time.Duration
	for _, s := range scrapes[:min(sampleSize, len(scrapes))] {
		offsets = append(offsets, (s.Time.Sub(g.anchor)+interval/2)%interval-interval/2)
	}

	slices.Sort(offsets)
	g.anchor = g.anchor.Add(offsets[(len(offsets)-1)/2])
	return g
}

// earlyTolerance returns how long before its slot a scrape may arrive. It includes the error in the
// estimate of the grid.
func (g slotGrid) earlyTolerance() time.Duration { return g.interval / 4 }

// slotIndex returns the slot that a scrape at t belongs to.
func (g slotGrid) slotIndex(t time.Time) int64 {
	since := t.Sub(g.anchor) + g.earlyTolerance()
	if since < 0 { // the anchor is a median, so one or two scrapes may precede it
		since -= g.interval - 1
	}
	return int64(since / g.interval)
}

func (g slotGrid) slotTime(k int64) time.Time { return g.anchor.Add(time.Duration(k) * g.interval) }

// slotEnd returns the time from which scrapes no longer belong to slot k.
func (g slotGrid) slotEnd(k int64) time.Time { return g.slotTime(k + 1).Add(-g.earlyTolerance()) }
