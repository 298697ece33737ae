package scrape

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/telemetry"
)

// A receiver may reject samples that are older than the newest one of their series. So a node that
// gains a target holds its samples until the previous owner reports that they cannot overtake its
// own. These are delivered then, or wait in a queue for which the new owner's queue will wait:
//
//	old owner:  last slot ─ first slot of the new owner ─► ordered? ──message──┐
//	new owner:              first slot: scrape, hold ─ (next: scrape, hold) ── release
//
// That takes about a tenth of a second. The hold also ends after holdTime, when the previous owner
// dies, and when this node stops. There is no hold for a previous owner that sends no messages.
//
// The sink saves a copy of the held samples, which the next process delivers after a crash.

// holdTime is the longest time for which a target's first samples are held.
// Package order depends on it: its barriers are closer together, and it announces a backlog sooner.
const holdTime = 5 * time.Second

// expireHoldsLocked ends all holds. The caller must hold poolMu.
func (h *handovers) expireHoldsLocked() {
	for _, t := range h.active.byKey {
		if t.hold != nil {
			h.settings().metrics.holdsExpired.Inc()
			h.driver.Apply(t, t.custody.Expire())
		}
	}
}

// endHoldLocked ends the hold of t, if there is one, after its scrapes in flight. The caller must
// hold poolMu.
func (h *handovers) endHoldLocked(t *target) {
	hold := t.hold
	if hold == nil {
		return
	}
	t.hold = nil

	// The task runs without poolMu, which guards these two.
	log := h.settings().log
	shown := t.id.Shown
	h.tasks.enqueueLocked(t, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if err := hold.LetGo(); err != nil {
			log.Error("scrape lost: receivers did not accept its samples", "target", shown, "err", err)
		}
	})
}

// finishReleasedLocked arranges that the new owners of the targets released in this round are
// notified after the last scrapes here. Targets whose last scrape is done do not wait for the
// others. The caller must hold poolMu.
func (h *handovers) finishReleasedLocked() {
	var released, done []*target
	for node, list := range h.released {
		h.checkEndingLocked(node, list)
		released = append(released, list...)
	}
	clear(h.released)

	for _, t := range released {
		if t.isDone() {
			done = append(done, t)
			continue
		}

		lastTask := t.lastTask
		h.tasks.Go(func() {
			<-lastTask
			h.notifyNewOwners(t)
		})
	}

	if len(done) > 0 {
		h.tasks.Go(func() { h.notifyNewOwners(done...) })
	}
}

// notifyNewOwners notifies the new owners once their samples cannot overtake this node's. It stops
// after holdTime, when their holds have expired.
func (h *handovers) notifyNewOwners(list ...*target) {
	ctx, cancel := context.WithTimeout(context.Background(), holdTime)
	defer cancel()

	sink := h.sink()

	// Only the records up to the last scrape of these targets must be ordered, not later ones
	// of other targets.
	var appended int64
	for _, t := range list {
		appended = max(appended, t.taskEndedAt.Load())
	}
	if err := telemetry.Delivered(telemetry.WithLastAppend(ctx, time.Unix(0, appended)), sink); err != nil {
		return
	}

	h.poolMu.Lock()
	defer h.poolMu.Unlock()
	for _, t := range list {
		h.driver.Finish(t)
	}
}

// handOverAll notifies the new owners of all targets that this node served until it stopped. The
// clock must have stopped, and no scrape may be in flight.
func (h *handovers) handOverAll() {
	h.poolMu.Lock()
	h.driver.Observe(time.Now(), h.settings().cfg.View.Load())
	for _, t := range h.active.byKey {
		h.driver.Leave(t)
	}
	for t := range h.pages {
		h.checkPageLocked(t)
	}
	h.finishReleasedLocked()
	h.poolMu.Unlock()

	// The tasks queue the messages, so the flush must follow them.
	h.tasks.Wait()
	h.outbox.Flush()
}
