package deliver

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// This file connects a search to the receiver, and applies its result.

// searchBatch settles the batch of r, which is the cause of its response. It returns the failing pieces
// that no other queue has accepted.
func (s *batchSender) searchBatch(ctx context.Context, r result, j job) (rest batch, err error) {
	root := rejection{pieces: s.codec.cutBatch(r.batch), response: r.Answer, lost: r.lost}
	if j.standing == deferred && r.Outcome == Refused {
		s.codec.dropPieces(root.pieces, r.Code)
		s.recordRejectedItems(r.Answer)
		return batch{}, nil
	}

	if err := s.client.gate.beginParts(ctx, j); err != nil {
		return batch{}, err
	}
	defer s.client.gate.endParts()

	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)

	search := s.newSearch(root.pieces, r, j)
	search.send = func(p []Piece, cause Answer) result {
		sent, err := s.postPart(ctx, p, j, cause)
		if err != nil {
			abort(err)
			return result{Outcome: Kept}
		}
		return sent
	}

	search.run(root, j)

	// A search that delivers data may continue with the next scrape, as long as the queue keeps up.
	if search.isProductive() && !search.isLate {
		s.budget.refund(search.requests)
	}
	if ctx.Err() != nil {
		return batch{}, context.Cause(ctx)
	}
	return batch{pieces: s.applySearch(ctx, search, j)}, nil
}

// newSearch returns a search for the pieces p of r, without its send function.
func (s *batchSender) newSearch(p []Piece, r result, j job) *search {
	latency := s.client.latency()
	spend := func(n int, p priority) int {
		// The latest response counts, because the receiver may have been slow for only a moment.
		capacity := findCapacity(s.client.settings.Load().MaxSenders, time.Duration(s.client.load.partLatency.Load()))
		if r.isFailure() {
			capacity /= 2 // a failing part may be sent twice, and is not lost if the search gives it up
		}
		return s.budget.spend(n, p, capacity, time.Now())
	}

	mayHaveValid := r.Outcome == Refused && (j.standing == trusted || j.resent || r.lost)
	keepsUp := time.Since(time.UnixMilli(j.written)) < backlogSearchTime
	search := &search{
		spend:      spend,
		mixed:      s.mixed,
		latency:    latency,
		salt:       uint64(time.Now().UnixMilli()),
		resent:     j.resent,
		ofSuspects: j.standing != trusted,
		isThorough: s.cfg.Thorough && mayHaveValid && keepsUp,
		isLate:     j.isLate(latency),
		mayReorder: s.cfg.Isolate != nil,
		alone:      map[uint64]Blame{},
		working:    map[uint64]bool{},
	}
	maps.Copy(search.working, r.working)

	if s.cfg.FindNew != nil {
		search.isNew = s.cfg.FindNew(p)
	}
	if r.Blame == TooOld {
		_, others := partition(p, func(q Piece) bool { return wasCurrent(q, j.written) })
		search.hasOwnTime = seriesOf(others)
	}
	return search
}

// run searches a whole request.
func (s *search) run(root rejection, j job) {
	isExactRepeat := j.isRepeat || (root.lost && !j.resent)
	if isExactRepeat && root.response.Blame == OutOfOrder && !s.needsProof(root) {
		rest, ok := s.trySettleRepeat(root, j.isRepeat)
		if ok {
			return
		}
		root.pieces = rest
	}

	if s.isLate && j.standing == trusted && !root.response.Conflict {
		root = s.trimExpired(root, j.written)
	}

	// The response may have been about a probe that is no longer a part of the request.
	if len(s.working) > 0 {
		root = s.sendPart(root, root.pieces)
	}

	switch {
	case j.standing == trusted:
		root.priority = s.findFirstPriority(root.pieces)
		s.settle(root)
	case !isOneGroup(root.pieces):
		s.settleAll(s.sendParts(root, s.divide(root.pieces))) // a target recovers without a budget
	default:
		s.settle(root)
	}
}

// postPart sends a part of a search that examines the response cause.
func (s *batchSender) postPart(ctx context.Context, p []Piece, j job, cause Answer) (result, error) {
	j = j.forPart()
	j.cause = &cause
	j.isRepeat = false
	j.lost = j.lost || cause.Repeated

	// A second attempt keeps the search from spreading at a receiver that fails at random. It is made
	// only if the search has the time.
	r, err := s.post(ctx, batch{pieces: p}, j)
	hasTime := 2*searchRounds*r.elapsed < searchTime
	if err != nil || !r.isFailure() || !hasTime {
		return r, err
	}

	j.lost = true
	r, err = s.post(ctx, r.batch, j)
	r.elapsed *= 2
	r.lost = true
	return r, err
}

