package deliver

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
	"github.com/divvy-collector/divvy/queue"
)

// A dispatcher passes the records of the queue to senders. It lives until the senders are
// interrupted; the next one starts with the records that are still pending.
type dispatcher struct {
	cfg     *Config
	backlog *backlog
	codec   *batchCodec
	client  *receiverClient
	sender  *batchSender
	windows windowStore
	behind  chan struct{} // see senderControl
	stuck   chan struct{}

	resentBelow uint64    // earlier records may have been sent already
	lanesUntil  time.Time // no catch-up begins before

	replay  []queuedRecord // read from the queue, and not yet passed on
	limiter byteLimiter
	flights []*flight // the last two windows of a catch-up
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
	if d.cfg.TenantLanes {
		d.runTenantLanes(ctx)
		return
	}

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
	d.windows.remove()
	return ctx.Err() == nil
}

// countLanes returns the number of lanes at the time when r was written.
func (r queuedRecord) countLanes() int { return max(1, int(r.Lanes)) }

// peekRecord returns the next record without waiting, and leaves it in replay.
func (d *dispatcher) peekRecord() (queuedRecord, bool) {
	if len(d.replay) == 0 {
		rec, ok := d.backlog.tryRead()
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
func (d *dispatcher) readRecord(ctx context.Context) (queuedRecord, bool) {
	if len(d.replay) > 0 {
		rec := d.popRecord()
		return rec, d.limiter.acquire(ctx, d.measureRecord(rec))
	}

	rec, ok := d.backlog.read(ctx)
	return rec, ok && d.limiter.acquire(ctx, d.measureRecord(rec))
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
	d.client.load.senders.Store(int64(len(lanes)))

	for rec := first; ; {
		i := int(rec.Lane) % len(lanes)
		if lanes[i] == nil {
			lanes[i] = newLane()
			senders.Go(func() {
				if d.serveLane(ctx, lanes[i]) != nil {
					<-ctx.Done() // later records must not overtake this lane
				}
			})
		}

		if !lanes[i].put(ctx, rec, d.client.settings.Load().Capacity) {
			return queuedRecord{}, false
		}

		rec, ok = d.readRecord(ctx)
		if !ok || rec.countLanes() != len(lanes) {
			return rec, ok
		}
	}
}

// serveLane sends the records of a lane in order until the lane ends. After an error the
// remaining records stay pending.
func (d *dispatcher) serveLane(ctx context.Context, ln *lane) error {
	for {
		if d.cfg.Wait != nil {
			ln.waitForBatch(ctx, d.client)
		}
		list := ln.nextBatch(ctx, d.newMergeRule)
		if len(list) == 0 {
			return nil
		}

		err := d.sendBatch(ctx, ln, list)
		if err != nil {
			return err
		}
	}
}

// sendBatch delivers and acknowledges list, which was removed from ln and must not be empty.
func (d *dispatcher) sendBatch(ctx context.Context, ln *lane, list []queuedRecord) error {
	ln.isResent = ln.isResent && list[0].Seq < d.resentBelow

	readMore := func() []queue.Record {
		more, _ := ln.tryNextBatch(d.newMergeRule(), &list[0])
		list = slices.Concat(list, more)
		return toRecords(more)
	}
	isFull := func() bool {
		items := 0
		for _, rec := range list {
			items += rec.items
		}
		return items >= d.client.maxRequestItems()
	}

	j := job{position: list[0].position, resent: ln.isResent, readMore: readMore, isFull: isFull}
	whole, err := d.sender.deliverBatch(ctx, batch{records: toRecords(list)}, j)
	if err != nil {
		return err
	}

	// A repeated request with several pieces of a series would have been out of order.
	if ln.isResent && whole && len(list) > 1 {
		ln.isResent = !hasRepeatedSeries(d.codec.cutBatch(batch{records: toRecords(list)}))
	}
	d.finishBatch(list, whole)
	return nil
}

// finishBatch acknowledges the settled records of a lane, and requests a catch-up if the lanes are
// too slow. whole is the result of deliverBatch.
func (d *dispatcher) finishBatch(list []queuedRecord, whole bool) {
	for _, rec := range list {
		d.limiter.release(d.measureRecord(rec))
	}

	isTooSlow := whole && d.needsCatchUp(list)
	d.backlog.ackRecords(list, false)
	if isTooSlow {
		d.client.gate.setClosed(true) // at once, or the catch-up would wait for this lane's next request
		notify(d.behind)
	}

	clear(list) // the lane still has the array
}

// newMergeRule returns the rule for the next request.
func (d *dispatcher) newMergeRule() mergeRule {
	return mergeRule{
		kinds:   [2]uint8{d.cfg.Merges, cmp.Or(d.cfg.AlsoMerges, d.cfg.Merges)},
		items:   d.client.maxRequestItems(),
		written: d.client.gate.loadLimit().written,
	}
}
