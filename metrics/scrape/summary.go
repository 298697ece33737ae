package scrape

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A targetSummary summarises the targets of a pool. It is guarded by Pool.mu.
type targetSummary struct {
	count    int             // of the targets that nodes can share
	digest   owner.SetDigest // of their keys
	interval time.Duration   // the shortest
	slotRate float64         // their slots per second
	changed  time.Time       // when digest changed last

	isPartial bool // some come from shared discovery
}

// update recomputes the summary from a list.
func (c *targetSummary) update(list *targetList, now time.Time) {
	next := targetSummary{changed: c.changed}
	for _, e := range list.entries {
		if e.isLocal {
			continue
		}

		next.count++
		next.digest = next.digest.Add(e.key)
		next.slotRate += 1 / e.interval.Seconds()
		next.isPartial = next.isPartial || e.isPartial
		if next.interval == 0 || e.interval < next.interval {
			next.interval = e.interval
		}
	}

	if next.digest != c.digest || next.changed.IsZero() {
		next.changed = now
	}
	*c = next
}

// TargetSummary returns a cached summary of the targets that nodes can share. The caller sets Component
// and Clustered.
func (p *Pool) TargetSummary() status.TargetSummary {
	p.mu.Lock()
	defer p.mu.Unlock()

	c := p.inventory.targetSummary
	served, missed := p.commons.Slots()
	return status.TargetSummary{
		Count:       c.count,
		Digest:      c.digest,
		Interval:    c.interval,
		Changed:     c.changed,
		SlotsServed: served,
		SlotsMissed: missed,
	}
}

// countOwned counts the targets whose slots are ours now.
func (p *Pool) countOwned() float64 {
	p.mu.Lock()
	l := p.inventory.list.pin()
	view := p.set.cfg.View.Load()
	self := p.set.cfg.Self
	p.mu.Unlock()
	defer l.unpin()

	now := time.Now().Round(0)
	n := 0
	for _, e := range l.entries {
		m, ok := view.OwnerOf(e.locator(), now)
		isOwner := ok && isSelf(m, self)
		if e.isLocal || isOwner {
			n++
		}
	}
	return float64(n)
}

// sharedSlotRate returns the slots per second of all targets, or 0 if no other node could serve
// them or this node's list may be partial. Nodes with the same targets return the same number,
// which can be compared with the sum of their served slots.
func (p *Pool) sharedSlotRate() (perSecond float64) {
	p.mu.Lock()
	defer p.mu.Unlock()

	view := p.set.cfg.View.Load()
	now := time.Now().Round(0)
	mayBePartial := p.inventory.targetSummary.isPartial && view.SharesDiscovery(now)
	if view.Size(now) < 2 || mayBePartial {
		return 0
	}
	return p.inventory.targetSummary.slotRate
}

// Origins returns the labels from SetTargets of the wanted targets, by key, with secrets redacted.
func (p *Pool) Origins(wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	p.mu.Lock()
	l := p.inventory.list.pin()
	p.mu.Unlock()
	defer l.unpin()

	origins := map[owner.Key]telemetry.Labels{}
	for _, e := range l.entries {
		if wanted(e.key) {
			origins[e.key] = status.HideLabels(e.found)
		}
	}
	return origins
}
