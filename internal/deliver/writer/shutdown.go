package writer

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// drainBeforeHandover is the drain timeout if the remaining records can be handed over to a peer.
const drainBeforeHandover = 3 * time.Second

// emptyQueues delivers or hands over as much as possible, and stops the intake. early is the result
// of handOverEarly.
func (e *Endpoint) emptyQueues(handOver bool, early *handover) {
	deadline := time.Now().Add(e.cfg.Drain)
	s := e.settings.Load()
	hasUnusableURL := s.HTTP != nil && !s.Place.HasUsableURL()
	if e.protocol.SkipsDrain || hasUnusableURL {
		deadline = time.Now()
	}

	h := early
	if h == nil && handOver && e.cfg.Cluster.canHandOver() {
		e.drain(min(drainBeforeHandover, time.Until(deadline)))
		h = newHandover(e)
	}
	if h == nil {
		e.drain(time.Until(deadline))
		e.stopIntake()
		return
	}

	e.stopIntake()
	if !e.handOverAll(h) {
		e.drain(time.Until(deadline))
	}
}

// closeQueues stops the delivery and closes all queues.
func (e *Endpoint) closeQueues() {
	// The main and guest queues close first, since they pass records to the others.
	for _, r := range e.listRunnersOf(mainRole, guestRole) {
		r.stopDelivery()
	}
	e.side.freeze()

	all := e.listRunners()
	for _, r := range all {
		r.stopDelivery()
	}
	for _, r := range all {
		r.coordinator.sendFinalMessage()
	}
	e.bundler.flush()

	forEachInParallel(all, (*queueRunner).close)
	e.side.removeEmptyQueues()
}

// flush appends the data that the signal holds in memory.
func (e *Endpoint) flush() error {
	if e.protocol.Flush == nil || !e.main.isReady() {
		return nil
	}
	return e.protocol.Flush()
}

// stopIntake makes the endpoint reject further data, and flushes the accepted data to the queue.
func (e *Endpoint) stopIntake() {
	if e.protocol.Stop != nil {
		e.protocol.Stop()
	}
	if err := e.flush(); err != nil {
		e.log.Error(e.cfg.Items+" are lost: cannot write to the queue", "err", err)
	}
	e.main.rejectAppends()
}

// drain delivers the queues for at most limit, except for the retry queue.
func (e *Endpoint) drain(limit time.Duration) {
	ctx, cancel := context.WithTimeout(e.drainCtx, limit)
	defer cancel()

	drainAll := func(list []*queueRunner) {
		var wg supervise.Parallel
		for _, r := range slices.DeleteFunc(list, func(r *queueRunner) bool { return !r.isReady() }) {
			flush := func() error { return nil }
			if r == e.main {
				flush = e.flush
			}
			wg.Go(func() { r.DrainFor(ctx, limit, flush) })
		}
		wg.Wait()
	}

	drainAll(e.listRunnersOf(mainRole, guestRole, tenantRole))
	drainAll(e.listRunnersOf(tenantRole)) // they may have received more records meanwhile
}
