package e2e

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	// slotInterval is the scrape interval of a cluster's targets.
	slotInterval = 5 * time.Second

	// slotEarly and slotLate bound the time between a slot and its scrape. There is no clock skew
	// on one machine, but sharing two cores with other tests causes delays.
	slotEarly = 50 * time.Millisecond
	slotLate  = time.Second
)

// A slot holds the scrapes that a target served in one of its slots.
type slot struct {
	target  string // t0007
	at      time.Time
	scrapes []testbed.Scrape
}

// At most one of these predicates is true for a slot.
func (s slot) isMissed() bool  { return len(s.scrapes) == 0 }
func (s slot) isDoubled() bool { return len(s.scrapes) > 1 }
func (s slot) isLate() bool    { return len(s.scrapes) == 1 && s.scrapes[0].Time.Sub(s.at) > slotLate }

func (s slot) String() string {
	text := fmt.Sprintf("%s at %s", s.target, s.at.Format("15:04:05.000"))
	for _, v := range s.scrapes {
		text += fmt.Sprintf(" %s+%s", v.By, v.Time.Sub(s.at).Round(time.Millisecond))
	}
	return text
}

// slotStats summarises the slots of a period.
type slotStats struct {
	slots                 int
	missed, doubled, late []slot
	gap                   time.Duration // longest time between two scrapes of a target
	gapTarget             string
	badSlots              map[string]int // missed and late slots by target
	lastDoubledAt         time.Time
}

// collectSlotStats counts the slots that start in (from, to-slotLate], and the gaps that end after
// from. It uses only the scrapes that ok accepts.
func (fx *fixture) collectSlotStats(from, to time.Time, ok func(testbed.Scrape) bool) slotStats {
	fx.t.Helper()
	requireSlotGroup(fx.t)
	t := slotStats{badSlots: map[string]int{}}
	for n, g := range fx.fleet.Groups(fx.targets.Addr()) {
		name, path := g.Labels["instance"], g.Labels["__metrics_path__"]
		seen := slices.DeleteFunc(fx.fleet.Scrapes(n), func(s testbed.Scrape) bool { return s.Time.After(to) || !ok(s) })
		key := owner.TargetKey(labels.FromStrings("__address__", g.Targets[0], "__metrics_path__", path, "instance", name))
		interval := cmp.Or(fx.interval, slotInterval)
		for at := owner.NextSlot(key, interval, from); !at.Add(slotLate).After(to); at = at.Add(interval) {
			t.addSlot(slot{name, at, filterScrapes(seen, at.Add(-slotEarly), at.Add(interval-slotEarly))})
		}
		t.recordGaps(name, seen, from, to)
	}
	return t
}

// filterScrapes returns the scrapes in [from, to).
func filterScrapes(seen []testbed.Scrape, from, to time.Time) (some []testbed.Scrape) {
	for _, s := range seen {
		if !s.Time.Before(from) && s.Time.Before(to) {
			some = append(some, s)
		}
	}
	return some
}

func (ss *slotStats) addSlot(s slot) {
	ss.slots++
	switch {
	case s.isMissed():
		ss.missed = append(ss.missed, s)
		ss.badSlots[s.target]++
	case s.isDoubled():
		ss.doubled = append(ss.doubled, s)
		if last := s.scrapes[len(s.scrapes)-1].Time; last.After(ss.lastDoubledAt) {
			ss.lastDoubledAt = last
		}
	case s.isLate():
		ss.late = append(ss.late, s)
		ss.badSlots[s.target]++
	}
}

// recordGaps records the longest time without a scrape that ends in (from, to].
func (ss *slotStats) recordGaps(target string, seen []testbed.Scrape, from, to time.Time) {
	last := from
	for _, s := range append(seen, testbed.Scrape{Time: to}) {
		if gap := s.Time.Sub(last); s.Time.After(from) && gap > ss.gap {
			ss.gap, ss.gapTarget = gap, target
		}
		last = s.Time
	}
}

func (ss slotStats) String() string {
	return fmt.Sprintf("%d slots: %d missed, %d doubled, %d late, longest gap %s (%s)",
		ss.slots, len(ss.missed), len(ss.doubled), len(ss.late), ss.gap.Round(10*time.Millisecond), ss.gapTarget)
}

// formatSlots describes the first few slots.
func formatSlots(slots []slot) string {
	var b strings.Builder
	for _, s := range slots[:min(len(slots), 8)] {
		b.WriteString("\n\t" + s.String())
	}
	if more := len(slots) - 8; more > 0 {
		fmt.Fprintf(&b, "\n\tand %d more", more)
	}
	return b.String()
}

// anyScrape accepts every scrape.
func anyScrape(testbed.Scrape) bool { return true }
