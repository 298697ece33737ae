package shard

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// resetNativeAfter is the age at which the total of a native group restarts at zero. It only gains
// buckets, and keeps the coarsest schema of its inputs.
const resetNativeAfter = 24 * 60 * 60 * 1000

// A Point is one sample of an output.
type Point struct {
	Group      wire.GroupID
	Descriptor string
	Run        string // as it appears in the labels
	T          int64
	V          float64                   // may be a staleness marker
	H          *histogram.FloatHistogram // replaces V if it is not nil
}

// Counts are the numbers of samples that did not count as usual.
type Counts struct {
	Late          int // they count in a later write than their time says
	NotFinite     int // of counters; they are skipped, like all below
	TooOld        int
	TooNew        int
	Invalid       int
	NoMemory      int
	Undeliverable int // they did not reach the owner of their shard

	Unstable string // the descriptor of a group whose inputs keep resetting, or empty
}

// A Window has the times of one write.
type Window struct {
	At       int64 // the timestamp of the points; it must be after Header.Written
	Cut      int64 // the latest sample that counts
	Interval int64 // between two writes
}

// A Writer performs the writes of any shards, one after the other. It holds their scratch space.
type Writer struct {
	// Admit admits the memory of new inputs. It may be nil.
	Admit func(bytes int) bool

	Window
	counts     *Counts
	isFull     bool
	inputs     []input
	index      inputIndex
	segments   []wire.Segment
	due        []dueSample
	histograms []*histogram.FloatHistogram
	latest     []int64
	tallies    []tally // by group

	previousCut    int64 // samples until then are late
	late           []lateIncrease
	overdue        int // see shouldRetain
	postponedBytes int
}

// A tally summarises the inputs of a group.
type tally struct {
	active, unstable int32
	isNeeded         bool
	value            float64 // of a gauge; the sum for an average
}

// Write applies the samples of q up to the cut, and appends the points of all groups. It adds to
// counts.
func (w *Writer) Write(points []Point, s *Shard, q *Queue, window Window, counts *Counts) []Point {
	w.Window = window
	w.counts = counts
	w.isFull = false
	w.previousCut = max(s.Cut, s.EmptyAt-minBacklog)
	w.overdue = 0
	w.postponedBytes = 0
	w.due = w.due[:0]
	s.unpack(w.inputs)
	w.index.build(s)

	// The reset precedes the samples, or it would discard the increases of this write.
	s.resetOldTotals(w.At)
	w.collectDue(s, q)

	// applySample ignores a sample that is older than its input, so the order matters.
	w.sortDue(len(s.inputs))
	for i := range w.due {
		w.applySample(s, &w.due[i])
	}
	w.histograms = nil

	// The groups of new inputs exist only now, and applyLate needs their descriptors.
	for id, d := range q.Descriptors {
		if i, ok := s.groupIndex[id]; ok {
			s.setDescriptor(&s.groups[i], d.Text)
		}
	}

	points = w.applyLate(points, s)

	hasExpired := w.tallyInputs(s)
	w.assignSuffixes(s)
	for i := range s.groups {
		g, t := &s.groups[i], &w.tallies[i]
		points = w.appendPoints(points, s, g, t)
		if !t.isNeeded {
			t.isNeeded = s.tryKeepTotal(g)
		}
		hasExpired = hasExpired || !t.isNeeded
	}

	if hasExpired {
		s.forget(func(group int) bool { return w.tallies[group].isNeeded })
	}
	q.pruneDescriptors(s, w.At)

	w.inputs = s.inputs
	s.pack()
	s.Written = w.At
	s.Cut = w.Cut
	return points
}

func (s *Shard) resetOldTotals(now int64) {
	for i := range s.groups {
		g := &s.groups[i]
		if g.native != nil && g.flags&isLive != 0 && now-g.since > resetNativeAfter {
			g.native = nil
			g.since = s.Written
			g.flags |= hasReset
		}
	}
}

