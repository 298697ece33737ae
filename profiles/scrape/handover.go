package scrape

import (
	"bytes"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/handover/batcher"
	"github.com/divvy-collector/divvy/cluster/ownership"
	"github.com/divvy-collector/divvy/profiles/scrape/pprofdelta"
)

// A handoverItem is the unit of a handover: one source of a target.
type handoverItem struct {
	t *target
	s *profileSource
}

// newDriver returns the driver of p, which is guarded by mu. It has no timeout because a job limits
// its own wait, which begins when the profile has been fetched.
func (p *Pool) newDriver(cfg Config) *ownership.Driver[handoverItem, deltaState] {
	settings := ownership.Config[deltaState]{
		Self:    cfg.Self,
		Reaches: cfg.Reaches,
		Send:    p.outbox.Send,
		Encode:  func(x deltaState) ([]byte, string) { return x.base, x.gapComment },
		Decode:  decodeDeltaState,
	}
	describe := func(x handoverItem) ownership.Item[deltaState] {
		return ownership.Item[deltaState]{
			Custody:  &x.s.custody,
			Locator:  x.t.id.locator(),
			Part:     x.s.req.name,
			Interval: p.set.cfg.Interval,
		}
	}
	return ownership.NewDriver(settings, describe, p.applyStepLocked)
}

func decodeDeltaState(m handover.Message) (deltaState, error) {
	// The state aliases the payload of many messages, which the baseline would otherwise keep in memory.
	base, err := pprofdelta.ParseBaseline(bytes.Clone(m.State))
	return deltaState{base: base, gapComment: m.Remark}, err
}

// applyStepLocked performs a custody step for a source. The caller must hold mu.
func (p *Pool) applyStepLocked(x handoverItem, step handover.Step[deltaState]) {
	switch step.Do {
	case handover.Wait:
		x.s.endWait()
		x.s.baselineReady = make(chan struct{})
	case handover.Start:
		x.s.endWait()
	case handover.Finish: // a profile in flight is discarded: the new owner's delta contains it
		p.driver.Finish(x)
		if x.s.custody.Stage() != handover.Passing {
			x.s.endWait()
		}
	case handover.Send:
		x.s.endWait()
		if step.State.base != nil && len(step.State.base) < handover.MaxState {
			p.set.metrics.sent.Inc()
		}
	}
}

// driveLocked calls f, which uses the driver. Then it advances the driver, and arms the timer for
// its next deadline. The caller must hold mu.
func (p *Pool) driveLocked(f func()) {
	p.driver.Observe(time.Now(), p.set.cfg.View.Load())
	f()
	p.driver.Advance()

	if p.timer != nil {
		p.timer.Stop()
	}
	if at := p.driver.Next(); !at.IsZero() {
		p.timer = time.AfterFunc(time.Until(at), func() {
			defer p.wg.Supervisor().Recover()
			p.mu.Lock()
			defer p.mu.Unlock()
			p.driveLocked(func() {})
		})
	}
}

// markLostLocked records that this node no longer owns t. The caller must hold mu.
func (p *Pool) markLostLocked(t *target, hasSuccessor bool) {
	if t.isOwned && hasSuccessor {
		p.set.metrics.moved.Inc()
	}
	t.isOwned = false
}

// handOverAll sends all baselines to the next owners. The clock must have stopped.
func (p *Pool) handOverAll() {
	p.mu.Lock()
	p.driveLocked(func() {
		// The driver is closed first, so that it also forwards the baselines that have arrived but were not
		// used.
		p.driver.Close()
		for _, t := range p.targets {
			for _, s := range t.sources {
				if p.driver.Leave(handoverItem{t, s}) {
					p.markLostLocked(t, true)
				}
			}
		}
	})
	p.mu.Unlock()

	// The pool is about to stop, so the messages cannot wait for the outbox's delay.
	p.outbox.Flush()
}

// ReceiveMessage handles messages from another node's pool of the same name. It does not block.
func (p *Pool) ReceiveMessage(from string, message []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}

	messages := batcher.Decode(p.set.log, from, message)
	p.clock.Align(handover.FindScheduled(messages))
	p.driveLocked(func() {
		for _, m := range messages {
			p.receiveLocked(from, m)
		}
	})
}

// receiveLocked handles a message about a source of cumulative profiles. The caller must hold mu.
func (p *Pool) receiveLocked(from string, m handover.Message) {
	t := p.targets[m.Key]
	if t == nil {
		return
	}

	for _, s := range t.sources {
		if s.req.name != m.Part || s.req.counters == nil || !p.driver.Validate(handoverItem{t, s}, from, m) {
			continue
		}

		if accepted, err := p.driver.Receive(handoverItem{t, s}, m); err != nil {
			p.set.log.Warn("cannot decode baseline from peer", "peer", from, "err", err)
		} else if accepted && len(m.State) > 0 {
			p.set.metrics.received.Inc()
		}
		return
	}
}
