package deliver

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/queue"
)

// A batch is the content of one request: whole records, or pieces of records.
type batch struct {
	records []queue.Record // nil: pieces
	pieces  []Piece
}

// A job is the context in which a batch, or a part of it, is delivered.
type job struct {
	position
	resent   bool // the receiver may have stored the batch already, joined with other records
	isRepeat bool // the receiver may have stored exactly this batch already
	attempts int  // failed attempts of the batch that this one is a part of
	depth    int  // number of times that the batch was halved after failures

	// readMore takes the next records of the lane into the batch. Both functions are nil for parts.
	readMore func() []queue.Record
	isFull   func() bool // reports whether the batch has the records of a full request

	// onStuck is called while the batch keeps making the receiver fail. It may be nil.
	onStuck func()
}

// forPart returns the job of a part of the batch.
func (j job) forPart() job {
	return job{position: j.position, resent: j.resent, depth: j.depth, onStuck: j.onStuck}
}

// toRecords returns the records of a list.
func toRecords(list []queuedRecord) []queue.Record {
	recs := make([]queue.Record, len(list))
	for i, p := range list {
		recs[i] = p.Record
	}
	return recs
}

func (b batch) isEmpty() bool { return len(b.records)+len(b.pieces) == 0 }

// countItems returns the number of pieces that b can be cut into, or less.
func (b batch) countItems() int {
	if b.records == nil {
		return len(b.pieces)
	}
	return int(sumItems(b.records))
}

// sumItems returns the number of items in recs.
func sumItems(recs []queue.Record) (n int64) {
	for _, r := range recs {
		n += int64(r.Items)
	}
	return n
}

// joinBatch returns b as records.
func (e *Endpoint) joinBatch(b batch) []queue.Record {
	if b.records != nil || len(b.pieces) == 0 {
		return b.records
	}
	return []queue.Record{e.signal.Join(b.pieces)}
}

// cutBatch returns b in pieces. Unreadable records are dropped.
func (e *Endpoint) cutBatch(b batch) []Piece {
	if b.records == nil {
		return b.pieces
	}
	p, err := e.signal.Cut(b.records)
	if err != nil {
		e.cfg.Log.Error("discard unreadable records of the queue", "err", err)
		e.signal.Dropped(b.records, UnreadableReason)
	}
	return p
}

// deliver sends b until each of its pieces is accepted, rejected or diverted. whole reports that
// the first request with a response was accepted. An error means that ctx is done or that the drain
// has ended; b is then sent again later.
func (e *Endpoint) deliver(ctx context.Context, b batch, j job) (whole bool, err error) {
	d := delivery{Endpoint: e, job: j, batch: b, streak: responseStreak{resent: j.resent}, whole: true}
	defer d.setRetrying(false)

	start := time.Now()
	for d.attempt = j.attempts; ; d.attempt++ {
		d.batch = e.filterBatch(d.batch)
		if d.batch.isEmpty() {
			e.side.budget.creditSkipped()
			return false, nil
		}
		if e.size.isExceeded(d.batch.countItems()) {
			return false, e.deliverInParts(ctx, e.cutBatch(d.batch), j)
		}

		a, err := e.postGated(ctx, d.batch, j, Try{d.attempt, start})
		if err != nil {
			return false, err
		}
		if a.Outcome == Taken || a.Outcome == Stored {
			return d.whole, nil
		}
		if n := d.batch.countItems(); a.Outcome == TooLarge && n > 1 {
			e.size.shrink(n, growAfter)
			continue
		}

		d.setRetrying(true)
		if settled, err := d.handleFailure(ctx, a); settled || err != nil {
			return false, err
		}
		if err := e.waitBackoff(ctx, a, d.attempt); err != nil {
			return false, err
		}
	}
}

// A delivery is the state of one call of deliver.
type delivery struct {
	*Endpoint
	job        job
	batch      batch // the unsettled pieces
	streak     responseStreak
	attempt    int
	whole      bool // no search has divided the batch
	isRetrying bool // an attempt has not succeeded
}

// setRetrying updates the endpoint's count of such deliveries.
func (d *delivery) setRetrying(isRetrying bool) {
	switch {
	case isRetrying && !d.isRetrying:
		d.load.retrying.Add(1)
	case !isRetrying && d.isRetrying:
		d.load.retrying.Add(-1)
	}
	d.isRetrying = isRetrying
}

// handleFailure handles a response that has not accepted the batch. Unless that settles the batch, it
// must be retried after a backoff.
func (d *delivery) handleFailure(ctx context.Context, a Answer) (settled bool, err error) {
	if a.Outcome == TooLarge {
		d.attempt = max(d.attempt, d.health.countFailures())
	}
	isLast := d.streak.add(a)

	switch {
	case a.Outcome == TooLarge && (d.size.recordOversizeItem() || d.streak.responses >= maxOversizeAttempts):
		d.side.addSeries(d.cutBatch(d.batch), &search{})
		return true, nil
	case a.Outcome == Kept:
		return true, nil
	case a.Outcome == Divide:
		return true, d.deliverEach(ctx, d.cutBatch(d.batch), d.job)
	case a.Outcome == Rejected, isLast:
		d.dropRejected(&search{rejected: []rejection{{d.cutBatch(d.batch), a}}})
		return true, nil
	case d.mayBeTooLarge(d.batch, a, d.attempt-d.job.attempts):
		return d.deliverHalves(ctx, d.batch, d.job, a, d.attempt)
	case a.Unheard, a.Throttled, d.cfg.NoSearch:
		return false, nil
	}
	return d.searchIfDue(ctx, a)
}

