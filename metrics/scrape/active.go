package scrape

import (
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/telemetry"
)

// keepActive is how long a target stays active after it has moved away, at least. Its page shows
// the scrapes of former owners, and balancing uses their costs.
const keepActive = 15 * time.Minute

// activeTargets are the targets that this node scrapes or has scraped recently. Every node lists
// all targets, but keeps state only for these. They are guarded by the pool's mu.
type activeTargets struct {
	byKey     map[owner.Key]*target // includes removed targets until their series are marked
	byLabels  map[uint64][]*target  // the listed ones, by the hash of their labels; nil: not made yet
	swept     time.Time             // when idle targets were last deactivated
	removals  removals
	additions additions

	deletedKeys []owner.Key     // of deleted targets that the clock still has
	histories   *deletedTargets // receives the history of each deleted target
}

func newActiveTargets(histories *deletedTargets) activeTargets {
	return activeTargets{byKey: map[owner.Key]*target{}, histories: histories}
}

// activate returns the active target of a key, which it creates if the key is in list. It returns
// nil for an unknown key.
func (a *activeTargets) activate(list *targetList, key owner.Key) *target {
	if t := a.byKey[key]; t != nil {
		return t
	}

	e, ok := list.find(key)
	if !ok {
		return nil
	}

	t := &target{id: e.buildIdentity(list.set), activated: time.Now()}
	t.isAdded = a.additions.isRecent(key, t.activated)
	t.lastRemoved = a.removals[e.fetch].at
	a.byKey[key] = t
	a.indexLabels(t)
	return t
}

// deactivateIdle drops the state of the listed targets that moved away long ago. It scans them once
// per keepActive.
func (a *activeTargets) deactivateIdle(now time.Time) {
	if now.Sub(a.swept) < keepActive {
		return
	}
	a.swept = now
	a.byLabels = nil

	for key, t := range a.byKey {
		keep := max(keepActive, (maxQueries+schedule.MaxLost)*t.id.Interval)
		isIdle := t.custody.Stage() == handover.Away && t.isIdle()
		isOld := now.Sub(t.served) >= keep && now.Sub(t.activated) >= keep
		if isIdle && isOld && !t.isGone() {
			delete(a.byKey, key)
		}
	}
}

// applyChanges updates the active targets in which list differs from before, and returns the
// changes for the clock.
func (a *activeTargets) applyChanges(before, list *targetList, now time.Time) (updates []schedule.Entry) {
	a.byLabels = nil
	changed, removed := list.compare(before)
	a.additions.recordChanges(before, changed, now)
	a.removals = a.removals.record(removed, now)

	for _, e := range changed {
		if t := a.byKey[e.key]; t != nil {
			t.id = e.buildIdentity(list.set)
			t.custody.Return()
		}
		updates = append(updates, e.toSchedule())
	}

	for _, e := range removed {
		t := a.byKey[e.key]
		if t == nil && !e.isLocal && list.set.isNextOwner(e.locator(), e.interval, now) {
			// The target was about to move here, so this node reports its removal.
			t = &target{id: e.buildIdentity(before.set)}
			a.byKey[e.key] = t
		}
		if t == nil {
			a.deletedKeys = append(a.deletedKeys, e.key)
			continue
		}

		t.custody.Remove(now)
		gone := e.toSchedule()
		gone.Gone = true
		updates = append(updates, gone)
	}
	return updates
}

// delete removes t, and keeps its history for the queries of former owners.
func (a *activeTargets) delete(t *target) {
	delete(a.byKey, t.id.key)
	a.deletedKeys = append(a.deletedKeys, t.id.key)
	a.histories.add(t.id.key, t.history, t.id.Interval)
}

// drainDeletedKeys returns the keys that were deleted since the last call and are not in list again.
func (a *activeTargets) drainDeletedKeys(list *targetList) []owner.Key {
	keys := slices.DeleteFunc(a.deletedKeys, func(key owner.Key) bool {
		_, hasReturned := list.find(key)
		return hasReturned
	})
	a.deletedKeys = nil
	return keys
}

// findTwins returns the other active, listed targets that have lset, the labels of t.
func (a *activeTargets) findTwins(t *target, lset telemetry.Labels) []*target {
	if a.byLabels == nil {
		a.byLabels = make(map[uint64][]*target, len(a.byKey))
		for _, other := range a.byKey {
			a.indexLabels(other)
		}
	}

	var twins []*target
	for _, other := range a.byLabels[lset.Hash()] {
		if other != t && labels.Equal(other.id.Labels, lset) {
			twins = append(twins, other)
		}
	}
	return twins
}

// indexLabels adds a target to byLabels, if that has been made.
func (a *activeTargets) indexLabels(t *target) {
	if a.byLabels != nil && !t.isGone() {
		h := t.id.Labels.Hash()
		a.byLabels[h] = append(a.byLabels[h], t)
	}
}

// A targetSnapshot is a target with its identity, for use without the pool's mu.
type targetSnapshot struct {
	*target
	id   *identity
	size int

	rejectedBytes int64 // see status.Cost
}

// takeSnapshot returns the listed ones of the active targets.
func (a *activeTargets) takeSnapshot() map[owner.Key]targetSnapshot {
	snapshot := make(map[owner.Key]targetSnapshot, len(a.byKey))
	for key, t := range a.byKey {
		if !t.isGone() {
			snapshot[key] = targetSnapshot{target: t, id: t.id, size: t.size, rejectedBytes: t.backoff.countNeededBytes()}
		}
	}
	return snapshot
}
