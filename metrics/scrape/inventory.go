package scrape

import (
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// An inventory holds the discovered targets of a pool and the data that is derived from them alone,
// whichever node scrapes them. It is guarded by the pool's mu.
type inventory struct {
	discovered []telemetry.Target
	foreign    []owner.Key                      // keys of discovered on nodes of other software; empty: the same keys
	summaries  targetlist.Memo[*sharedIdentity] // of discovered, under the current settings
	invalid    invalidTargets                   // of discovered

	list          *targetList   // the valid ones of discovered
	spare         *targetList   // becomes the next list
	targetSummary targetSummary // of list
	limitErr      error         // fails all scrapes while target_limit is exceeded
	counted       int           // targets in the metrics
}

func newInventory() inventory { return inventory{list: &targetList{}, spare: &targetList{}} }

// setDiscovered replaces the input of the next rebuildList.
func (inv *inventory) setDiscovered(found []telemetry.Target, foreign []owner.Key) {
	inv.discovered = found
	inv.foreign = foreign
}

// resetSummaries makes the next rebuildList examine all targets, which new settings require.
func (inv *inventory) resetSummaries() { inv.summaries = targetlist.Memo[*sharedIdentity]{} }

// rebuildList replaces the list by that of the discovered targets. It returns the previous list,
// which the caller must pass to recycleList, and the number of invalid targets.
func (inv *inventory) rebuildList(set *settings) (before *targetList, failed int) {
	summaries := inv.summaries.Map(inv.discovered, func(found telemetry.Target) *sharedIdentity {
		return newSummary(set, found)
	})
	failed = inv.invalid.update(set.log, inv.discovered, summaries)

	before = inv.list
	inv.list = inv.spare
	inv.list.fill(set, inv.discovered, summaries, inv.foreign)
	return before, failed
}

// recycleList keeps the memory of a replaced list for the next one.
func (inv *inventory) recycleList(replaced *targetList) { inv.spare = replaced.recycle() }

// finishSync updates the target limit, the fault state, the summary and the metrics after a sync
// that began at start and found failed invalid targets.
func (inv *inventory) finishSync(set *settings, start time.Time, failed int) {
	inv.checkTargetLimit(set)
	inv.invalid.updateFault(inv.limitErr != nil, start)
	inv.targetSummary.update(inv.list, start)

	m := set.metrics
	m.syncFailed.WithLabelValues(set.jobLabel).Add(float64(failed))
	m.syncs.WithLabelValues(set.jobLabel).Inc()
	m.syncLength.WithLabelValues(set.jobLabel).Observe(time.Since(start).Seconds())

	// Several pools may share the gauge, so each adds its difference.
	m.poolTargets.WithLabelValues(set.jobLabel).Add(float64(len(inv.list.entries) - inv.counted))
	inv.counted = len(inv.list.entries)
}

// checkTargetLimit sets limitErr.
func (inv *inventory) checkTargetLimit(set *settings) {
	limit := set.cfg.TargetLimit
	set.metrics.targetLimit.WithLabelValues(set.jobLabel).Set(float64(limit))

	inv.limitErr = nil
	if n := len(inv.list.entries); limit > 0 && n > int(limit) {
		inv.limitErr = fmt.Errorf("target_limit exceeded (number of targets: %d, limit: %d)", n, limit)
		set.metrics.targetLimitHit.Inc()
	}
}

// deleteMetrics removes the series with the job label of set, which the pool no longer uses.
func (inv *inventory) deleteMetrics(set *settings) {
	set.metrics.deleteJob(set.jobLabel)
	inv.counted = 0
}

// uncountTargets subtracts the targets from the metrics when the pool stops.
func (inv *inventory) uncountTargets(set *settings) {
	set.metrics.poolTargets.WithLabelValues(set.jobLabel).Sub(float64(inv.counted))
	inv.counted = 0
}
