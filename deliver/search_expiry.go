package deliver

import (
	"cmp"
	"slices"
	"time"
)

// trimExpired gives up the pieces of r that have expired in the queue, without dividing it. It serves the
// requests that skipExpired does not: those of small tenants, and those at the very limit. It returns
// the part that is still rejected. written is the write time of the request.
func (s *search) trimExpired(r rejection, written int64) rejection {
	for round := 0; !r.isEmpty() && r.response.Blame == TooOld; round++ {
		witnesses := s.findOldestWitnesses(r.pieces, written)
		if len(witnesses) == 0 {
			return r
		}

		rejected := s.sendParts(r, slices.Collect(slices.Chunk(witnesses, 1)))
		rejected = slices.DeleteFunc(rejected, func(w rejection) bool { return w.response.Blame != TooOld || w.response.Conflict })
		if len(rejected) < len(witnesses) {
			return r
		}

		// The limit moves on during the two requests of a round, so a step must be longer than these. It
		// doubles, up to half the step of skipExpired, since it costs the samples of all series.
		oldest := time.UnixMilli(witnesses[0].Time)
		firstStep := marginRequests * (joinRejections(rejected).elapsed - r.elapsed)
		step := max(firstStep, min(firstStep<<min(round, maxDoublings), time.Since(oldest)/(2*stepsPerAge)))

		expired := r
		expired.pieces, r.pieces = splitAt(r.pieces, oldest.Add(step).UnixMilli())
		s.giveUp(expired)

		r = s.sendPart(r, r.pieces)
		r.elapsed = 0 // the time of the search proper
	}
	return r
}

// findOldestWitnesses returns some of the oldest pieces of p, except for those with timestamps of their own.
func (s *search) findOldestWitnesses(p []Piece, written int64) []Piece {
	scraped, _ := partition(p, func(q Piece) bool { return wasCurrent(q, written) })
	if len(scraped) == 0 {
		return nil
	}

	first := slices.MinFunc(scraped, func(a, b Piece) int { return cmp.Compare(a.Time, b.Time) })
	oldest, _ := splitAt(scraped, first.Time)
	return sampleSeries(oldest, fewWitnesses, s.salt)
}

// wasCurrent is like isTimely for a request whose first record has the given write time.
func wasCurrent(q Piece, written int64) bool {
	return q.Time > written-maxScrapeDelay.Milliseconds() && q.Time <= time.Now().UnixMilli()
}
