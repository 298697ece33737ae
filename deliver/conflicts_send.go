package deliver

import (
	"context"
	"slices"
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
func (e *Endpoint) deliverBatch(ctx context.Context, b batch, j job) (whole bool, err error) {
	if e.conflicts.countOngoing() == 0 {
		return e.deliver(ctx, b, j)
	}
	conflicting, others := e.conflicts.partitionOngoing(e.cutBatch(b))
	if len(conflicting) == 0 {
		return e.deliver(ctx, b, j)
	}
	if _, err := e.deliver(ctx, batch{pieces: others}, j.forPart()); err != nil {
		return false, err
	}
	// The conflict may end between two samples of a series, so these are sent one at a time.
	for p := e.cutBatch(e.filterBatch(batch{pieces: conflicting})); len(p) > 0; {
		first, rest := splitOldest(p)
		recovered, err := e.sendConflicting(ctx, first, j.forPart())
		if err != nil {
			return false, err
		}
		p, rest = e.conflicts.partitionOngoing(rest)
		if rest = append(recovered, rest...); len(rest) > 0 {
			if _, err := e.deliver(ctx, batch{pieces: rest}, j.forPart()); err != nil {
				return false, err
			}
		}
	}
	return false, nil
}

// sendConflicting sends p, which has one piece of each series, and drops the groups that are still
// in conflict. It returns the unsettled pieces of the others.
func (e *Endpoint) sendConflicting(ctx context.Context, p []Piece, j job) (recovered []Piece, err error) {
	a, err := e.postUntilAnswered(ctx, p, j)
	if err != nil {
		return nil, err
	}
	if !a.Conflict {
		e.conflicts.endGroups(p)
		if a.Outcome == Taken || a.Outcome == Stored {
			return nil, nil
		}
		return p, nil
	}
	groups, allowed := splitByGroup(p), false
	e.conflicts.sortByProbe(groups)
	var rejected []Piece
	for _, group := range groups {
		probe, rest := partition(group, isCanary)
		if len(probe) == 0 {
			probe, rest = group, nil
		}
		b := a
		// A probe is free after one that has found a recovered group.
		if len(probe) < len(p) && (allowed || e.conflicts.probeLimiter.Allow()) {
			e.conflicts.updateGroup(group[0].Group, func(x *conflict) { x.probed = time.Now() })
			if b, err = e.postUntilAnswered(ctx, probe, j); err != nil {
				return nil, err
			}
		}
		if allowed = !b.Conflict; allowed {
			e.conflicts.endGroups(group)
			if recovered = append(recovered, rest...); b.Outcome != Taken && b.Outcome != Stored {
				recovered = append(recovered, probe...)
			}
			continue
		}
		if rejected = append(rejected, group...); slices.ContainsFunc(group, isCanary) {
			e.conflicts.confirmGroup(findNewest(group))
		} else {
			e.conflicts.updateGroup(group[0].Group, func(x *conflict) { x.until = max(x.until, findNewest(group).Time) })
		}
	}
	if len(rejected) > 0 {
		e.signal.Dropped(e.joinBatch(batch{pieces: rejected}), a.Code)
		if !e.health.hasAcceptedRecently() {
			e.health.recordRejection(a)
		}
	}
	return recovered, nil
}

// postUntilAnswered sends p until the response may be about its content.
func (e *Endpoint) postUntilAnswered(ctx context.Context, p []Piece, j job) (Answer, error) {
	for try := (Try{Since: time.Now()}); ; try.Before++ {
		a, err := e.postGated(ctx, batch{pieces: p}, j, try)
		if err != nil || a.Outcome != Failed && a.Outcome != Barred {
			return a, err
		}
		if err := e.waitBackoff(ctx, a, try.Before); err != nil || (a.Broken || a.Throttled) && try.Before >= 2 {
			return a, err
		}
	}
}
