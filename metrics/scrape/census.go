package scrape

import (
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A census summarises the targets of a pool. It is guarded by Pool.mu.
type census struct {
	count    int             // of the targets that nodes can share
	digest   owner.SetDigest // of their keys
	interval time.Duration   // the shortest
	slotRate float64         // their slots per second
	changed  time.Time       // when digest changed last

	isPartial bool // some come from shared discovery
}

// updateCensusLocked recomputes the census. The caller must hold mu.
func (p *Pool) updateCensusLocked(now time.Time) {
	c := census{changed: p.census.changed}
	for _, e := range p.list.entries {
		if e.isLocal {
			continue
		}
		c.count, c.digest, c.slotRate = c.count+1, c.digest.Add(e.key), c.slotRate+1/e.interval.Seconds()
		c.isPartial = c.isPartial || e.isPartial
		if c.interval == 0 || e.interval < c.interval {
			c.interval = e.interval
		}
	}
	if c.digest != p.census.digest || c.changed.IsZero() {
		c.changed = now
	}
	p.census = c
}

// Census returns a cached summary of the targets that nodes can share. The caller sets Component
// and Clustered.
func (p *Pool) Census() status.Census {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.census
	served, missed := p.commons.Slots()
	return status.Census{
		Count: c.count, Digest: c.digest, Interval: c.interval, Changed: c.changed,
		SlotsServed: served, SlotsMissed: missed,
	}
}

// Origins returns the labels from SetTargets of the wanted targets, by key, with secrets redacted.
func (p *Pool) Origins(wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	p.mu.Lock()
	l := p.list.pin()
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
