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
	attempts int  // failed attempts of the batch that this one is a part of
	depth    int  // number of times that the batch was halved after failures

	// readMore takes the next records of the lane into the batch. Both functions are nil for parts.
	readMore func() []queue.Record
	isFull   func() bool // reports whether the batch has the records of a full request
}

// forPart returns the job of a part of the batch.
func (j job) forPart() job { return job{position: j.position, resent: j.resent, depth: j.depth} }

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
	v, start := responseStreak{resent: j.resent}, time.Now()
	whole = true
	for attempt := j.attempts; ; attempt++ {
		if b = e.filterBatch(b); b.isEmpty() {
			e.side.budget.creditSkipped()
			return false, nil
		}
		if e.size.isExceeded(b.countItems()) {
			return false, e.deliverInParts(ctx, e.cutBatch(b), j)
		}
		a, err := e.postGated(ctx, b, j, Try{attempt, start})
		if err != nil {
			return false, err
		}
		if a.Outcome == TooLarge {
			if n := b.countItems(); n > 1 {
				e.size.shrink(n, growAfter)
				continue
			}
			attempt = max(attempt, e.health.countFailures())
		}
		switch last := v.add(a); {
		case a.Outcome == TooLarge && (e.size.recordOversizeItem() || v.responses >= maxOversizeAttempts):
			e.side.addSeries(e.cutBatch(b), &search{})
			return false, nil
		case a.Outcome == Taken, a.Outcome == Stored:
			return whole, nil
		case a.Outcome == Kept:
			return false, nil
		case a.Outcome == Divide:
			return false, e.deliverEach(ctx, e.cutBatch(b), j)
		case a.Outcome == Rejected, last:
			e.dropRejected(&search{rejected: []rejection{{e.cutBatch(b), a}}})
			return false, nil
		case mayBeTooLarge(a, attempt-j.attempts):
			if done, err := e.deliverHalves(ctx, b, j, a, attempt); done {
				return false, err
			}
		case !a.Unheard && !a.Throttled && !e.cfg.NoSearch && (e.extendBatch(&b, j, a, &v) || v.searchIsDue()):
			whole = false
			if b, err = e.searchGated(ctx, b, j, a, &v); b.isEmpty() || err != nil {
				return false, err
			}
		}
		if err := e.waitBackoff(ctx, a, attempt); err != nil {
			return false, err
		}
	}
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
	e.load.busy.Add(int64(time.Since(start)))
	switch a.Outcome {
	case Taken, Stored:
		e.size.recordAccept()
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
