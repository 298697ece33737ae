package shard

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// The increases of a backlog belong to writes that are over. In the current write they would be a spike
// after a dip. They go to a backfill instead: another series of the group, with the earlier timestamps.
// Backfills are not part of the state, so the next owner of a shard starts its own.

const (
	// minBacklog is the lateness from which increases are worth another series.
	minBacklog = 60_000

	// maxBackfills limits the backfills of a group. Senders with different lags need one each.
	maxBackfills = 4

	// laggingTimeout ends a backfill that has not caught up. Its sender may be slow as well as late.
	laggingTimeout = 4 * Lookback
)

// A lateIncrease is the increase of an input up to a sample that has missed its write.
type lateIncrease struct {
	group   int32
	from, t int64
	v       float64
	native  *histogram.FloatHistogram
}

func (l *lateIncrease) addTo(g *group) {
	if l.native != nil {
		g.addHistogram(l.native)
	} else {
		g.addFloat(l.v)
	}
}

// A backfill is an output for late increases.
type backfill struct {
	group
	run     string
	written int64 // the time of its last point
	pending int64 // the time of its next point; 0: the total is written
	reached int64 // written, as of the previous write
	fedAt   int64 // the last write that had increases for it
}

// findWrite returns the time of the write in which a sample at time t counts if it is not late.
func (w *Writer) findWrite(t int64) int64 { return w.At - (w.Cut-t)/w.Interval*w.Interval }

// applyLate adds w.late to backfills or to the groups, and appends the points of the former.
func (w *Writer) applyLate(points []Point, s *Shard) []Point {
	slices.SortStableFunc(w.late, func(a, b lateIncrease) int {
		return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.t, b.t))
	})

	for rest := w.late; len(rest) > 0; {
		end := slices.IndexFunc(rest, func(l lateIncrease) bool { return l.group != rest[0].group })
		if end < 0 {
			end = len(rest)
		}
		points = w.applyLateToGroup(points, s, rest[:end])
		rest = rest[end:]
	}

	w.late = nil
	return w.endIdleBackfills(points, s)
}

// applyLateToGroup is applyLate for the increases of one group, in order of time.
func (w *Writer) applyLateToGroup(points []Point, s *Shard, list []lateIncrease) []Point {
	g := &s.groups[list[0].group]

	// While a backfill exists, the end of its backlog goes there too, although it is less late.
	isBacklog := list[0].t <= w.previousCut-minBacklog || len(s.backfills[g.id]) > 0

	for i := range list {
		late := &list[i]
		var b *backfill
		if isBacklog && g.descriptor != "" {
			b = w.findBackfill(s, g, late)
		}
		if b == nil {
			// Without a backfill the increase counts now: its time is wrong, but the total is right.
			late.addTo(g)
			continue
		}

		at := w.findWrite(late.t)
		if at > b.pending {
			points = b.appendPending(points)

			// A receiver rejects a point that is not after the last one of its series.
			b.pending = max(at, b.written+1)
		}
		late.addTo(&b.group)
		b.fedAt = w.At
	}

	for _, b := range s.backfills[g.id] {
		points = b.appendPending(points)
		b.reached = b.written
	}
	return points
}

// findBackfill returns the most advanced backfill that has not passed an increase, or else a new one. It
// returns nil if there is no room for that.
func (w *Writer) findBackfill(s *Shard, g *group, late *lateIncrease) (best *backfill) {
	at := w.findWrite(late.t)
	list := s.backfills[g.id]
	for _, b := range list {
		isBetter := best == nil || b.reached > best.reached
		if b.reached <= at+minBacklog && isBetter {
			best = b
		}
	}
	if best != nil || len(list) == maxBackfills || !w.admit(groupBytes) {
		return best
	}

	// A group gets at most one backfill in a write, so the name is unique.
	since := min(max(w.findWrite(late.from), at-Lookback), at-w.Interval)
	best = &backfill{
		id:         g.id,
		descriptor: g.descriptor,
		flags:      needsZero,
		since:      since,
		run:        s.Run + "late" + strconv.FormatInt(w.At, 36),
		written:    since,
		reached:    since,
	}

	best.hasSuffix = g.id.Kind() == wire.Native // other groups may have the same labels

	if s.backfills == nil {
		s.backfills = map[wire.GroupID][]*backfill{}
	}
	s.backfills[g.id] = append(list, best)
	return best
}

func (b *backfill) appendPending(points []Point) []Point {
	if b.pending == 0 {
		return points
	}

	points = b.appendZero(points, b.run)
	p := b.newPoint(b.run, b.pending)
	b.setTotal(&p)

	b.flags = isLive
	b.written = b.pending
	b.pending = 0
	return append(points, p)
}

// endIdleBackfills appends the last points of the backfills that get no more increases.
func (w *Writer) endIdleBackfills(points []Point, s *Shard) []Point {
	for id, list := range s.backfills {
		var kept []*backfill
		for _, b := range list {
			timeout := int64(Lookback)
			if b.written < b.fedAt-Lookback {
				timeout = laggingTimeout
			}

			if w.At-b.fedAt < timeout {
				kept = append(kept, b)
			} else {
				points = b.appendEnd(points, w.Interval)
			}
		}

		s.backfills[id] = kept
		if len(kept) == 0 {
			delete(s.backfills, id)
		}
	}
	return points
}

// appendEnd repeats the total for Lookback, so that rate does not extrapolate the last increases, and
// appends the staleness marker.
func (b *backfill) appendEnd(points []Point, interval int64) []Point {
	const maxRepeats = 20 // a short interval would otherwise add hundreds of points
	step := max(interval, Lookback/maxRepeats)

	for range Lookback / step {
		b.pending = b.written + step
		points = b.appendPending(points)
	}
	return b.appendMarker(points, b.run, b.written+1)
}