// searchIfDue looks for the pieces that have caused the response a.
func (d *delivery) searchIfDue(ctx context.Context, a Answer) (settled bool, err error) {
	if d.job.isRepeat && a.Blame == OutOfOrder {
		d.job.isRepeat = false
		if settled, err := d.settleRepeat(ctx, d.batch, d.job, a); settled || err != nil {
			return settled, err
		}
	}
	if d.job.onStuck != nil && a.Broken && d.streak.searches > 0 {
		d.job.onStuck()
	}
	if !d.extendBatch(&d.batch, d.job, a, &d.streak) && !d.streak.searchIsDue() {
		return false, nil
	}

	d.whole = false
	d.batch, err = d.searchGated(ctx, d.batch, d.job, a, &d.streak)
	return d.batch.isEmpty(), err
}

// maxOversizeAttempts is the number of attempts with a single piece that is too large before its
// series is diverted, if other pieces were too large as well. Some receivers temporarily reject all
// requests as too large.
const maxOversizeAttempts = 3

// deliverInParts sends p in requests of the size that the receiver accepts.
func (e *Endpoint) deliverInParts(ctx context.Context, p []Piece, j job) error {
	for len(p) > 0 {
		n := min(len(p), e.maxRequestItems())
		if _, err := e.deliver(ctx, batch{pieces: p[:n:n]}, j.forPart()); err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

// deliverEach sends each piece as a record of its own, which may be cut again.
func (e *Endpoint) deliverEach(ctx context.Context, p []Piece, j job) error {
	for one := range slices.Chunk(p, 1) {
		if _, err := e.deliver(ctx, batch{records: e.joinBatch(batch{pieces: one})}, job{position: j.position}); err != nil {
			return err
		}
	}
	return nil
}

// A responseStreak counts the consecutive responses with the same outcome to one batch.
type responseStreak struct {
	resent    bool // see job
	lost      bool // a request has failed, so the receiver may have stored it
	outcome   Outcome
	responses int
	searches  int // searches that found no acceptable piece

	extended   time.Time // see extendBatch
	lookaheads int

	ends map[uint64][]int64 // search.ends of the last search
}

// add counts a response. It reports whether that was the last attempt.
func (s *responseStreak) add(a Answer) (last bool) {
	if a.Outcome != s.outcome {
		*s = responseStreak{outcome: a.Outcome, resent: s.resent, lost: s.lost, ends: s.ends}
	}
	s.lost = s.lost || a.Outcome == Failed
	if !a.Unheard {
		s.responses++
	}
	return a.Tries > 0 && s.responses > a.Tries
}

const failuresBeforeSearch = 5

// searchIsDue reports whether to look for the pieces that the receiver does not accept: at the
// first rejection, or after some failures, and then less and less often.
func (s *responseStreak) searchIsDue() bool {
	return s.outcome == Refused && s.searches == 0 || s.responses >= failuresBeforeSearch<<min(s.searches, 20)
}

// postGated waits at the gate and sends b once. The error is that of ctx.
func (e *Endpoint) postGated(ctx context.Context, b batch, j job, try Try) (Answer, error) {
	if err := e.gate.enter(ctx, j.position); err != nil {
		return Answer{}, err
	}
	defer e.gate.leave()
	a := e.postBatch(ctx, b, try)
	if a.Unheard && ctx.Err() != nil {
		return a, ctx.Err()
	}
	return a, nil
}

// postBatch sends b once and records the result.
func (e *Endpoint) postBatch(ctx context.Context, b batch, try Try) Answer {
	start := time.Now()
	recs := e.joinBatch(b)
	a := e.signal.Post(ctx, recs, try)
	elapsed := time.Since(start)
	e.load.busy.Add(int64(elapsed))

	switch a.Outcome {
	case Taken, Stored:
		e.load.latency.Store(int64(elapsed))
		e.gate.recordAccept()
		e.size.recordAccept(b.countItems(), a.Size)
		e.load.delivered.Add(sumItems(recs))
		e.budget.creditAccepted()
		e.side.budget.addCredit(sideCreditPerAccept)
		if e.health.recordAccept() {
			e.cfg.Log.Info("the receiver accepts " + e.cfg.Items + " again")
		}
	case Refused, TooLarge, Rejected, Divide, Kept:
		e.load.rejected.Add(1)
	}
	return a
}

// filterBatch drops expired items, moves diverted series to the side queue, and returns the rest of
// b.
func (e *Endpoint) filterBatch(b batch) batch {
	if b = e.dropExpired(b); !b.isEmpty() && e.side.hasDiverted() {
		p := e.cutBatch(b)
		if rest := e.side.divertPieces(p); len(rest) < len(p) {
			b = batch{pieces: rest}
		}
	}
	return b
}

// dropExpired returns b without the items that are older than Settings.MaxAge.
func (e *Endpoint) dropExpired(b batch) batch {
	age := e.settings.Load().MaxAge
	if age <= 0 {
		return b
	}
	cutoff := time.Now().Add(-age).UnixMilli()
	if b.records != nil && !slices.ContainsFunc(b.records, func(r queue.Record) bool { return r.MinTime < cutoff }) {
		return b
	}
	old, young := splitAt(e.cutBatch(b), cutoff-1)
	if len(old) > 0 {
		e.signal.Dropped([]queue.Record{e.signal.Join(old)}, TooOldReason)
	}
	return batch{pieces: young}
}
