package deliver

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/queue"
)

// A batch is what one request carries: whole records, or pieces of some.
type batch struct {
	records []queue.Record // nil: pieces
	pieces  []Piece
	came    int64 // when the first of records came; 0: it may be sent at once
}

// records returns what the log keeps of a list.
func records(list []parcel) []queue.Record {
	recs := make([]queue.Record, len(list))
	for i, p := range list {
		recs[i] = p.Record
	}
	return recs
}

func (b batch) empty() bool { return len(b.records)+len(b.pieces) == 0 }

// whole returns b as records.
func (e *Endpoint) whole(b batch) []queue.Record {
	if b.records != nil || len(b.pieces) == 0 {
		return b.records
	}
	return []queue.Record{e.signal.Join(b.pieces)}
}

// cut returns b in pieces. What cannot be read is given up.
func (e *Endpoint) cut(b batch) []Piece {
	if b.records == nil {
		return b.pieces
	}
	p, err := e.signal.Cut(b.records)
	if err != nil {
		e.cfg.Log.Error("discard records of the log", "err", err)
		e.signal.Dropped(b.records, UnreadableReason)
	}
	return p
}

// deliver sends b until the receiver has taken it, or refused it piece by piece,
// or it is set apart. whole says that it was taken with the first request that was
// answered. The error is not nil only when ctx is done before that, or draining ends:
// then b is sent again by the next process.
//
// resent says that an earlier process may have sent this, in other company.
func (e *Endpoint) deliver(ctx context.Context, b batch, resent bool) (whole bool, err error) {
	v, begin, came := vain{resent: resent}, time.Now(), b.came
	whole = true
	for attempt := 0; ; attempt++ {
		if err := e.turns.await(ctx, came); err != nil {
			return false, err
		}
		if b = e.sift(b); b.empty() {
			e.apart.budget.spare()
			return false, nil
		}
		if e.size.exceeded(e.itemsIn(b)) {
			return false, e.deliverInParts(ctx, e.cut(b), resent)
		}
		a := e.post(ctx, b, Try{attempt, begin})
		if a.Unheard && ctx.Err() != nil {
			return false, ctx.Err()
		}
		if a.Outcome == TooLarge {
			if n := e.itemsIn(b); n > 1 {
				e.size.shrink(n)
				continue
			}
			attempt = max(attempt, e.health.failures())
		}
		switch last := v.add(a); {
		case a.Outcome == TooLarge && (e.size.isAlone() || v.answers >= triesOfOne):
			e.apart.take(e.cut(b), &search{})
			return false, nil
		case a.Outcome == Taken, a.Outcome == Stored:
			return whole, nil
		case a.Outcome == Kept:
			return false, nil
		case a.Outcome == Divide:
			return false, e.deliverEach(ctx, e.cut(b))
		case a.Outcome == Rejected, last:
			e.giveUp(&search{refused: []refusal{{e.cut(b), a}}})
			return false, nil
		case !a.Unheard && !e.cfg.NoSearch && v.searchIsDue():
			whole = false
			if b = e.search(ctx, b, a, &v); b.empty() {
				return false, nil
			}
		}
		if err := e.pause(ctx, a, attempt); err != nil {
			return false, err
		}
	}
}

// triesOfOne is how often a single piece is sent that is too large, before its series
// is set apart, if the same was said of others: some receivers say that of everything for
// a while.
const triesOfOne = 3

// itemsIn returns how many pieces b can be taken apart into, or less.
func (e *Endpoint) itemsIn(b batch) int {
	if b.records == nil {
		return len(b.pieces)
	}
	return int(itemsOf(b.records))
}

