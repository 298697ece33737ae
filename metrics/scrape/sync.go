package scrape

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/telemetry"
)

// SetTargets replaces the targets and deduplicates them by key. A remaining target keeps its scrape
// cache. The series of a removed target are marked stale after two of its slots, unless it returns
// first.
func (p *Pool) SetTargets(found []telemetry.Target) { p.SetMixed(found, nil) }

// SetMixed is like SetTargets for targets that have other keys on nodes of other software. foreign
// has one key for each of found, or is empty.
func (p *Pool) SetMixed(found []telemetry.Target, foreign []owner.Key) {
	p.mu.Lock()
	p.inventory.setDiscovered(found, foreign)
	removed := p.syncLocked()
	p.mu.Unlock()

	releaseTargets(removed)
}

// syncLocked applies a change of the discovered targets or of the settings. The caller must hold
// mu, and pass the result to releaseTargets after unlocking.
func (p *Pool) syncLocked() []*target {
	start := time.Now()
	before, failed := p.inventory.rebuildList(p.set)
	updates := p.active.applyChanges(before, p.inventory.list, start)
	p.inventory.recycleList(before)

	var removed []*target
	for _, t := range p.active.byKey {
		if t.isObsolete(p.set, start) {
			p.handovers.deleteLocked(t)
			removed = append(removed, t)
		}
	}

	p.scheduleLocked(updates)
	p.inventory.finishSync(p.set, start, failed)
	return removed
}

// activateLocked returns the active target of a key, which it creates if the key is listed. It
// returns nil for an unknown key. The caller must hold mu.
func (p *Pool) activateLocked(key owner.Key) *target {
	return p.active.activate(p.inventory.list, key)
}

// scheduleLocked passes updates and the deleted targets to the clock. The caller must hold mu.
func (p *Pool) scheduleLocked(updates []schedule.Entry) {
	deleted := p.active.drainDeletedKeys(p.inventory.list)
	if len(updates)+len(deleted) > 0 {
		p.clock.Update(updates, deleted)
	}
}

// Idle reports whether the pool has no targets, including removed ones with series to mark.
func (p *Pool) Idle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.inventory.list.entries) == 0 && len(p.active.byKey) == 0
}
