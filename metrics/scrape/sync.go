package scrape

import (
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/schedule"
	"github.com/divvy-collector/divvy/telemetry"
)

// Every node lists all targets, but keeps state only for the active targets, which it scrapes or
// has scraped recently.

// keepActive is how long a target stays active after it has moved away, at least. Its page shows
// the scrapes of former owners, and balancing uses their costs.
const keepActive = 15 * time.Minute

// SetTargets replaces the targets and deduplicates them by key. A remaining target keeps its scrape
// cache. The series of a removed target are marked stale after two of its slots, unless it returns
// first.
func (p *Pool) SetTargets(found []telemetry.Target) { p.SetMixed(found, nil) }

// SetMixed is like SetTargets for targets that have other keys on nodes of other software. foreign
// has one key for each of found, or is empty.
func (p *Pool) SetMixed(found []telemetry.Target, foreign []owner.Key) {
	p.mu.Lock()
	p.discovered, p.foreign = found, foreign
	removed := p.syncLocked()
	p.mu.Unlock()
	releaseTargets(removed)
}

// syncLocked applies a change of the discovered targets or of the settings. The caller must hold
// mu, and pass the result to releaseTargets after unlocking.
func (p *Pool) syncLocked() []*target {
	start, before := time.Now(), p.list
	summaries := p.summaries.Map(p.discovered, func(f telemetry.Target) *targetSummary { return newSummary(p.set, f) })
	failed, invalid := 0, invalidTargets{}
	for i, s := range summaries {
		if s.err != nil {
			failed++
			p.addInvalidLocked(&invalid, p.discovered[i], s.err)
		}
	}
	p.setInvalidLocked(invalid)
	p.list, p.byLabels = p.spare, nil
	p.list.fill(p.set, p.discovered, summaries, p.foreign)
	updates := p.applyChangesLocked(before, start)
	p.spare = before.recycle()
	removed := p.removeLocked(start)
	p.scheduleLocked(updates)
	p.checkTargetLimitLocked()
	p.updateFaultLocked(start)
	p.updateCensusLocked(start)
	m, job := p.set.metrics, p.set.jobLabel
	m.syncFailed.WithLabelValues(job).Add(float64(failed))
	m.syncs.WithLabelValues(job).Inc()
	m.syncLength.WithLabelValues(job).Observe(time.Since(start).Seconds())
	m.poolTargets.WithLabelValues(job).Add(float64(len(p.list.entries) - p.counted))
	p.counted = len(p.list.entries)
	return removed
}

// applyChangesLocked updates the active targets that differ from the previous list, and returns the
// changes for the clock. The caller must hold mu.
func (p *Pool) applyChangesLocked(before *targetList, now time.Time) (updates []schedule.Entry) {
	changed, removed := p.list.compare(before)
	for _, e := range changed {
		if t := p.targets[e.key]; t != nil {
			t.id = e.buildIdentity(p.set)
			t.custody.Return()
		}
		updates = append(updates, e.toSchedule())
	}
	for _, e := range removed {
		t := p.targets[e.key]
		if t == nil && !e.isLocal && p.isNextOwner(e.spot(), e.interval, now) {
			t = &target{id: e.buildIdentity(before.set)}
			p.targets[e.key] = t
		}
		if t == nil {
			p.deleted = append(p.deleted, e.key)
			continue
		}
		t.custody.Remove(now)
		gone := e.toSchedule()
		gone.Gone = true
		updates = append(updates, gone)
	}
	return updates
}

// activateLocked returns the active target of a key, which it creates if the key is listed. It
// returns nil for an unknown key. The caller must hold mu.
func (p *Pool) activateLocked(key owner.Key) *target {
	if t := p.targets[key]; t != nil {
		return t
	}
	e, ok := p.list.find(key)
	if !ok {
		return nil
	}
	t := &target{id: e.buildIdentity(p.set), activated: time.Now()}
	p.targets[key] = t
	p.indexLabelsLocked(t)
	return t
}

// deactivateLocked drops the state of the listed targets that moved away long ago. It scans them
// once per keepActive. The caller must hold mu.
func (p *Pool) deactivateLocked(now time.Time) {
	if now.Sub(p.swept) < keepActive {
		return
	}
	p.swept, p.byLabels = now, nil
	for key, t := range p.targets {
		keep := max(keepActive, (maxQueries+schedule.MaxLost)*t.id.Interval)
		isIdle := t.custody.Stage() == handover.Away && t.pendingScrapes == 0 && t.isDone()
		if isIdle && !t.isGone() && now.Sub(t.served) >= keep && now.Sub(t.activated) >= keep {
			delete(p.targets, key)
		}
	}
}

// Idle reports whether the pool has no targets, including removed ones with series to mark.
func (p *Pool) Idle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.list.entries) == 0 && len(p.targets) == 0
}

// removeLocked deletes the removed targets that have no series to mark, here or elsewhere, or whose
// slots have not been reported for a long time. The caller must hold mu.
func (p *Pool) removeLocked(now time.Time) []*target {
	var removed []*target
	for _, t := range p.targets {
		if !t.isGone() {
			continue
		}
		away, silent := t.custody.Stage() == handover.Away, now.Sub(t.custody.Gone()) > 2*schedule.MaxLost*t.id.Interval
		if away && (t.id.localNode != "" || !p.isNextOwner(t.id.spot(), t.id.Interval, now)) || t.pendingScrapes == 0 && silent {
			p.deleteLocked(t)
			removed = append(removed, t)
		}
	}
	return removed
}

// releaseTargets releases the series of targets without marking them stale. It waits for their
// scrapes in flight.
func releaseTargets(targets []*target) {
	for _, t := range targets {
		t.releaseCache()
	}
}

// checkTargetLimitLocked sets targetLimitErr. The caller must hold mu.
func (p *Pool) checkTargetLimitLocked() {
	limit := p.set.cfg.TargetLimit
	p.set.metrics.targetLimit.WithLabelValues(p.set.jobLabel).Set(float64(limit))
	p.targetLimitErr = nil
	if n := len(p.list.entries); limit > 0 && n > int(limit) {
		p.targetLimitErr = fmt.Errorf("target_limit exceeded (number of targets: %d, limit: %d)", n, limit)
		p.set.metrics.targetLimitHit.Inc()
	}
}

// scheduleLocked passes updates and the deleted targets to the clock. The caller must hold mu.
func (p *Pool) scheduleLocked(updates []schedule.Entry) {
	deleted := slices.DeleteFunc(p.deleted, func(key owner.Key) bool {
		_, hasReturned := p.list.find(key)
		return hasReturned
	})
	if p.deleted = nil; len(updates)+len(deleted) > 0 {
		p.clock.Update(updates, deleted)
	}
}
