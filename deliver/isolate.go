package deliver

import (
	"context"
	"slices"
	"time"
)

// One item can make a receiver fail, such as a line with a metadata name that Loki cannot
// normalise. With Config.Isolate such an item leaves its series, and the series continues. The
// evidence is that the item fails alone while a later one of its series is accepted. A series that
// fails as a whole is diverted to the side queue and keeps its order.

// Without later items a failing batch is indistinguishable from an outage, so it is periodically
// extended with more records from its lane.
const (
	lookaheadInterval = 10 * time.Second
	maxLookaheads     = 4 // of a full batch
)

// extendBatch adds the next records of the lane to the batch if they can help to isolate an item
// after the response a, and reports whether it has.
func (d *delivery) extendBatch(a Answer) bool {
	codec := d.sender.codec
	canIsolate := codec.isolate != nil && a.Broken
	if !canIsolate || d.job.readMore == nil || !d.streak.isLookaheadDue() {
		return false
	}

	more := d.job.readMore()
	if len(more) == 0 {
		return false
	}

	pieces := codec.cutBatch(d.batch)
	added := codec.cutBatch(d.sender.filterBatch(batch{records: more}))
	d.batch = batch{pieces: slices.Concat(pieces, added)}

	d.streak.extended = time.Now()
	if d.job.isFull() {
		d.streak.lookaheads++
	}
	return true
}

// isLookaheadDue reports whether a failing batch may be extended now.
func (s *responseStreak) isLookaheadDue() bool {
	return s.responses >= failuresBeforeSearch &&
		time.Since(s.extended) >= lookaheadInterval &&
		s.lookaheads < maxLookaheads
}

// listWitnesses returns the indexes of the second and the last piece of a series in p.
func listWitnesses(p []Piece, series uint64) []int {
	var all []int
	for i, q := range p {
		if q.Series == series {
			all = append(all, i)
		}
	}

	if len(all) < 2 {
		return nil
	}
	return slices.Compact([]int{all[1], all[len(all)-1]})
}

// probeLaterPieces sends later pieces of a series whose oldest piece fails. It removes an accepted
// piece from p and returns true.
func (r *searcher) probeLaterPieces(ctx context.Context, s *search, p *[]Piece, series uint64) bool {
	for _, i := range listWitnesses(*p, series) {
		if !s.allowRequest() {
			return false
		}

		witness := (*p)[i]
		if r.client.postProbe(ctx, witness).isAccepted() {
			s.acceptWitness([]Piece{witness})
			*p = slices.Delete(slices.Clone(*p), i, i+1)
			return true
		}
	}
	return false
}

// acceptWitness records an accepted piece, which proves that its series does not fail as a whole.
func (s *search) acceptWitness(one []Piece) {
	if s.working == nil {
		s.working = map[uint64]bool{}
	}
	s.working[one[0].Series] = true
	s.recordAccepted(one)
}

// settleFailure settles p, which is of one series and makes the receiver fail.
func (s *search) settleFailure(p []Piece, a Answer) {
	series := p[0].Series
	switch {
	case s.isolate == nil || !a.Broken:
		s.recordFailing(p)
	case s.working[series] && len(p) > 1:
		s.tryParts(p)
	case s.working[series] && s.isolate(p[0]):
		s.settledSeries++
		s.badSeries++
	case len(p) == 1:
		s.recordFailing(p)
	default:
		s.findWitness(p)
	}
}

// findWitness sends single pieces of the failing series p. If one is accepted, the rest is
// searched for the items to isolate.
func (s *search) findWitness(p []Piece) {
	for _, i := range append([]int{0}, listWitnesses(p, p[0].Series)...) {
		if !s.allowRequest() {
			break
		}

		one := []Piece{p[i]}
		if s.send(one).isAccepted() {
			s.acceptWitness(one)
			s.tryPieces(slices.Delete(slices.Clone(p), i, i+1))
			return
		}
	}

	s.recordFailing(p)
}
