package scrape

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover/post"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/metrics/scrape/walk"
	"github.com/divvy-collector/divvy/telemetry"
)

// A receiver may reject samples that are older than the newest one of their series. So a node that
// gains a target holds its samples until the previous owner reports that they cannot overtake its
// own. These are delivered then, or wait in a queue for which the new owner's queue will wait:
//
//	old owner:  last slot ─ first slot of the new owner ─► ordered? ──message──┐
//	new owner:              first slot: scrape, hold ─ (next: scrape, hold) ── release
//
// That takes about a tenth of a second. The hold also ends after holdTime, and when this node
// stops. There is no hold for a previous owner that sends no messages, such as a dead node.
//
// The sink saves a copy of the held samples, which the next process delivers after a crash.

// holdTime is how long a target's first samples are kept back at most.
const holdTime = 5 * time.Second

// holdLocked begins a hold of a target. It needs mu.
func (p *Pool) holdLocked(t *target) {
	p.letGoLocked(t)
	t.hold = &walk.Hold{}
	p.held = append(p.held, t)
}

// awaitLocked sees to it that the holds of this round end. It needs mu.
func (p *Pool) awaitLocked() {
	if len(p.held) == 0 {
		return
	}
	held := make(map[*target]*walk.Hold, len(p.held))
	for _, t := range p.held {
		held[t] = t.hold
	}
	clear(p.held)
	p.held = p.held[:0]
	p.wg.Go(func() {
		timer := time.NewTimer(holdTime)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-p.stopping:
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		for t, h := range held {
			if h != nil && t.hold == h {
				p.set.metrics.holdsExpired.Inc()
				t.custody.Expire()
				p.letGoLocked(t)
			}
		}
	})
}

// letGoLocked ends the hold of t, if there is one, after the scrapes of it that
// are in flight. It needs mu.
func (p *Pool) letGoLocked(t *target) {
	h := t.hold
	if h == nil {
		return
	}
	t.hold = nil
	log, shown := p.set.log, t.id.Shown
	p.turnLocked(t, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if err := h.LetGo(); err != nil {
			log.Error("scrape lost: receivers did not accept its samples", "target", shown, "err", err)
		}
	})
}

// A parting is a target that another node has now, and what there is to wait for
// before all of it is on its way from here.
type parting struct {
	t    *target
	turn chan struct{} // of the target's last scrape; nil: it is done
}

// partLocked begins to finish with a target. It needs mu.
func (p *Pool) partLocked(t *target) {
	x := parting{t: t}
	if !t.isDone() {
		x.turn = t.turn
	}
	p.partings = append(p.partings, x)
}

// finishLocked sees to it that the new owners of targets that have moved in this
// round are told once all is delivered. Targets whose last scrape is done do not
// wait for the others. It needs mu.
func (p *Pool) finishLocked() {
	var done []parting
	for _, x := range p.partings {
		if x.turn == nil {
			done = append(done, x)
			continue
		}
		p.wg.Go(func() {
			<-x.turn
			p.deliver(x)
		})
	}
	clear(p.partings)
	if p.partings = p.partings[:0]; len(done) > 0 {
		p.wg.Go(func() { p.deliver(done...) })
	}
}

// deliver notifies the new owners once their samples cannot overtake those of this node. After
// holdTime they wait no longer.
func (p *Pool) deliver(list ...parting) {
	ctx, cancel := context.WithTimeout(context.Background(), holdTime)
	defer cancel()
	p.mu.Lock()
	sink := p.sink
	p.mu.Unlock()
	var appended int64
	for _, x := range list {
		appended = max(appended, x.t.turnEnded.Load())
	}
	if err := telemetry.Delivered(telemetry.WithLastAppend(ctx, time.Unix(0, appended)), sink); err != nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, x := range list {
		p.followLocked(x.t, x.t.custody.Finished())
	}
}

// leave tells the new owners of all targets that were served here to the end. No
// slot is served and no scrape in flight any more.
func (p *Pool) leave() {
	now := time.Now().Round(0)
	p.mu.Lock()
	p.peers = post.Peers{Reaches: p.set.cfg.Reaches}
	view, self := p.set.cfg.View.Load(), p.set.cfg.Self
	for key, t := range p.targets {
		slot := owner.NextSlot(key, t.id.Interval, now)
		if m, ok := t.id.owner(view, slot); ok && m.Name != self && t.custody.Ours() {
			p.followLocked(t, t.custody.Lose(slot, p.peers.Reached(m.Name), false))
		}
	}
	p.finishLocked()
	p.mu.Unlock()
	p.wg.Wait()
	p.outbox.Flush()
}
