package scrape

import (
	"bytes"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/handover/post"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/schedule"
	"github.com/divvy-collector/divvy/profiles/scrape/wire"
)

// loseLocked gives the baselines of a target to the owner of a slot, or throws them
// away where no note may reach one: they are good for nothing once somebody else has
// made a delta. It needs mu.
func (p *Pool) loseLocked(t *target, heir string, slot time.Time) {
	if t.mine && heir != "" {
		p.set.metrics.moved.Inc()
	}
	t.mine = false
	for _, s := range t.sources {
		p.partLocked(s, t.id.key, slot, p.peers.Reached(heir), 0)
	}
}

// partLocked gives what a source has to the owner of a slot. What was begun before
// counts no more: the new owner's delta contains it. Who was served here waits for a
// word also where there is nothing. It needs mu.
func (p *Pool) partLocked(s *source, key owner.Key, slot time.Time, heir string, hops int) {
	served := s.custody.Ours()
	if s.custody.Lose(slot, heir, false).Do != handover.Finish {
		return
	}
	x := s.custody.Finished()
	if s.custody.Stage() != handover.Passing {
		s.release()
	}
	if x.State.base != nil || served {
		p.sendLocked(s, key, x, hops)
	}
}

// sendLocked tells the new owner of a source what there is, if that is wanted. It needs
// mu.
func (p *Pool) sendLocked(s *source, key owner.Key, x handover.Step[inheritance], hops int) {
	if x.Do != handover.Send {
		return
	}
	if x.State.base != nil {
		p.set.metrics.sent.Inc()
	}
	p.outbox.Say(x.Peer, handover.Word{
		Kind: handover.Given, Key: key, Part: s.req.name, Slot: x.At, State: x.State.base, Remark: x.State.gap, Hops: hops,
	})
}

// leave hands over all targets that were served here to the end, or that were
// handed over to here. No slot is served any more.
func (p *Pool) leave() {
	now := time.Now().Round(0)
	p.mu.Lock()
	p.peers = post.Peers{Reaches: p.set.cfg.Reaches}
	view := p.set.cfg.View.Load()
	for key, t := range p.targets {
		slot := owner.NextSlot(key, p.set.cfg.Interval, now)
		if m, ok := view.OwnerOf(t.id.spot(), slot); ok && (m.Name != p.set.cfg.Self || m.Peer) {
			p.loseLocked(t, m.Name, slot)
		}
	}
	p.mu.Unlock()
	p.outbox.Flush()
}

// A gift is a word with what it hands over.
type gift struct {
	handover.Word
	inheritance
}

// decodeNote returns the gifts of a note.
func decodeNote(note []byte) (gifts []gift, err error) {
	words, err := handover.Decode(note)
	for _, w := range words {
		x := gift{Word: w, inheritance: inheritance{gap: w.Remark}}
		if w.State != nil {
			if x.base, err = wire.ParseBaseline(bytes.Clone(w.State)); err != nil {
				return nil, err
			}
		}
		gifts = append(gifts, x)
	}
	return gifts, err
}

// Told takes a note from another node's pool of the same name about targets
// that move to here. It returns at once.
func (p *Pool) Told(from string, note []byte) {
	gifts, err := decodeNote(note)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.deaf {
		return
	}
	if err != nil {
		p.set.log.Warn("note of a peer not understood", "peer", from, "err", err)
	}
	p.peers = post.Peers{Reaches: p.set.cfg.Reaches}
	var early []handover.Word
	scheduled := map[owner.Key]time.Time{}
	defer p.clock.Align(scheduled)
	for _, x := range gifts {
		if x.Kind == handover.Scheduled {
			scheduled[x.Key] = x.Slot
		}
		t := p.targets[x.Key]
		if t == nil || x.Kind != handover.Given || time.Since(x.Slot).Abs() > schedule.MaxLost*p.set.cfg.Interval {
			continue
		}
		if !p.set.owns(t.id.spot(), x.Slot) {
			p.forwardLocked(t, x.Word)
		} else if s := t.source(x.Part); s != nil && p.receiveLocked(s, x) {
			early = append(early, x.Word)
		}
	}
	if len(early) > 0 && !p.ended() {
		p.wg.Go(func() { p.follow(early) })
	}
}

// receiveLocked takes a gift. It reports whether its slot may be still to come. It
// needs mu.
func (p *Pool) receiveLocked(s *source, x gift) (early bool) {
	step := s.custody.Receive(x.Slot, x.inheritance)
	if step.Do != handover.Nothing && x.base != nil {
		p.set.metrics.received.Inc()
	}
	if step.Do == handover.Start || step.Do == handover.Send {
		s.release()
	}
	p.sendLocked(s, x.Key, step, x.Hops)
	return step.Do == handover.Keep
}

// owns reports whether a slot of a target is this node's.
func (s *settings) owns(spot owner.Spot, slot time.Time) bool {
	m, ok := s.cfg.View.Load().OwnerOf(spot, slot)
	return ok && m.Name == s.cfg.Self && !m.Peer
}

// source returns the source of a type of profile, if that has counters.
func (t *target) source(name string) *source {
	for _, s := range t.sources {
		if s.req.name == name && s.req.counters != nil {
			return s
		}
	}
	return nil
}

// heirLocked returns whom a word that has come here is passed on to, because its slot is
// theirs; "": to nobody. It needs mu.
func (p *Pool) heirLocked(t *target, w handover.Word) string {
	m, _ := p.set.cfg.View.Load().OwnerOf(t.id.spot(), w.Slot)
	if m.Name == p.set.cfg.Self || w.Hops == handover.MaxHops {
		return ""
	}
	return p.peers.Reached(m.Name)
}

// forwardLocked passes on a word that came to the wrong node. It needs mu.
func (p *Pool) forwardLocked(t *target, w handover.Word) {
	if heir := p.heirLocked(t, w); heir != "" && w.State != nil {
		w.Hops++
		p.outbox.Say(heir, w)
	}
}

// unsure is how long after a slot it is settled whether it has begun here.
const unsure = 100 * time.Millisecond

// follow waits for the slots that words were for, and passes on what came with those
// whose target has moved again before, so that its slot is another node's.
func (p *Pool) follow(words []handover.Word) {
	slices.SortFunc(words, func(a, b handover.Word) int { return a.Slot.Compare(b.Slot) })
	for _, w := range words {
		timer := time.NewTimer(time.Until(w.Slot.Add(unsure)))
		select {
		case <-timer.C:
		case <-p.stopping: // leave sees to it
			timer.Stop()
			return
		}
		p.mu.Lock()
		if t := p.targets[w.Key]; t != nil && !p.set.owns(t.id.spot(), w.Slot) {
			p.peers = post.Peers{Reaches: p.set.cfg.Reaches}
			if s := t.source(w.Part); s != nil && !s.custody.Ours() {
				p.partLocked(s, w.Key, w.Slot, p.heirLocked(t, w), w.Hops+1)
			}
		}
		p.mu.Unlock()
	}
}
