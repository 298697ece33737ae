package deliver

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
	"github.com/divvy-collector/divvy/queue"
)

// A dispatcher passes the records of the queue to senders. It lives until the senders are
// interrupted; the next one starts with the records that are still pending.
type dispatcher struct {
	*Endpoint
	replay  []queuedRecord // read from the queue, and not yet passed on
	limiter byteLimiter

	lanesUntil time.Time // no catch-up begins before
	flights    []*flight // the last two windows of a catch-up
}

func (e *Endpoint) newDispatcher(lanesUntil time.Time) *dispatcher {
	return &dispatcher{
		Endpoint:   e,
		replay:     e.pending.list(),
		limiter:    newByteLimiter(e.cfg.MaxFlight),
		lanesUntil: lanesUntil,
	}
}

// A dispatchStart is the first step of a dispatcher.
type dispatchStart uint8

const (
	startLanes   dispatchStart = iota
	startCatchUp               // the lanes were too slow
	startRepeat                // with the windows of an earlier process, if it had some
)

// dispatch delivers records until ctx is done. When the number of lanes changes, all earlier
// records are delivered first, because a series may move to another lane.
func (d *dispatcher) dispatch(ctx context.Context, start dispatchStart) {
	var repeats []savedWindow
	if start == startRepeat && d.cfg.Splitter != nil {
		repeats = d.loadWindows()
	}
	if start == startCatchUp || len(repeats) > 0 {
		d.catchUp(ctx, repeats)
		if !d.awaitFlights(ctx) {
			return
		}
	}

	next, ok := d.readRecord(ctx)
	for ok {
		next, ok = d.runLanes(ctx, next)
	}
}

// awaitFlights waits until the windows are delivered, and releases them. It returns false if ctx is
// done first.
func (d *dispatcher) awaitFlights(ctx context.Context) bool {
	for _, f := range d.flights {
		if !awaitClose(ctx, f.acked) {
			return false
		}
	}
	d.flights = nil
	d.removeSavedWindows()
	return ctx.Err() == nil
}

// countLanes returns the number of lanes at the time when r was written.
func (r queuedRecord) countLanes() int { return max(1, int(r.Lanes)) }

// peekRecord returns the next record without waiting, and leaves it in replay.
func (d *dispatcher) peekRecord() (queuedRecord, bool) {
	if len(d.replay) == 0 {
		rec, ok := d.tryRead()
		if !ok {
			return queuedRecord{}, false
		}
		d.replay = append(d.replay, rec)
	}
	return d.replay[0], true
}

// popRecord removes the first record from replay.
func (d *dispatcher) popRecord() queuedRecord {
	rec := d.replay[0]
	d.replay[0] = queuedRecord{}
	d.replay = d.replay[1:]
	return rec
}

// readRecord returns the next record for a lane, or false when ctx is done.
func (d *dispatcher) readRecord(ctx context.Context) (p queuedRecord, ok bool) {
	if len(d.replay) > 0 {
		p, ok = d.popRecord(), true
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
		isTooSlow := whole && d.needsCatchUp(list)
		d.ackRecords(list, false)
		if isTooSlow {
			d.gate.setClosed(true) // at once, or the catch-up would wait for this lane's next request
			notify(d.control.behind)
		}
		clear(list) // the lane still has the array
	}
}

// newMergeRule returns the rule for the next request.
func (e *Endpoint) newMergeRule() mergeRule {
	return mergeRule{kind: e.cfg.Merges, items: e.maxRequestItems(), written: e.gate.loadLimit().written}
}