// deliverInParts sends p in requests of the size that the receiver takes.
func (e *Endpoint) deliverInParts(ctx context.Context, p []Piece, resent bool) error {
	for len(p) > 0 {
		n := min(len(p), e.limit())
		if _, err := e.deliver(ctx, batch{pieces: p[:n:n]}, resent); err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

// deliverEach sends each piece as a record of its own, which may be cut again.
func (e *Endpoint) deliverEach(ctx context.Context, p []Piece) error {
	for one := range slices.Chunk(p, 1) {
		if _, err := e.deliver(ctx, batch{records: e.whole(batch{pieces: one})}, false); err != nil {
			return err
		}
	}
	return nil
}

// A vain counts the answers of one kind in a row that came to nothing with one
// batch.
type vain struct {
	resent   bool // see deliver
	outcome  Outcome
	answers  int
	searches int // that found nothing that the receiver takes

	ends map[uint64][]int64 // that the last search knew
}

// add counts an answer. It reports whether it was the last attempt.
func (v *vain) add(a Answer) (last bool) {
	if a.Outcome != v.outcome {
		*v = vain{outcome: a.Outcome, resent: v.resent, ends: v.ends}
	}
	if !a.Unheard {
		v.answers++
	}
	return a.Tries > 0 && v.answers > a.Tries
}

// searchIsDue reports whether to look for what it is that the receiver does not
// take: at the first refusal, or after some failures, and then less and less often.
func (v *vain) searchIsDue() bool {
	const some = 5
	return v.outcome == Refused && v.searches == 0 || v.answers >= some<<v.searches
}

// post sends b once and takes note of how that went.
func (e *Endpoint) post(ctx context.Context, b batch, try Try) Answer {
	begin := time.Now()
	recs := e.whole(b)
	a := e.signal.Post(ctx, recs, try)
	e.load.busy.Add(int64(time.Since(begin)))
	switch a.Outcome {
	case Taken, Stored:
		e.size.fits()
		e.load.delivered.Add(itemsOf(recs))
		e.budget.earn()
		e.apart.budget.earn()
		if e.health.take() {
			e.cfg.Log.Info("the receiver takes " + e.cfg.Items + " again")
		}
	case Refused, TooLarge, Rejected, Divide, Kept:
		e.load.refused.Add(1)
	}
	return a
}

// itemsOf returns how much there is in recs.
func itemsOf(recs []queue.Record) (n int64) {
	for _, r := range recs {
		n += int64(r.Items)
	}
	return n
}

// sift returns b without what is not to be sent now: items that have become too
// old, and series that are set apart.
func (e *Endpoint) sift(b batch) batch {
	if age := e.settings.Load().MaxAge; age > 0 {
		b = e.younger(b, time.Now().Add(-age).UnixMilli())
	}
	if !b.empty() && e.apart.any() {
		p := e.cut(b)
		if rest := e.apart.divert(p); len(rest) < len(p) {
			b = batch{pieces: rest}
		}
	}
	return b
}

// younger returns b without what is older than cutoff, in Unix ms.
func (e *Endpoint) younger(b batch, cutoff int64) batch {
	for _, r := range b.records {
		if r.MinTime >= cutoff {
			continue
		}
		old, young := splitAt(e.cut(b), cutoff-1)
		if len(old) > 0 {
			e.signal.Dropped([]queue.Record{e.signal.Join(old)}, TooOldReason)
		}
		return batch{pieces: young}
	}
	return b
}

// errGivenUp says that draining has stopped early.
var errGivenUp = errors.New("the receiver keeps failing while the rest is delivered")

// A receiver that has failed this often in a row and for so long is given up
// while draining: it may be the one that is restarted together with us.
const (
	maxDrainFailures = 3
	drainPatience    = 3 * time.Second
)

// pause waits before the next attempt. It ends early when another lane finds the
// receiver well, and when draining begins, unless the receiver has asked for the
// wait.
func (e *Endpoint) pause(ctx context.Context, a Answer, attempt int) error {
	e.load.retried.Add(1)
	streak, lasting, tell := e.health.fail(a)
	if tell {
		e.tellOfFailure(a)
	}
	ending, well := e.ending, e.health.wellAgain()
	select {
	case <-ending:
		if streak >= maxDrainFailures && lasting >= drainPatience {
			signal(e.quit)
			return errGivenUp
		}
		ending, attempt = nil, min(attempt, streak-1)
	default:
	}
	if !a.Unheard {
		well = nil // the answer may be about this batch
	}
	if a.RetryAfter > 0 {
		ending = nil
	}
	timer := time.NewTimer(backoff(*e.settings.Load(), a, attempt))
	defer timer.Stop()
	defer func(begin time.Time) { e.load.busy.Add(int64(time.Since(begin))) }(time.Now())
	select {
	case <-timer.C:
	case <-well:
	case <-ending:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// tellOfFailure logs that the receiver fails.
func (e *Endpoint) tellOfFailure(a Answer) {
	if a.Outcome == Barred {
		e.cfg.Log.Error("the receiver does not accept requests from here; "+e.cfg.Items+" wait on disk: check url, credentials and tenant", "reason", a.Text)
		return
	}
	e.cfg.Log.Warn("the receiver fails; "+e.cfg.Items+" wait on disk and are sent again", "reason", a.Text)
}

const (
	longestProbe = 30 * time.Second // between two attempts to reach a receiver that nobody answers for
	longestBar   = time.Minute      // between two attempts where the receiver does not let us in
)

// backoff returns how long to wait after a failed attempt: what the receiver
// asked for, else twice as long each time.
func backoff(s Settings, a Answer, attempt int) time.Duration {
	if a.RetryAfter > 0 {
		return a.RetryAfter
	}
	longest := s.MaxBackoff
	switch {
	case a.Outcome == Barred:
		longest = max(longest, longestBar)
	case a.Unheard:
		longest = min(longest, max(s.MinBackoff, longestProbe))
	}
	return min(longest, s.MinBackoff<<min(attempt, 20))
}
