package deliver

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A batchSender delivers batches. It retries each one, and divides it or has it searched, until all
// its pieces are settled. It is safe for concurrent use.
type batchSender struct {
	cfg      *Config
	client   *receiverClient
	codec    *batchCodec
	suspects *suspectSet
	evidence *cache.Cache[string, *evidence] // by tenant
	budget   budget
	mixed    *mixedState
	logger   rejectionLogger
}

// A job is the context in which a batch, or a part of it, is delivered.
type job struct {
	position
	newest   int64     // the write time of the last record
	since    time.Time // of the first attempt
	resent   bool      // the receiver may have stored the batch already, joined with other records
	lost     bool      // a response was lost for the batch, or for the batch that it is a part of
	isRepeat bool      // the receiver may have stored exactly this batch already
	isPart   bool      // other parts of the batch may be delivered already
	attempts int       // failed attempts of the batch that this one is a part of
	depth    int       // number of times that the batch was halved after failures

	standing    standing  // of all series of the batch
	cause       *Answer   // the response that a search examines; nil outside searches
	searchAfter time.Time // until then, failures are only retried

	class    RequestClass // decides whether a request waits after timeouts
	evidence *evidence
	ahead    *lookahead // nil in a window

	// onStuck is called while the batch keeps making the receiver fail. It may be nil.
	onStuck func()

	// trySkip is called after "too old". If it returns true, another dispatcher takes over.
	trySkip func(position) bool
}

// forPart returns the job of a part of the batch.
func (j job) forPart() job {
	j.isPart = true
	j.attempts = 0
	return j
}

// findDataTime returns about when the newest of p was written. The backoff of suspects follows this time,
// or a few seconds of it would cover minutes of a backlog.
func (j job) findDataTime(p []Piece) time.Time {
	now := time.Now().UnixMilli()
	newest := cmp.Or(j.written, now)
	for _, q := range p {
		newest = max(newest, q.Time)
	}
	return time.UnixMilli(min(newest, now))
}

// deliverRecords sends recs until each of their items is accepted, rejected or in another queue. An
// error means that the dispatcher or the drain has ended; recs are then sent again later.
func (s *batchSender) deliverRecords(ctx context.Context, recs []queue.Record, j job) error {
	j.since = time.Now()

	requests := s.planRequests(recs, j)
	if len(requests) == 1 {
		j.standing = requests[0].standing
		return s.deliver(ctx, requests[0].batch, j)
	}

	if err := s.client.gate.beginParts(ctx, j); err != nil {
		return err
	}
	defer s.client.gate.endParts()

	// The requests share no series, so their order does not matter.
	errs := make([]error, len(requests))
	runConcurrently(len(requests), func(i int) {
		part := j.forPart()
		part.standing = requests[i].standing
		errs[i] = s.deliver(ctx, requests[i].batch, part)
	})
	return errors.Join(errs...)
}

// A plannedRequest is a batch whose series have the same standing.
type plannedRequest struct {
	batch    batch
	standing standing
}

// planRequests divides recs into the parts that must not share a request. Usually there is one.
func (s *batchSender) planRequests(recs []queue.Record, j job) (requests []plannedRequest) {
	groups := [][]queue.Record{recs}
	if s.cfg.Separate != nil {
		groups = s.cfg.Separate(recs)
	}

	for _, group := range groups {
		requests = append(requests, s.separateSuspects(batch{records: group}, j)...)
	}
	return requests
}

// separateSuspects returns a request for each standing that the series of b have.
func (s *batchSender) separateSuspects(b batch, j job) (requests []plannedRequest) {
	if s.suspects.isEmpty(time.Now()) {
		return []plannedRequest{{batch: b}}
	}

	all := s.codec.cutBatch(b)
	byStanding, code := s.suspects.classify(all, j.resent, j.findDataTime(all))
	if len(all) > 0 && len(byStanding[trusted]) == len(all) {
		return []plannedRequest{{batch: b}}
	}

	s.codec.dropPieces(byStanding[withheld], code)
	s.codec.dropPieces(byStanding[overtaken], TooOldReason)
	for _, st := range []standing{trusted, due, deferred} {
		if p := byStanding[st]; len(p) > 0 {
			requests = append(requests, plannedRequest{batch{pieces: p}, st})
		}
	}
	return requests
}

// searchPause is the time between searches whose failing pieces no other queue accepts. The batch is
// retried meanwhile, as in an outage.
const searchPause = time.Minute

// deliver is like deliverRecords for one request.
func (s *batchSender) deliver(ctx context.Context, b batch, j job) error {
	for !b.isEmpty() {
		r, err := s.post(ctx, b, j)
		if err != nil {
			return err
		}

		if r.isAccepted() && j.standing != trusted {
			s.suspects.remove(seriesOf(r.pieces))
		}
		if r.isSettled() {
			return nil
		}

		j.lost = j.lost || r.lost
		b, err = s.searchBatch(ctx, r, j)
		if err != nil {
			return err
		}
		j.searchAfter = time.Now().Add(searchPause)
	}
	return nil
}

// deliverInParts sends p in requests of the size that the receiver accepts.
func (s *batchSender) deliverInParts(ctx context.Context, p []Piece, j job) error {
	// Until the last part, an interruption would repeat the earlier ones.
	s.client.load.retrying.Add(1)
	defer s.client.load.retrying.Add(-1)

	for len(p) > 0 {
		n := min(len(p), s.client.maxRequestItems())
		if err := s.deliver(ctx, batch{pieces: p[:n:n]}, j); err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

// deliverEach sends each piece as a record of its own, which may be cut again.
func (s *batchSender) deliverEach(ctx context.Context, p []Piece, j job) error {
	for one := range slices.Chunk(p, 1) {
		b := batch{records: s.codec.joinBatch(batch{pieces: one})}
		if err := s.deliver(ctx, b, j); err != nil {
			return err
		}
	}
	return nil
}

// runConcurrently calls f with each number below n, and waits for all calls.
func runConcurrently(n int, f func(i int)) {
	var wg supervise.Parallel
	for i := range n {
		wg.Go(func() { f(i) })
	}
	wg.Wait()
}