// applySearch drops the rejected pieces of a search, and moves the failing ones to other queues. It
// returns the pieces that could not move.
func (s *batchSender) applySearch(ctx context.Context, search *search, j job) []Piece {
	s.suspects.remove(search.working)

	s.divertUnexamined(ctx, search, j)

	var failing rejection
	invalid := map[string]rejection{} // by reason
	for _, r := range search.rejected {
		if r.response.isFailure() {
			failing.pieces = append(failing.pieces, r.pieces...)
			failing.response = r.response
			continue
		}

		s.codec.dropPieces(r.pieces, r.response.Code)

		// A series whose later pieces were accepted is no suspect.
		isRepeat := func(q Piece) bool { return r.response.Code == DoubledReason && search.working[q.Series] }
		if _, lost := partition(r.pieces, isRepeat); len(lost) > 0 {
			reason := condition.FindReason(r.response.Text)
			invalid[reason] = rejection{pieces: append(invalid[reason].pieces, lost...), response: r.response}
		}
	}

	for _, reason := range slices.Sorted(maps.Keys(invalid)) {
		s.recordInvalid(invalid[reason], search, j)
	}

	// The parts have finished in any order, and the pieces of a series must stay in theirs.
	slices.SortFunc(failing.pieces, func(a, b Piece) int { return a.index - b.index })
	return s.moveFailing(ctx, failing, search.working, j)
}

// divertUnexamined moves the parts for which a search had no time to another queue, where it continues
// without delaying this one. That is worthwhile only if they are likely to have valid series.
func (s *batchSender) divertUnexamined(ctx context.Context, search *search, j job) {
	r := joinRejections(search.unexamined)
	slices.SortFunc(r.pieces, func(a, b Piece) int { return a.index - b.index })

	j.lost = j.lost || slices.ContainsFunc(search.unexamined, func(r rejection) bool { return r.lost })

	// A search may find the budget spent, and so learn nothing itself.
	if search.isProductive() || s.mixed.isRecent() {
		r.pieces = s.divert(ctx, r.pieces, j, r.response)
	}
	search.giveUp(r)
}

// recordInvalid records dropped pieces in the suspects, the health and the log.
func (s *batchSender) recordInvalid(r rejection, search *search, j job) {
	a := r.response
	lasting, passing := partition(r.pieces, func(q Piece) bool {
		hasExpiredInQueue := a.Blame == TooOld && search.isLate && wasCurrent(q, j.written)
		isAboutItem := search.mayReorder && a.Blame != OfSeries // the lines of a stream have little in common
		return !search.working[q.Series] && !hasExpiredInQueue && !isAboutItem
	})

	added := s.suspects.add(lasting, a.Code, search.judgeSeries, j.findDataTime(lasting))
	passing, _ = splitOldest(passing)
	s.logger.logSeries(append(added, passing...), s.codec.signal.Name, a.Text)

	a.Failure.Example = status.HidePasswords(fmt.Sprintf("%.*s", MaxText, s.codec.signal.Name(r.pieces[0])))
	s.recordRejectedItems(a)
}

// recordRejectedItems updates the health after the rejection a. Doubled scrapes count as delivered.
func (s *batchSender) recordRejectedItems(a Answer) {
	if a.Code == DoubledReason {
		s.client.health.recordAccept(Answer{Outcome: Taken})
	} else {
		s.client.health.recordRejectedItems(a)
	}
}

// moveFailing moves pieces that make the receiver fail to other queues, and returns those that stay.
// The pieces of working series are at fault themselves; the other series fail as a whole.
func (s *batchSender) moveFailing(ctx context.Context, r rejection, working map[uint64]bool, j job) []Piece {
	var ofSeries []Piece
	for _, q := range r.pieces {
		if !working[q.Series] || !s.codec.isolatePiece(q) {
			ofSeries = append(ofSeries, q)
		}
	}
	return s.divert(ctx, ofSeries, j, r.response)
}

// divert calls Router.Divert if there is a Router.
func (s *batchSender) divert(ctx context.Context, p []Piece, j job, a Answer) (rest []Piece) {
	if s.cfg.Router == nil || len(p) == 0 {
		return p
	}
	return s.cfg.Router.Divert(ctx, p, j.newTry(0), a)
}

// dropRequest drops a batch that the receiver rejects regardless of its content.
func (s *batchSender) dropRequest(b batch, a Answer) {
	s.codec.signal.Dropped(s.codec.joinBatch(b), a.Code)
	s.client.health.recordRejection(a)
	s.logger.logRequest(a.Text)
}
