package deliver

import (
	"cmp"
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/supervise"
)

// idleSenderTime is how long a goroutine waits for another lane. A new goroutine has to grow its stack,
// which is a measurable cost only with many small requests in a second.
const idleSenderTime = time.Second

// A dispatcher passes the records of the queue to senders. It lives until the senders are
// interrupted; the next one starts with the records that are still pending.
type dispatcher struct {
	cfg      *Config
	backlog  *backlog
	codec    *batchCodec
	client   *receiverClient
	sender   *batchSender
	windows  windowStore
	restarts chan dispatchStart // see senderControl

	skips      *skipState // changed only while no sender runs
	lanesUntil time.Time  // no catch-up begins before

	replay  []queuedRecord // read from the queue, and not yet passed on
	limiter *readLimiter
	flights []*flight // the last two windows of a catch-up
}

// A dispatchStart is the first step of a dispatcher.
type dispatchStart uint8

const (
	startLanes   dispatchStart = iota
	startCatchUp               // the lanes were too slow
	startRepeat                // with the windows of an earlier process, if it had some
	startSkip                  // the oldest records were too old for the receiver
)

// requestRestart has d replaced by a dispatcher with another first step.
func (d *dispatcher) requestRestart(start dispatchStart) {
	d.client.gate.setClosed(true) // at once, or the next dispatcher would wait for further requests
	select {
	case d.restarts <- start:
	default:
	}
}

// dispatch delivers records until ctx is done.
func (d *dispatcher) dispatch(ctx context.Context, start dispatchStart) {
	if start == startSkip {
		d.skipExpired(ctx)
	}

	var repeats []savedWindow
	if start == startRepeat && d.cfg.Splitter != nil {
		repeats = d.loadWindows()
	}

	isBehind := start == startCatchUp || start == startSkip || len(repeats) > 0
	if isBehind && d.cfg.Splitter != nil {
		d.catchUp(ctx, repeats)

		// The lanes have later samples of the same series, which must not overtake the windows.
		if !d.awaitFlights(ctx) {
			return
		}
	}

	d.runLanes(ctx)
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
		return d.popRecord(), true
	}
	return d.backlog.read(ctx)
}

// runLanes passes the records to their lanes until ctx is done.
func (d *dispatcher) runLanes(ctx context.Context) {
	senders := supervise.NewGroup(ctx)
	defer senders.Wait()

	var schedule *laneSchedule
	idle := make(chan *lane)
	schedule = newLaneSchedule(d.sender, func(ln *lane) {
		select {
		case idle <- ln:
		default:
			senders.Go(func() { d.serveLanes(ctx, schedule, ln, idle) })
		}
	})
	senders.Go(func() { schedule.run(ctx) })

	var maxItems int64
	for {
		rec, ok := d.readRecord(ctx)
		rec.charge = charge{bytes: int64(len(rec.Payload) + recordOverhead), items: int64(rec.items)}
		if !ok || !d.limiter.acquire(ctx, rec.charge, maxItems) {
			return
		}

		lanes := rec.countLanes()
		if d.cfg.TenantLanes {
			lanes = 1
		}
		d.client.load.senders.Store(int64(lanes))
		maxItems = schedule.add(rec, laneKey{tenant: rec.tenant, index: int(rec.Lane) % lanes})
	}
}

// serveLanes serves ln, and then the lanes from next, until none has come for idleSenderTime.
func (d *dispatcher) serveLanes(ctx context.Context, schedule *laneSchedule, ln *lane, next <-chan *lane) {
	timer := time.NewTimer(idleSenderTime)
	defer timer.Stop()

	for {
		d.serveLane(ctx, schedule, ln)

		timer.Reset(idleSenderTime)
		select {
		case ln = <-next:
		case <-timer.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// serveLane sends the requests of a lane that are due. After an error the lane stays busy, so that no
// later record overtakes the failed ones.
func (d *dispatcher) serveLane(ctx context.Context, schedule *laneSchedule, ln *lane) {
	if d.cfg.Unordered {
		d.serveUnordered(ctx, schedule, ln)
		return
	}

	for ctx.Err() == nil {
		err := d.sendBatch(ctx, ln, ln.nextBatch(d.newMergeRule()))
		if err != nil || schedule.tryRelease(ln) {
			return
		}
	}
}

// serveUnordered waits for a sender of the lane's tenant, and sends one request. The lane does not wait for it.
func (d *dispatcher) serveUnordered(ctx context.Context, schedule *laneSchedule, ln *lane) {
	senders := schedule.findSenders(ln)
	select {
	case senders <- struct{}{}:
	case <-ctx.Done():
		return
	}

	list := ln.nextBatch(d.newMergeRule())
	if !schedule.tryRelease(ln) {
		schedule.start(ln)
	}
	if d.sendBatch(ctx, ln, list) == nil {
		<-senders
	}
}

// sendBatch delivers and acknowledges list, which was removed from ln. It requests a catch-up if the
// lanes are too slow.
func (d *dispatcher) sendBatch(ctx context.Context, ln *lane, list []queuedRecord) error {
	recs := toRecords(list)
	j := job{
		position: list[0].position,
		newest:   list[len(list)-1].written,
		resent:   d.backlog.isResent(list[0]),
		evidence: ln.evidence,
		ahead:    &lookahead{dispatcher: d, lane: ln, batch: recs},
		trySkip:  d.trySkip,
	}

	// The lanes of different tenants must not wait for each other.
	if j.isLate(d.client.latency()) && !d.client.hasManyTenants.Load() {
		j.class = CatchUpRequest
	}

	if err := d.sender.deliverRecords(ctx, recs, j); err != nil {
		return err
	}

	if d.needsCatchUp(list) {
		d.requestRestart(startCatchUp)
	}
	d.ackRecords(list)
	clear(list) // the lane still has the array
	return nil
}

// ackRecords acknowledges records of a lane.
func (d *dispatcher) ackRecords(list []queuedRecord) {
	d.limiter.release(list)
	d.backlog.ackRecords(list, false)
}

// newMergeRule returns the rule for the next request.
func (d *dispatcher) newMergeRule() mergeRule {
	return mergeRule{
		kinds:    [2]uint8{d.cfg.Merges, cmp.Or(d.cfg.AlsoMerges, d.cfg.Merges)},
		items:    d.client.maxRequestItems(),
		written:  d.client.gate.loadLimit().written,
		isResent: d.backlog.isResent,
	}
}