// tallyInputs computes w.tallies, and reports whether an input has expired.
func (w *Writer) tallyInputs(s *Shard) (hasExpired bool) {
	w.tallies = slices.Grow(w.tallies[:0], len(s.groups))[:len(s.groups)]
	clear(w.tallies)

	for i := range s.inputs {
		in := &s.inputs[i]
		g := &s.groups[in.group]
		isRecent := in.t > w.Cut-Lookback
		if !isRecent && !w.shouldRetain(g, in) {
			in.flags |= isExpired
			hasExpired = true
			continue
		}

		t := &w.tallies[in.group]
		t.isNeeded = true
		if h := s.histogramOf(i); h != nil && g.native == nil {
			g.native = newZeroHistogram(h)
		}
		if isRecent && in.flags&isActive != 0 {
			t.add(g, in)
		}
	}
	return hasExpired
}

// add adds an active input. As in PromQL, min and max ignore NaN unless all values are NaN.
func (t *tally) add(g *group, in *input) {
	t.active++
	switch {
	case g.id.Kind() != wire.Gauge:
		if in.resets >= unstableScore {
			t.unstable++
		}
	case t.active == 1:
		t.value = in.v
	case g.function == aggregation.Min:
		if in.v < t.value || math.IsNaN(t.value) {
			t.value = in.v
		}
	case g.function == aggregation.Max:
		if in.v > t.value || math.IsNaN(t.value) {
			t.value = in.v
		}
	default:
		t.value += in.v
	}
}

// appendPoints appends the points of one group.
func (w *Writer) appendPoints(points []Point, s *Shard, g *group, t *tally) []Point {
	run := s.Run

	// A group outlives its marker by one write, so the zero of a new one comes after the marker.
	t.isNeeded = t.isNeeded || g.flags&isLive != 0
	if g.descriptor == "" {
		return points
	}

	// A wrong rule affects most inputs of a group, unlike a few targets that keep restarting.
	if 2*t.unstable > t.active {
		w.counts.Unstable = g.descriptor
	}

	// A counter whose last input has ended still writes its last increase.
	isGauge := g.id.Kind() == wire.Gauge
	hasValue := t.active > 0 || (!isGauge && g.flags&hasNews != 0)
	lacksLayout := g.id.Kind() == wire.Native && g.native == nil
	if !hasValue || lacksLayout {
		return g.appendMarker(points, run, w.At)
	}

	// The first interval of a gauge has only some inputs, and a partial sum is worse than a gap.
	isNew := g.flags&needsZero != 0 && w.At-g.since < 2*w.Interval
	if isGauge && isNew {
		return points
	}

	p := g.newPoint(run, w.At)
	switch {
	case !isGauge:
		points = g.appendZero(points, run)
		points = g.appendResumed(points, run)
		g.setTotal(&p)
	case g.function == aggregation.Avg:
		p.V = t.value / float64(t.active)
	default:
		p.V = t.value
	}

	g.flags = isLive
	return append(points, p)
}

func (g *group) newPoint(run string, t int64) Point {
	return Point{Group: g.id, Descriptor: g.descriptor, Run: g.formatRun(run), T: t}
}

// appendZero appends the first point of a counter, without which a query would miss its first
// increase.
func (g *group) appendZero(points []Point, run string) []Point {
	if g.flags&needsZero == 0 {
		return points
	}

	zero := g.newPoint(run, g.since)
	if g.native != nil {
		zero.H = newZeroHistogram(g.native)
	}
	return append(points, zero)
}

func (g *group) setTotal(p *Point) {
	p.V = g.total
	if g.native == nil {
		return
	}

	p.H = g.native.Copy()
	if g.flags&hasReset != 0 {
		p.H.CounterResetHint = histogram.CounterReset
	}
}

// appendMarker ends a live group.
func (g *group) appendMarker(points []Point, run string, t int64) []Point {
	if g.flags&isLive == 0 {
		return points
	}
	g.flags &^= isLive

	p := g.newPoint(run, t)
	p.V = math.Float64frombits(value.StaleNaN)
	return append(points, p)
}

// LacksDescriptors reports whether a group cannot be written because its descriptor is unknown.
func (s *Shard) LacksDescriptors() bool {
	return slices.ContainsFunc(s.groups, func(g group) bool { return g.descriptor == "" && g.flags&hasNews != 0 })
}
