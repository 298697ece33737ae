package writer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/supervise"
)

// drainBeforeHandover is the drain timeout if the remaining records can be handed over to a peer.
// It is short, so that a receiver that is down leaves time for the handover before the process is killed.
const drainBeforeHandover = 3 * time.Second

// emptyQueues delivers or hands over as much as possible, and stops the intake.
func (e *Endpoint) emptyQueues(handOver bool) {
	deadline := time.Now().Add(e.cfg.Drain)
	s := e.settings.Load()
	hasUnusableURL := s.HTTP != nil && !s.Place.HasUsableURL()
	if e.protocol.SkipsDrain || hasUnusableURL {
		deadline = time.Now()
	}

	_ = e.flush() // it may open a set; stopIntake reports the error
	canHandOver := handOver && e.cfg.Cluster.canHandOver()
	forEachInParallel(e.listSets(), func(qs *queueSet) {
		switch {
		case qs.handover != nil:
			// An early handover has suspended the queues, so a drain would only wait.
		case canHandOver:
			qs.drain(min(drainBeforeHandover, time.Until(deadline)), e.flush)
		default:
			qs.drain(time.Until(deadline), e.flush)
		}
	})

	// The intake stops before the handover, or later records would stay behind on this node's disk.
	e.stopIntake()
	forEachInParallel(e.listSets(), func(qs *queueSet) {
		hasHandover := canHandOver || qs.handover != nil
		if hasHandover && !qs.handOverAll(cmp.Or(qs.handover, newHandover(qs))) {
			qs.drain(time.Until(deadline), e.flush)
		}

		// A cancelled request may arrive twice. No drain waits for the quarantine, and an aborted one for no queue.
		// A replacement has new data, which must not wait for the quarantine.
		switch {
		case qs.drainCtx.Err() != nil && !hasHandover:
			newHandover(qs).suspendQueues(qs.listRunnersOf(mainRole, guestRole, tenantRole, seriesRole))
		case qs.drainCtx.Err() == nil && time.Now().Before(deadline):
			newHandover(qs).suspendQueues(qs.listRunnersOf(quarantineRole))
		}
	})
}

// closeQueues closes the sets. The first one is last, because the next Endpoint waits for its lock.
func (e *Endpoint) closeQueues() {
	for _, qs := range slices.Backward(e.listSets()) {
		qs.closeQueues()
	}
}

// closeQueues stops the delivery and closes all queues.
func (qs *queueSet) closeQueues() {
	// The main and guest queues close first, since they pass records to the others.
	for _, r := range qs.listRunnersOf(mainRole, guestRole) {
		r.stopDelivery()
	}
	qs.side.freeze()

	all := qs.listRunners()
	for _, r := range all {
		r.stopDelivery()
	}

	// The messages follow the end of all deliveries, so that they have the final heads.
	for _, r := range all {
		r.coordinator.sendFinalMessage()
	}
	qs.bundler.flush()

	forEachInParallel(all, (*queueRunner).close)
	qs.side.removeEmptyQueues()
}

// flush appends the data that the signal holds in memory.
func (e *Endpoint) flush() error {
	if e.protocol.Flush == nil || !e.sets[0].main.isReady() {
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

	for _, qs := range e.sets {
		qs.main.rejectAppends()
	}
}

// drain delivers the queues for at most limit, except for the quarantine.
func (qs *queueSet) drain(limit time.Duration, flushMain func() error) {
	ctx, cancel := context.WithTimeout(qs.drainCtx, limit)
	defer cancel()

	drainAll := func(list []*queueRunner) {
		var wg supervise.Parallel
		for _, r := range slices.DeleteFunc(list, func(r *queueRunner) bool { return !r.isReady() }) {
			flush := func() error { return nil }
			if r == qs.main {
				flush = flushMain
			}
			wg.Go(func() { r.Drain(ctx, limit, flush) })
		}
		wg.Wait()
	}

	drainAll(qs.listRunnersOf(mainRole, guestRole, tenantRole, seriesRole))
	drainAll(qs.listRunnersOf(tenantRole, seriesRole)) // they may have received more records meanwhile
}
