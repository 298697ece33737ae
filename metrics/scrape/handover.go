package scrape

import (
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/handover/post"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/fleet/ownership"
	"github.com/divvy-collector/divvy/metrics/scrape/walk"
)

// The node that owns a target when a series ends marks that series stale. A move alone causes no
// marker. If a target ends during its move, its handover.Custody decides which node marks the
// series:
//
//	old owner:  scrapes ── first slot that is not ours ── keeps the cache ─── two intervals later: releases it
//	new owner:                     first scrape ──┬─ succeeds: tracks the series from here on
//	                                              └─ fails, or the target is not listed any more:
//	                                                 notifies the old owner, which marks the series
//
// The old owner keeps the scrape cache longer if no other node confirms a scrape (confirm.go).
// Series get no marker if their last owner has left or died before they end, or if the target stops
// exposing them exactly at the move. Such series go stale at the receiver some minutes later.

// noState is the handover state of a target. It is empty, because the next page has all series.
type noState struct{}

// newDriver returns the driver of p, which is guarded by mu.
func (p *Pool) newDriver(cfg Config) *ownership.Driver[*target, noState] {
	return ownership.NewDriver(ownership.Config[noState]{
		Self: cfg.Self, Reaches: cfg.Reaches, Timeout: holdTime,
		Send: func(node string, m handover.Message) { p.outbox.Send(node, m) },
	}, func(t *target) ownership.Item[noState] {
		return ownership.Item[noState]{Custody: &t.custody, Spot: t.id.spot(), Interval: t.id.Interval, IsLocal: t.id.localNode != ""}
	}, p.applyLocked)
}

// driveLocked calls f, which uses the driver, and then starts the work that f has caused. The
// caller must hold mu.
func (p *Pool) driveLocked(f func()) {
	p.driver.Observe(time.Now(), p.set.cfg.View.Load())
	f()
	p.set.metrics.holdsExpired.Add(float64(p.driver.Advance()))
	if at := p.driver.Next(); !at.IsZero() {
		p.armRecheckLocked(at)
	}
	p.finishHandoversLocked()
	p.scheduleLocked(nil)
}

// ReceiveMessage handles messages from another node's pool of the same name. It returns at once.
func (p *Pool) ReceiveMessage(from string, payload []byte) {
	p.mu.Lock()
	log, ended := p.set.log, p.closing
	p.mu.Unlock()
	if ended {
		return
	}
	messages := post.Decode(log, from, payload)
	p.clock.Align(handover.FindScheduled(messages))
	p.handleMessages(from, messages)
	p.commons.answerQueries(from, messages)
}

// handleMessages handles messages, some of which may be about the targets of other pools. A pool that is
// stopping ignores them, because Run waits only for work that began before.
func (p *Pool) handleMessages(from string, messages []handover.Message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closing {
		return
	}
	p.driveLocked(func() {
		for _, m := range messages {
			if m.Kind == handover.Given { // it may come before the first slot here
				p.activateLocked(m.Key)
			}
			switch t := p.targets[m.Key]; {
			case t == nil || m.Kind == handover.Query || m.Kind == handover.Scheduled:
			case m.Kind == handover.Unserved:
				t.receiveUnserved(from, m.Slot)
			case !p.driver.Validate(t, from, m):
			case m.Kind == handover.Given:
				_, _ = p.driver.Receive(t, m) // there is no state that could be invalid
			default:
				p.receiveResultLocked(t, from, m)
			}
		}
	})
}

// applyLocked performs a step of the custody of t. The caller must hold mu.
func (p *Pool) applyLocked(t *target, s handover.Step[noState]) {
	if s.Do == handover.Serve {
		return
	}
	p.endHoldLocked(t)
	e := staleRequest{set: p.set, t: t, id: t.id, at: s.At.UnixMilli()}
	switch s.Do {
	case handover.Wait:
		t.hold = &walk.Hold{}
	case handover.Finish:
		t.returned = true
		if s.Peer != "" {
			p.released = append(p.released, t)
		}
	case handover.Mark:
		p.enqueueTaskLocked(t, func() { p.markStale(e) })
	case handover.End:
		e.reports, e.twins = true, p.findTwinsLocked(t, t.id.Labels)
		p.enqueueTaskLocked(t, func() { p.markStale(e) })
	case handover.Disown, handover.Forget:
		p.enqueueTaskLocked(t, t.releaseCache)
	}
	if t.custody.Stage() != handover.Away {
		return
	}
	p.clearMoveLocked(t)
	if t.isGone() {
		p.deleteLocked(t)
	}
}

// deleteLocked removes t from the pool. The caller must hold mu.
func (p *Pool) deleteLocked(t *target) {
	p.clearMoveLocked(t)
	delete(p.targets, t.id.key)
	p.deleted = append(p.deleted, t.id.key)
	p.commons.deleted.add(t.id.key, t.history, t.id.Interval)
}

// markRemovedStale writes the outstanding staleness markers of removed targets at shutdown, because
// no later owner has their series.
func (p *Pool) markRemovedStale() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, t := range p.targets {
		s := t.custody.Close(now)
		if s.Do == handover.Nothing && t.isGone() && t.move != nil && t.move.unserved {
			s = t.custody.Answered(now, handover.Vanished)
		}
		p.driver.Apply(t, s)
	}
}

// isNextOwner reports whether this node owns the next slot of a shared target and another node
// owned the previous one. This node must then report the target's removal too.
func (p *Pool) isNextOwner(spot owner.Spot, interval time.Duration, now time.Time) bool {
	view := p.set.cfg.View.Load()
	next := owner.NextSlot(spot.Key, interval, now)
	newOwner, ok := view.OwnerOf(spot, next)
	former, owned := view.OwnerOf(spot, next.Add(-interval))
	self := p.set.cfg.Self
	return ok && newOwner.Name == self && !newOwner.Peer && owned && former.Name != self
}

// finishScrape records the result of a scrape and counts its slot. After a move it reports the
// first result to the previous owner.
func (p *Pool) finishScrape(j *job, r walk.Result) {
	m := j.set.metrics
	if r.Kept {
		m.slotsServed.Inc()
		if j.late > owner.Tick(j.id.Interval) {
			m.slotsLate.Inc()
		}
		if j.caughtUp {
			m.slotsCaughtUp.Inc()
		}
	} else {
		m.slotsMissed.Inc()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	j.t.pendingScrapes--
	if r.Err != nil {
		j.t.failed = time.Now().UnixNano()
	}
	j.t.size, j.t.contentType, j.t.backoff = j.size, j.contentType, j.t.backoff.nextState(r.Err)
	failed := r.Ended && !j.unconfirmed // the former owner has to mark the series
	if r.Kept {
		j.t.history.recordScrape(j.slot, j.returned, failed)
	}
	if r.Kept && j.t.custody.Answer(j.previousOwner) {
		kind := handover.Answered
		if failed {
			kind = handover.Failed
		}
		p.outbox.Send(j.previousOwner, handover.Message{Kind: kind, Key: j.id.key, Slot: j.slot})
	}
	p.answerDeferredLocked(j.t)
}
