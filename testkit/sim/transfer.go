package sim

import (
	"slices"
	"time"
)

const (
	drainTime    = 3 * time.Second // before the handover at shutdown
	suspendGrace = 3 * time.Second // the age at which a transfer cancels a request
	relayEvery   = 500 * time.Millisecond
	relayBackoff = 5 * time.Second
	batchRecords = 25 // of one call to a taker
)

// A transfer moves the records of a process to peers. Its queues are suspended meanwhile.
type transfer struct {
	relays  bool
	taker   string                    // the peer that has stored records last
	streams map[*queue]transferStream // by source
}

// A transferStream leads from one queue to one guest queue.
type transferStream struct {
	taker *writer
	guest *queue
}

// shutDown drains the queues of a node that has left, hands the rest to a peer, and ends the process.
func (wr *writer) shutDown() {
	w := wr.node.w
	wr.scraper.releaseTargets()
	wr.await(wr.scraper.isIdle, func() {
		wr.stopping = true
		deadline := w.now.Add(drainTime)
		isDrained := func() bool {
			if wr.transfer != nil {
				return false
			}
			return wr.localState().Head.IsZero() || w.now.After(deadline)
		}

		wr.await(isDrained, func() {
			wr.suspendQueues(false, func() {
				wr.exportRecords(wr.tracker.RankSuccessors(wr.listPeers()), func(bool) {
					wr.disk.heads = wr.tracker.SaveHeads()
					wr.sendOrderMessage(wr.tracker.Finish(wr.localState(), wr.node.clock()))
					wr.after(tickEvery, func() { wr.closed = true })
				})
			})
		})
	})
}

// await runs then as soon as a condition holds.
func (wr *writer) await(condition func() bool, then func()) {
	if condition() {
		then()
	} else {
		wr.after(busyUpdateEvery, func() { wr.await(condition, then) })
	}
}

// suspendQueues begins a transfer, and runs then when no request is in flight.
func (wr *writer) suspendQueues(relays bool, then func()) {
	w := wr.node.w
	wr.transfer = &transfer{relays: relays, streams: map[*queue]transferStream{}}

	isBusy := func(q *queue) bool { return q.inFlight && w.now.Sub(q.sent) < suspendGrace }
	wr.await(func() bool { return !slices.ContainsFunc(wr.listQueues(), isBusy) }, func() {
		for _, q := range wr.listQueues() {
			q.inFlight = false
			q.inBackoff = false
			q.attempts++
		}
		then()
	})
}

// startRelay starts sending through a peer if the plan requires it.
func (wr *writer) startRelay() {
	canTransfer := wr.transfer == nil && !wr.stopping
	if len(wr.takers) > 0 && canTransfer && wr.node.w.now.After(wr.relayAfter) {
		wr.suspendQueues(true, wr.relayRecords)
	}
}

// relayRecords exports all records periodically, until the plan has no takers or none accepts them.
func (wr *writer) relayRecords() {
	if len(wr.takers) == 0 || wr.stopping {
		wr.resumeQueues()
		return
	}

	takers := wr.takers
	if i := slices.Index(takers, wr.transfer.taker); i > 0 {
		takers = slices.Concat(takers[i:], takers[:i])
	}

	wr.exportRecords(takers, func(ok bool) {
		if ok {
			wr.after(relayEvery, wr.relayRecords)
		} else {
			wr.relayAfter = wr.node.w.now.Add(relayBackoff)
			wr.resumeQueues()
		}
	})
}

func (wr *writer) resumeQueues() {
	wr.transfer = nil
	for _, q := range wr.listQueues() {
		wr.sendNext(q)
	}
}

// exportRecords moves all records to the first of takers that stores them, the oldest queue first.
func (wr *writer) exportRecords(takers []string, done func(ok bool)) {
	queues := wr.listQueues()
	slices.SortStableFunc(queues, func(a, b *queue) int { return a.findHead().Compare(b.findHead()) })
	wr.exportQueues(queues, takers, done)
}

func (wr *writer) exportQueues(queues []*queue, takers []string, done func(ok bool)) {
	for len(queues) > 0 && len(queues[0].records) == 0 {
		queues = queues[1:]
	}
	if len(queues) == 0 || len(takers) == 0 {
		done(len(queues) == 0)
		return
	}

	w := wr.node.w
	q := queues[0]
	batch := slices.Clone(q.records[:min(len(q.records), batchRecords)])
	w.after(w.drawDelay(), func() {
		taker := wr.connectPeer(takers[0])
		stored := taker != nil && !taker.stopping
		if stored {
			wr.storeBatch(q, taker, batch)
		}

		wr.after(w.drawDelay(), func() {
			if stored && taker.exists() {
				q.records = q.records[len(batch):]
				q.adjacent = false
				wr.transfer.taker = takers[0]
				wr.tracker.RecordHandover(takers[0], batch[0].written)
			} else {
				takers = takers[1:]
			}
			wr.exportQueues(queues, takers, done)
		})
	})
}

// storeBatch appends records of q to their guest queue on the taker.
func (wr *writer) storeBatch(q *queue, taker *writer, batch []record) {
	s := wr.transfer.streams[q]
	if s.taker != taker {
		s = transferStream{taker, &queue{}}
		wr.transfer.streams[q] = s
		taker.disk.guests = append(taker.disk.guests, s.guest)
	}

	s.guest.records = append(s.guest.records, batch...)
	for _, r := range batch {
		wr.d.HandedOver += len(r.samples)
	}

	wr.d.tracef("%s hands %d records to %s", wr.node.Name, len(batch), taker.node.Name)
	taker.updatePlan()
}
