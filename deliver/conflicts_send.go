package deliver

import (
	"context"
	"time"
)

// The series of a group in conflict are never queued: the receiver would reject their old samples
// later too, and the new ones would wait behind them. Their samples are sent at once, in a request
// after the other series, and dropped if that request is rejected. So the first samples after the
// end of a conflict arrive with one request, however many series there are.
//
// A rejection does not show whether some groups of the request have recovered, so groups are also
// probed one by one.

// deliverBatch is like deliver, but sends the groups in conflict after the others.
func (s *batchSender) deliverBatch(ctx context.Context, b batch, j job) (whole bool, err error) {
	if s.conflicts.countOngoing() == 0 {
		return s.deliver(ctx, b, j)
	}
	conflicting, others := s.conflicts.partitionOngoing(s.codec.cutBatch(b))
	if len(conflicting) == 0 {
		return s.deliver(ctx, b, j)
	}

	if _, err := s.deliver(ctx, batch{pieces: others}, j.forPart()); err != nil {
		return false, err
	}

	// The conflict may end between two samples of a series, so these are sent one at a time.
	p := s.codec.cutBatch(s.filterBatch(batch{pieces: conflicting}))
	for len(p) > 0 {
		first, rest := splitOldest(p)
		recovered, err := s.sendConflicting(ctx, first, j.forPart())
		if err != nil {
			return false, err
		}

		p, rest = s.conflicts.partitionOngoing(rest)
		recovered = append(recovered, rest...)
		if len(recovered) == 0 {
			continue
		}
		if _, err := s.deliver(ctx, batch{pieces: recovered}, j.forPart()); err != nil {
			return false, err
		}
	}
	return false, nil
}

// sendConflicting sends p, which has one piece of each series, and drops the groups that are still
// in conflict. It returns the unsettled pieces of the others.
func (s *batchSender) sendConflicting(ctx context.Context, p []Piece, j job) (recovered []Piece, err error) {
	a, err := s.client.postUntilAnswered(ctx, p, j)
	if err != nil {
		return nil, err
	}
	if !a.Conflict {
		s.conflicts.endGroups(p)
		if a.isAccepted() {
			return nil, nil
		}
		return p, nil
	}

	recovered, rejected, err := s.probeGroups(ctx, p, j, a)
	if err != nil {
		return nil, err
	}

	if len(rejected) > 0 {
		s.codec.dropPieces(rejected, a.Code)
		if !s.client.health.hasAcceptedRecently() {
			s.client.health.recordRejection(a)
		}
	}
	return recovered, nil
}

// probeGroups probes the groups of p, which was rejected with the conflict a, within the rate limit.
// It returns the unsettled pieces of the groups that have recovered, and the pieces of the others.
func (s *batchSender) probeGroups(ctx context.Context, p []Piece, j job, a Answer) (recovered, rejected []Piece, err error) {
	groups := splitByGroup(p)
	s.conflicts.sortByProbe(groups)

	isFree := false // a probe is free after one that has found a recovered group
	for _, group := range groups {
		probe, rest := partition(group, isCanary)
		if len(probe) == 0 {
			probe = group
			rest = nil
		}

		response := a
		isWholeRequest := len(probe) == len(p)
		if !isWholeRequest && (isFree || s.conflicts.probeLimiter.Allow()) {
			s.conflicts.updateGroup(group[0].Group, func(x *conflict) { x.probed = time.Now() })
			response, err = s.client.postUntilAnswered(ctx, probe, j)
			if err != nil {
				return nil, nil, err
			}
		}
		isFree = !response.Conflict

		if response.Conflict {
			rejected = append(rejected, group...)
			s.conflicts.extendGroup(group)
			continue
		}

		s.conflicts.endGroups(group)
		recovered = append(recovered, rest...)
		if !response.isAccepted() {
			recovered = append(recovered, probe...)
		}
	}
	return recovered, rejected, nil
}
