package report

import (
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// localTargets caches this node's targets in the forms that reports and peers need. Loading the
// summary or the inventory also updates the outages. It is safe for concurrent use.
type localTargets struct {
	cfg     *Config
	outages *outageTracker

	summary         poll.Cached[inventory] // see summary.go
	inventory       poll.Cached[inventory]
	latestInventory poll.Cached[inventory] // see loadLatestSet
	paired          poll.Cached[pairIndex] // see pairs.go
}

// loadInventory returns this node's targets, at most a second old unless there are very many.
func (l *localTargets) loadInventory() inventory {
	now := l.cfg.Now()
	return l.inventory.GetThrottled(now, poll.CacheTTL, func() inventory {
		before, _ := l.inventory.Peek(now)
		inv := l.buildInventory().withChangeTimes(before, now)
		inv.load = l.measureLoad(inv.allTargets)
		return inv
	})
}

// listTargets returns the targets of a component.
func (l *localTargets) listTargets(component string) []status.Target {
	if s := l.loadInventory().findSet(component); s != nil {
		return s.targets
	}
	return []status.Target{}
}

// buildInventory returns this node's targets, bypassing the cache.
func (l *localTargets) buildInventory() inventory {
	if l.cfg.Targets == nil {
		return inventory{}
	}
	return newInventory(l.cfg.Targets())
}

// latestSetTTL is how long the targets are cached for OwnerTables and Marks, which all nodes may request
// at the same time.
const latestSetTTL = 50 * time.Millisecond

// loadLatestSet returns the current targets of a component. The regular inventory can be a second
// old, which is too stale to explain a difference in the latest summary.
func (l *localTargets) loadLatestSet(component string) *targetSet {
	return l.latestInventory.Get(l.cfg.Now(), latestSetTTL, l.buildInventory).findSet(component)
}

// listDigests returns the digests of the components that have targets.
func (l *localTargets) listDigests() []fleet.Digest {
	if l.cfg.TargetSummary == nil {
		return l.markPartial(l.loadSummary().digests())
	}

	var digests []fleet.Digest
	for _, c := range l.cfg.TargetSummary() {
		if c.Count > 0 {
			digests = append(digests, targetSummaryDigest(c))
		}
	}
	return l.markPartial(digests)
}

// expire frees the inventories that have not been used recently, and reports whether the regular one
// was among them.
func (l *localTargets) expire(now time.Time) bool {
	l.latestInventory.Expire(now)
	return l.inventory.Expire(now)
}
