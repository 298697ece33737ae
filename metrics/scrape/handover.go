package scrape

import (
	"log/slog"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/schedule"
	"github.com/divvy-collector/divvy/metrics/scrape/walk"
)

// A series is marked as ended by whoever owns its target when it ends. A move
// ends nothing, so nobody writes a marker because of it; the handover.Custody of the
// target decides who does when target and move meet:
//
//	old owner:  scrapes ── first slot that is not ours ── keeps the memory ── two intervals later: releases it
//	new owner:                     first scrape ──┬─ succeeds: remembers from here on
//	                                              └─ fails, or the target is not listed any more:
//	                                                 tells the old owner, which marks the series
//
// The old owner keeps the memory longer if no other node confirms a scrape (confirm.go).
// Series get no marker if their last owner has left or died before they end, or if the
// target stops exposing them exactly at the move. Such series go stale at the receiver
// some minutes later.

// say tells a node something about a target.
func (p *Pool) say(node string, kind handover.Kind, slot time.Time, key owner.Key) {
	p.outbox.Say(node, handover.Word{Kind: kind, Slot: slot, Key: key})
}

// Told takes a note from another node's pool of the same name about targets
// that move between the two. It returns at once.
func (p *Pool) Told(from string, note []byte) {
	p.mu.Lock()
	log, ended := p.set.log, p.deaf
	p.mu.Unlock()
	if ended {
		return
	}
	words := wordsOf(log, from, note)
	p.clock.Align(handover.FindScheduled(words))
	p.heed(from, words)
	p.commons.answerQueries(from, words)
}

// wordsOf returns what a note says that can be read.
func wordsOf(log *slog.Logger, from string, note []byte) []handover.Word {
	words, err := handover.Decode(note)
	if err != nil {
		log.Warn("cannot decode note from peer", "peer", from, "err", err)
		return nil
	}
	return words
}

// heed takes words about targets, of which some may be other pools'. A pool that
// ends heeds none: Run waits for what was begun before.
func (p *Pool) heed(from string, words []handover.Word) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.deaf {
		return
	}
	view, removed := p.set.cfg.View.Load(), false
	for _, w := range words {
		t := p.targets[w.Key]
		switch {
		case t == nil || w.Kind == handover.Query || w.Kind == handover.Scheduled:
		case w.Kind == handover.Unserved:
			t.receiveUnserved(from, w.Slot)
		case time.Since(w.Slot).Abs() > schedule.MaxLost*t.id.Interval:
		case w.Kind == handover.Given:
			if former, ok := t.id.owner(view, w.Slot.Add(-t.id.Interval)); ok && former.Name == from {
				removed = p.followLocked(t, t.custody.Receive(w.Slot, nothing{})) || removed
			}
		default:
			if heir, ok := t.id.owner(view, w.Slot); ok && heir.Name == from && (heir.Name != p.set.cfg.Self || heir.Peer) {
				removed = p.receiveResultLocked(t, from, w) || removed
			}
		}
	}
	if removed {
		p.scheduleLocked()
	}
}

// nothing is the state that moves along with a target: what its series are is told
// by its next page.
type nothing struct{}

// followLocked does what the custody of t wants. It reports whether the target was
// removed. It needs mu.
func (p *Pool) followLocked(t *target, s handover.Step[nothing]) (removed bool) {
	if s.Do == handover.Nothing {
		return false
	}
	p.letGoLocked(t)
	e := ending{set: p.set, t: t, id: t.id, at: s.At.UnixMilli()}
	switch s.Do {
	case handover.Finish:
		t.back = true
		if s.Peer != "" {
			p.partLocked(t)
		}
		return false
	case handover.Send:
		p.say(s.Peer, handover.Given, s.At, t.id.key)
	case handover.Mark:
		p.turnLocked(t, func() { p.end(e) })
	case handover.End:
		e.reports, e.twins = true, p.twinsLocked(t, t.id.Labels)
		p.turnLocked(t, func() { p.end(e) })
	case handover.Disown:
		p.say(s.Peer, handover.Vanished, s.At, t.id.key)
		p.turnLocked(t, t.forget)
	case handover.Forget:
		p.turnLocked(t, t.forget)
	}
	if t.custody.Stage() != handover.Away {
		return false
	}
	p.clearMoveLocked(t)
	if t.isGone() {
		p.deleteLocked(t)
	}
	return t.isGone()
}

// deleteLocked removes t from the pool. It needs mu.
func (p *Pool) deleteLocked(t *target) {
	p.clearMoveLocked(t)
	delete(p.targets, t.id.key)
	p.commons.deleted.add(t.id.key, t.history, t.id.Interval)
}

// endGone marks the series of targets that are gone and would have been marked
// in time, for nobody who comes after knows them.
func (p *Pool) endGone() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, t := range p.targets {
		s := t.custody.Close(now)
		if s.Do == handover.Nothing && t.isGone() && t.move != nil && t.move.unserved {
			s = t.custody.Answered(now, handover.Vanished)
		}
		p.followLocked(t, s)
	}
}

// inherits reports whether the next slot of a target is ours and the one
// before was another node's: then its end is ours to tell, too.
func (p *Pool) inherits(t *target, now time.Time) bool {
	view := p.set.cfg.View.Load()
	next := owner.NextSlot(t.id.key, t.id.Interval, now)
	heir, ok := t.id.owner(view, next)
	former, owned := t.id.owner(view, next.Add(-t.id.Interval))
	self := p.set.cfg.Self
	return ok && heir.Name == self && !heir.Peer && owned && former.Name != self
}

// settle takes notice of how a scrape went: it counts the slot, and tells the
// target's former owner, once.
func (p *Pool) settle(j *job, r walk.Result) {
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
	j.t.turns--
	if r.Err != nil {
		j.t.failed = time.Now().UnixNano()
	}
	j.t.size, j.t.contentType, j.t.rejection = j.size, j.contentType, j.t.rejection.follow(r.Err)
	failed := r.Ended && !j.unconfirmed // the former owner has to mark the series
	if r.Kept {
		j.t.history.record(j.slot, j.back, failed)
	}
	if r.Kept && j.t.custody.Answer(j.from) {
		kind := handover.Answered
		if failed {
			kind = handover.Failed
		}
		p.say(j.from, kind, j.slot, j.id.key)
	}
	p.answerDeferredLocked(j.t)
}
