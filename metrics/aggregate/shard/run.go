package shard

import (
	"cmp"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// Restart starts a new run at zero, from the baselines of the last write. It returns the staleness
// markers of the old run, with the given time.
func (s *Shard) Restart(run string, at int64) []Point {
	markers := s.endRun(at)
	s.Run = run
	s.Handovers = 0

	for i := range s.groups {
		g := &s.groups[i]

		// Gauges have no run in their labels, so they continue. A group without a point keeps its total,
		// which no run has written.
		if g.id.Kind() == wire.Gauge || g.flags&needsZero != 0 {
			continue
		}
		g.flags = needsZero
		g.since = s.Written
		g.total = 0
		g.native = nil
		g.resumed = nil
		g.hasSuffix = false
	}
	return markers
}

// endRun returns the markers of the groups that have the run in their labels.
func (s *Shard) endRun(at int64) (markers []Point) {
	for i := range s.groups {
		if g := &s.groups[i]; g.id.Kind() != wire.Gauge {
			markers = g.appendMarker(markers, s.Run, at)
		}
	}
	return markers
}

// End returns the staleness markers of all groups, with the given time.
func (s *Shard) End(at int64) (markers []Point) {
	for i := range s.groups {
		markers = s.groups[i].appendMarker(markers, s.Run, at)
	}
	return markers
}

// Merge takes the newer baselines of another state, so that s does not count the same increases
// again. s keeps its run and totals. If other has another run, Merge returns the staleness markers
// of that, which are not earlier than now. other must not be used afterwards.
func (s *Shard) Merge(other *Shard, now int64) []Point {
	s.unpack(nil)
	defer s.pack()
	other.unpack(nil)

	var inputs inputIndex
	inputs.build(s)
	for i := range other.inputs {
		s.mergeInput(&inputs, other, i)
	}

	for _, theirs := range other.groups {
		i, ok := s.groupIndex[theirs.id]
		if !ok {
			continue
		}

		g := &s.groups[i]
		if g.descriptor == "" {
			s.setDescriptor(g, theirs.descriptor)
		}
		if g.id.Kind() == wire.Gauge && theirs.flags&isLive != 0 { // both runs write the same series
			g.flags = isLive
		}
	}

	if other.Run == s.Run {
		return nil
	}
	return other.endRun(max(now, other.Written+1))
}

func (s *Shard) mergeInput(inputs *inputIndex, other *Shard, index int) {
	theirs := other.inputs[index]
	series := other.seriesOf(&theirs)
	i, ok := inputs.find(s, series)
	if !ok {
		since := cmp.Or(s.Written, other.Written)
		i, _ = inputs.add(s, series, since, func(int) bool { return true }) // the memory of other becomes free
	}

	ours := &s.inputs[i]
	if theirs.t <= ours.t {
		return
	}
	if ours.flags&(hasBaseline|isFirst) == hasBaseline { // this run has counted the first value
		theirs.flags &^= isFirst
	}

	theirs.group = ours.group
	*ours = theirs
	s.setHistogram(i, other.histogramOf(index))
}
