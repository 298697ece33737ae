package deliver

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/supervise"
)

// The lanes of a backlog were chosen when it was written, so they are too few for a receiver that
// has become slow since. An Endpoint with a Splitter then catches up in windows:
//
//	queue ─► window ─► parts, by series ─► concurrent requests ─► ack of the window
//
// Two small windows or one large one are in flight at a time. Their size follows the backlog and the
// receiver's latency. The lanes take over again when the records are recent, or when a part keeps
// making the receiver fail, because only a lane can look ahead for the cause. A window waits for its
// slowest part, so it has the records of one tenant.
const (
	// behindAge is the age of a record, in addition to the receiver's latency, from which the queue
	// is behind.
	behindAge = 2 * time.Second

	// catchUpTime is the time in which the senders try to deliver the backlog.
	catchUpTime = time.Second

	// A window exceeds smallWindowBytes only to cover the data of minSpeedUp times the latency. More
	// would catch up sooner, but a window is in memory twice.
	smallWindowBytes = 1 << 20
	minSpeedUp       = 10

	// laneTrialTime is the time that the lanes get after a part has failed.
	laneTrialTime = 10 * time.Second
)

// countSenders returns the number of concurrent requests that deliver a backlog of that many
// requests within catchUpTime, or as soon as possible.
func countSenders(requests float64, latency time.Duration, maxSenders int) int {
	needed := requests * min(1, float64(latency)/float64(catchUpTime))
	return max(1, int(min(math.Ceil(needed), float64(maxSenders))))
}

// needsCatchUp reports whether the lanes are too slow. sent is the request that one of them has just
// delivered.
func (d *dispatcher) needsCatchUp(sent []queuedRecord) bool {
	// A window has the records of one tenant, so interleaved tenants would end each one at once.
	if d.cfg.Splitter == nil || d.cfg.Came == nil || d.client.hasManyTenants.Load() {
		return false
	}

	latency := d.client.latency()
	last := sent[len(sent)-1]
	isBatching := time.Since(last.due) < behindAge && !d.client.load.isReaderBlocked.Load()
	isBehind := last.isLate(latency) && !isBatching

	// More concurrent requests do not help a receiver that fails or limits the rate, nor a full link.
	isLimited := d.client.gate.isThrottled() || d.client.flow.IsWaiting()
	isHealthy := d.client.load.retrying.Load() == 0 && !isLimited
	if !isBehind || !isHealthy || time.Now().Before(d.lanesUntil) {
		return false
	}

	requests := d.backlog.estimateRequests(float64(sumPayloads(toRecords(sent))))
	return countSenders(requests, latency, d.client.settings.Load().MaxSenders) > 1
}

// A flight is a window whose parts are being sent.
type flight struct {
	*window
	isRepeat bool          // an earlier process has sent some of the same parts
	acked    chan struct{} // closed when all parts are delivered
}

// catchUp delivers windows until the queue is no longer behind or ctx is done. It starts with the
// windows that an earlier process had in flight.
func (d *dispatcher) catchUp(ctx context.Context, repeats []savedWindow) {
	senders := supervise.NewGroup(ctx)
	defer senders.Wait()

	slots := make(chan struct{}, max(1, d.client.settings.Load().MaxSenders))
	d.client.load.catchUps.Add(1)

	d.client.load.isReaderBlocked.Store(true)
	defer d.client.load.isReaderBlocked.Store(false)

	previous := &flight{acked: make(chan struct{})}
	close(previous.acked)
	for count := 0; ctx.Err() == nil; count++ {
		// Where the number of lanes changes, the queue seems to end until all earlier records are
		// acknowledged. A detour through the lanes would regroup requests that may have been stored.
		if _, hasNext := d.peekRecord(); !hasNext && !awaitClose(ctx, previous.acked) {
			return
		}

		f := &flight{acked: make(chan struct{})}
		if count < len(repeats) {
			f.window = d.repeatWindow(repeats[count], previous.window)
			f.isRepeat = true
		} else {
			f.window = d.readWindow(previous.window)
		}
		if f.window == nil {
			return
		}

		d.flights = []*flight{previous, f}

		// The windows are saved before their first request, so that after a kill the next
		// process can repeat the same parts.
		d.windows.save(previous.window, f.window)
		senders.Go(func() { d.ackWindow(ctx, f) })

		d.startParts(ctx, senders, f, slots, job{
			position: f.records[0].position,
			newest:   f.records[len(f.records)-1].written,
			resent:   d.backlog.isResent(f.records[0]),
			isRepeat: f.isRepeat,
			class:    CatchUpRequest,
			evidence: d.sender.loadEvidence(f.records[0].tenant),
			onStuck:  func() { d.requestRestart(startLanes) },
			trySkip:  d.trySkip,
		})

		// A window is ordered only after its direct predecessor, so the one before that must be delivered
		// before the next is read.
		if !awaitClose(ctx, previous.acked) {
			return
		}
		if f.bytes > smallWindowBytes {
			if !awaitClose(ctx, f.acked) {
				return
			}
			f.releasePayloads()
		}
		previous = f
	}
}

