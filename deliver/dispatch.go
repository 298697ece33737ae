package deliver

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/queue"
)

// dispatch passes each record to the sender of its lane until ctx is done: first the pending
// records of an earlier dispatch, then the records of the queue. When the number of lanes changes,
// all earlier records are delivered first, because a series may move to another lane.
func (e *Endpoint) dispatch(ctx context.Context) {
	d := &dispatcher{Endpoint: e, replay: e.pending.list(), limiter: newByteLimiter(e.cfg.MaxFlight)}
	next, ok := d.readRecord(ctx)
	for ok {
		next, ok = d.runLanes(ctx, next)
	}
}

// A dispatcher is the state of one call of dispatch.
type dispatcher struct {
	*Endpoint
	replay  []queuedRecord
	limiter byteLimiter
}

// countLanes returns the number of lanes at the time when r was written.
func (r queuedRecord) countLanes() int { return max(1, int(r.Lanes)) }

// readRecord returns the next record to send, or false when ctx is done.
func (d *dispatcher) readRecord(ctx context.Context) (p queuedRecord, ok bool) {
	if len(d.replay) > 0 {
		p, d.replay, ok = d.replay[0], d.replay[1:], true
	}
	for !ok {
		entry, err := d.queue.Next(ctx)
		if err != nil {
			return queuedRecord{}, false
		}
		p, ok = d.admitRecord(entry)
	}
	return p, d.limiter.acquire(ctx, len(p.Payload))
}

// admitRecord makes a record pending. It drops an unreadable record and returns false.
func (e *Endpoint) admitRecord(entry queue.Entry) (queuedRecord, bool) {
	items, err := e.signal.Open(entry.Record)
	if err != nil {
		e.cfg.Log.Error("discard an unreadable record of the queue", "err", err, "kind", entry.Kind, "bytes", len(entry.Payload))
		e.signal.Dropped([]queue.Record{entry.Record}, UnreadableReason)
		e.queue.Ack(entry.Seq)
		return queuedRecord{}, false
	}
	p, written := queuedRecord{Entry: entry, items: items}, int64(0)
	if e.cfg.Came != nil {
		written = e.cfg.Came(entry.Record)
	}
	if e.cfg.Tenant != nil {
		p.tenant = e.cfg.Tenant(entry.Record)
	}
	if e.cfg.Wait != nil && entry.Seq >= e.firstSeq {
		p.due = time.Now().Add(e.cfg.Wait(entry.Record))
	}
	return e.pending.add(p, written), true
}

// ackRecords removes records from the queue. With exported, they have moved to another node.
func (e *Endpoint) ackRecords(list []queuedRecord, exported bool) {
	seqs := make([]uint64, len(list))
	for i, p := range list {
		seqs[i] = p.Seq
	}
	e.pending.remove(list, exported)
	e.queue.Ack(seqs...)
	notify(e.drain.acked)
}

// runLanes delivers first and the following records with the same number of lanes.
// It returns the first record with another number.
func (d *dispatcher) runLanes(ctx context.Context, first queuedRecord) (_ queuedRecord, ok bool) {
	senders := supervise.NewGroup(ctx)
	defer senders.Wait()
	lanes := make([]*lane, first.countLanes())
	defer func() {
		for _, ln := range lanes {
			if ln != nil {
				ln.closeInput()
			}
		}
	}()
	d.load.senders.Store(int64(len(lanes)))
	for p := first; ; {
		i := int(p.Lane) % len(lanes)
		if lanes[i] == nil {
			lanes[i] = newLane()
			senders.Go(func() {
				if d.serveLane(ctx, lanes[i]) != nil {
					<-ctx.Done() // later records must not overtake this lane
				}
			})
		}
		if !lanes[i].put(ctx, p, d.settings.Load().Capacity) {
			return queuedRecord{}, false
		}
		if p, ok = d.readRecord(ctx); !ok || p.countLanes() != len(lanes) {
			return p, ok
		}
	}
}

// serveLane sends the records of a lane in order until the lane ends. After an error the
// remaining records stay pending.
func (d *dispatcher) serveLane(ctx context.Context, ln *lane) error {
	resent := true
	for {
		if d.cfg.Wait != nil {
			ln.waitForBatch(ctx, d.maxRequestItems(), d.drain.started)
		}
		list := ln.nextBatch(ctx, d.newMergeRule)
		if len(list) == 0 {
			return nil
		}
		resent = resent && list[0].Seq < d.resentBelow
		readMore := func() []queue.Record {
			more, _ := ln.tryNextBatch(d.newMergeRule(), &list[0])
			list = slices.Concat(list, more)
			return toRecords(more)
		}
		isFull := func() bool {
			items := 0
			for _, p := range list {
				items += p.items
			}
			return items >= d.maxRequestItems()
		}
		j := job{position: list[0].position, resent: resent, readMore: readMore, isFull: isFull}
		whole, err := d.deliverBatch(ctx, batch{records: toRecords(list)}, j)
		if err != nil {
			return err
		}
		if resent && whole && len(list) > 1 {
			resent = !hasRepeatedSeries(d.cutBatch(batch{records: toRecords(list)})) // a repeated request would have been out of order
		}
		for _, p := range list {
			d.limiter.release(len(p.Payload))
		}
		d.ackRecords(list, false)
		clear(list) // the lane still has the array
	}
}

// newMergeRule returns the rule for the next request.
func (e *Endpoint) newMergeRule() mergeRule {
	return mergeRule{kind: e.cfg.Merges, items: e.maxRequestItems(), written: e.gate.loadLimit().written}
}
