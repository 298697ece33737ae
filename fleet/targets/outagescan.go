package targets

import (
	"cmp"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// An outageSnapshot is what an outageTracker knows at one time. It is immutable.
type outageSnapshot struct {
	known       map[rowKey]outage
	recoveredAt map[rowKey]time.Time
	superseded  map[rowKey]time.Time
}

// isSuperseded reports whether the last scrape of t on this node has failed, and is known not to be
// the latest one of the cluster.
func (s outageSnapshot) isSuperseded(t *status.Target) bool {
	if t.Health != status.Down || !t.Clustered {
		return false
	}

	key := rowKey{component: t.Component, key: t.Key}
	at, isMarked := s.superseded[key]
	return (isMarked && at.Equal(t.At)) || s.recoveredAt[key].After(t.At)
}

// applyTo replaces the health of r by the latest one that is known from any node.
func (s outageSnapshot) applyTo(r *targetRow) {
	if s.isSuperseded(&r.Target) {
		r.Health = status.Unknown
		r.Err = ""
	}
	if out, ok := s.known[rowKey{component: r.Component, key: r.Key}]; ok {
		r.applyOutage(out)
	}
}

// An outageScan collects what one pass over the targets of a node shows about their outages.
type outageScan struct {
	self   string
	view   owner.View
	now    time.Time
	before outageSnapshot

	suspects   []*status.Target     // the owned targets that are or were down
	moved      []outage             // of the targets that have a new owner since their scrape failed here
	recoveries []poll.Recovery      // of clustered targets
	superseded map[rowKey]time.Time // see outageTracker
}

// add examines a target, which it does not retain.
func (s *outageScan) add(t *status.Target) {
	key := rowKey{component: t.Component, key: t.Key}
	known, wasDown := s.before.known[key]
	isDown := t.Health == status.Down
	if !wasDown && !isDown {
		return
	}

	if t.Clustered && t.Health == status.Up && t.At.After(known.At) {
		s.recoveries = append(s.recoveries, poll.Recovery{Component: t.Component, Key: t.Key, At: t.At})
		return
	}

	suspect := *t
	if s.before.isSuperseded(t) || (isDown && s.hasLostNextSlot(t)) {
		s.superseded[key] = t.At
		suspect.Health = status.Unknown
	}

	// An outage moves at the effective time of a change. When the change is announced, the next
	// owner may not know yet that the outage has ended.
	if isOwnedAt(t, s.view, s.self, s.now) {
		s.suspects = append(s.suspects, &suspect)
		return
	}

	hasEnded := s.before.recoveredAt[key].After(t.At)
	if isDown && !hasEnded && wasScrapedRecently(t, s.now) {
		out := outage{Component: t.Component, Key: t.Key, Job: NameJob(t), At: t.At, Err: t.Err, Cause: t.Cause}
		out.Since = cmp.Or(known.Since, t.At)
		out.CauseSince = known.CauseSince
		s.moved = append(s.moved, out)
	}
}

// hasLostNextSlot reports whether the slot after the last scrape of t has passed, and another node
// has owned it.
func (s *outageScan) hasLostNextSlot(t *status.Target) bool {
	slot := NextSlot(t, t.At)
	return slot.Before(s.now) && !isOwnedAt(t, s.view, s.self, slot)
}