// releasePayloads frees the memory of a flight that is acknowledged.
func (f *flight) releasePayloads() {
	for i := range f.records {
		f.records[i].Payload = nil
	}
}

// awaitClose waits until c is closed. It returns false if ctx is done first.
func awaitClose(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}

// readWindow returns the next window, or nil if the queue is not behind.
func (d *dispatcher) readWindow(previous *window) *window {
	first, ok := d.peekRecord()
	latency := d.client.latency()
	if !ok || time.Since(time.UnixMilli(first.written)) < behindAge+latency {
		return nil
	}
	if previous != nil && first.tenant != previous.records[0].tenant {
		return nil
	}

	maxItems := d.client.maxRequestItems()
	requestBytes := float64(len(first.Payload)) * float64(maxItems) / float64(max(1, first.items))
	senders := countSenders(d.backlog.estimateRequests(requestBytes), latency, d.client.settings.Load().MaxSenders)
	d.client.load.senders.Store(int64(senders))

	b := d.newWindowBuilder()
	limit := d.client.gate.loadLimit()
	var items int
	var bytes int64
	for rec, ok := first, true; ok; rec, ok = d.peekRecord() {
		items += max(1, rec.items)
		bytes += int64(len(rec.Payload))

		// A window is in memory twice, so it gets half of the limit.
		exceedsMemory := d.cfg.MaxFlight > 0 && bytes > d.cfg.MaxFlight/2
		isTooLarge := items > senders*maxItems || exceedsMemory
		isFastEnough := bytes > smallWindowBytes && rec.written-first.written > minSpeedUp*latency.Milliseconds()

		// The gate checks only the position of the first record. Later ones must not pass a limit with it.
		isLater := rec.barrier != first.barrier || rec.written > limit.written
		endsWindow := isTooLarge || isFastEnough || isLater || d.backlog.isResent(rec) != d.backlog.isResent(first)
		if rec.tenant != first.tenant {
			break
		}
		if len(b.records) > 0 && endsWindow {
			break
		}

		if b.addRecord(rec) != nil {
			break
		}
		d.popRecord()
	}
	return d.buildWindow(b, maxItems, previous)
}

func (d *dispatcher) newWindowBuilder() *windowBuilder {
	return &windowBuilder{
		splitter: d.cfg.Splitter,
		open:     d.codec.signal.Open,
		release:  d.backlog.releaseRecord,
		indexOf:  map[uint64]int32{},
	}
}

// buildWindow returns the window of b, and puts back the records that are not in it. It returns nil
// if b is empty or its first record cannot be split, which leaves the records to the lanes.
func (d *dispatcher) buildWindow(b *windowBuilder, maxItems int, previous *window) *window {
	w := b.build(maxItems, previous)
	d.replay = slices.Concat(b.records[len(w.records):], d.replay)

	if len(w.records) == 0 {
		return nil
	}
	return w
}

// startParts starts the senders of f in order, each when its predecessors are delivered and a slot
// is free. A part that waits at the gate therefore never takes the slot of an earlier one.
func (d *dispatcher) startParts(ctx context.Context, senders *supervise.Group, f *flight, slots chan struct{}, j job) {
	for _, p := range f.parts {
		for _, earlier := range p.after {
			if !awaitClose(ctx, earlier) {
				return
			}
		}

		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return
		}

		senders.Go(func() {
			defer func() { <-slots }()
			d.sendPart(ctx, p, f.maxItems, j)
		})
	}
}

// sendPart delivers the records of p, until ctx is done or the drain has ended.
func (d *dispatcher) sendPart(ctx context.Context, p *part, maxItems int, j job) {
	for len(p.records) > 0 {
		n := p.countJoinable(maxItems)
		if err := d.sender.deliverRecords(ctx, toRecords(p.records[:n]), j); err != nil {
			return
		}
		p.markDelivered(n)
	}
	close(p.done)
}

// ackWindow acknowledges the records of f when all its parts are delivered.
func (d *dispatcher) ackWindow(ctx context.Context, f *flight) {
	// A record may be spread over all parts, so none can be acknowledged earlier.
	for _, p := range f.parts {
		if !awaitClose(ctx, p.done) {
			return
		}
	}

	d.backlog.ackRecords(f.records, false)
	close(f.acked)
}
