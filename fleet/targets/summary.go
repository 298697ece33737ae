package targets

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A node at rest needs only totals of the targets of other nodes. So it builds a summary, which is
// an inventory whose sets keep only the targets that it has scraped, in any order. The complete
// inventory is built when a user or a peer requests targets, and is dropped soon after.

// loadSummary returns the summary of this node's targets, at most a second old unless there are
// very many.
func (l *Local) loadSummary() inventory {
	now := l.cfg.Now()
	return l.summary.GetThrottled(now, poll.CacheTTL, func() inventory {
		before, _ := l.summary.Peek(now)
		return l.buildSummary().withChangeTimes(before, now)
	})
}

// listSummaries returns the targets as Config.Summaries yields them. A pointer is valid until the
// next one is yielded.
func (l *Local) listSummaries() iter.Seq[*status.Target] {
	if l.cfg.Summaries == nil {
		return l.buildInventory().allTargets
	}

	return func(yield func(*status.Target) bool) {
		var t status.Target
		for t = range l.cfg.Summaries {
			if !yield(&t) {
				return
			}
		}
	}
}

// buildSummary builds the sets and measures the load in one pass over the targets.
func (l *Local) buildSummary() (inv inventory) {
	type setKey struct {
		component string
		clustered bool
	}
	sets := map[setKey]*targetSet{}
	var s *targetSet // of the previous target

	inv.load = l.measureLoad(func(yield func(*status.Target) bool) {
		for t := range l.listSummaries() {
			key := setKey{t.Component, t.Clustered}
			if s == nil || key != (setKey{s.component, s.clustered}) {
				s = cmp.Or(sets[key], &targetSet{component: t.Component, clustered: t.Clustered})
				sets[key] = s
			}

			s.add(t)
			if !t.At.IsZero() {
				s.targets = append(s.targets, *t)
			}
			if !yield(t) {
				return
			}
		}
	})

	for _, s := range sets {
		inv.sets = append(inv.sets, *s)
	}
	slices.SortFunc(inv.sets, func(a, b targetSet) int {
		return cmp.Or(cmp.Compare(a.component, b.component), fleet.CompareBool(a.clustered, b.clustered))
	})
	return inv
}

// ListShared returns the targets that nodes share, as Config.Summaries describes them. A pointer is
// valid until the next one is yielded.
func (l *Local) ListShared() iter.Seq[*status.Target] {
	return func(yield func(*status.Target) bool) {
		for t := range l.listSummaries() {
			if t.Clustered && !yield(t) {
				return
			}
		}
	}
}

// LocateShared returns the locators of the shared targets, each with the key that now determines its
// owner.
func (l *Local) LocateShared(view owner.View, now time.Time) (locators []owner.Locator) {
	for t := range l.ListShared() {
		locators = append(locators, owner.Locator{Key: view.Locate(t.Locator(), now), Place: t.Place})
	}
	return locators
}
