package report

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A node at rest needs only totals of the targets of other nodes. So it builds a summary, which is
// an inventory whose sets keep only the targets that it has scraped, in any order. The complete
// inventory is built when a user or a peer requests targets, and is dropped soon after.

// loadSummary returns the summary of this node's targets, at most a second old unless there are very many.
func (r *Reporter) loadSummary() inventory {
	now := r.cfg.Now()
	return r.summary.getThrottled(now, cacheTTL, func() inventory {
		before, _ := r.summary.peek(now)
		return r.buildSummary().withChangeTimes(before, now)
	})
}

// listSummaries returns the targets as Config.Summaries yields them. A pointer is valid until the
// next one is yielded.
func (r *Reporter) listSummaries() iter.Seq[*status.Target] {
	if r.cfg.Summaries == nil {
		return r.buildInventory().allTargets
	}
	return func(yield func(*status.Target) bool) {
		var t status.Target
		for t = range r.cfg.Summaries {
			if !yield(&t) {
				return
			}
		}
	}
}

func (r *Reporter) buildSummary() (inv inventory) {
	type setKey struct {
		component string
		clustered bool
	}
	sets, s := map[setKey]*targetSet{}, (*targetSet)(nil)
	inv.load = r.measureLoad(func(yield func(*status.Target) bool) {
		for t := range r.listSummaries() {
			if key := (setKey{t.Component, t.Clustered}); s == nil || key != (setKey{s.component, s.clustered}) {
				s = cmp.Or(sets[key], &targetSet{component: t.Component, clustered: t.Clustered})
				sets[key] = s
			}
			if s.add(t); !t.At.IsZero() {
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
		return cmp.Or(cmp.Compare(a.component, b.component), compareBool(a.clustered, b.clustered))
	})
	return inv
}

// SharedTargets returns the targets that nodes share, as Config.Summaries describes them. A pointer
// is valid until the next one is yielded.
func (r *Reporter) SharedTargets() iter.Seq[*status.Target] {
	return func(yield func(*status.Target) bool) {
		for t := range r.listSummaries() {
			if t.Clustered && !yield(t) {
				return
			}
		}
	}
}

// locateShared returns the spots of the shared targets, each with the key that now determines its
// owner.
func (r *Reporter) locateShared(view owner.View, now time.Time) (spots []owner.Spot) {
	for t := range r.SharedTargets() {
		spots = append(spots, owner.Spot{Key: view.Locate(t.Spot(), now), Place: t.Place})
	}
	return spots
}

// dropInventories frees the complete lists of targets that have not been used recently.
func (r *Reporter) dropInventories(now time.Time) {
	r.latestInventory.expire(now)
	r.rows.expire(now)
	if r.inventory.expire(now) {
		r.lists.mu.Lock()
		defer r.lists.mu.Unlock()
		r.lists.byKey = nil
	}
}
