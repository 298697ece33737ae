package otlp

import (
	"cmp"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/value"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/telemetry"
)

// A group is what may be one data point of a histogram or a summary.
type group struct {
	sum, count Point // without a Series if there is none
	buckets    []Point
	double     []Point // what was there already
}

type groupKey struct {
	target        target
	scope, labels telemetry.Labels
	family        string
	t             int64
}

func (p *Point) groupKey(family string) groupKey {
	return groupKey{p.Series.target, p.Series.scope, p.Series.labels, family, p.T}
}

func (g *group) add(p Point) {
	switch {
	case p.Series.part == bucket:
		g.buckets = append(g.buckets, p)
	case p.Series.part == sum && g.sum.Series == nil:
		g.sum = p
	case p.Series.part == count && g.count.Series == nil:
		g.count = p
	default:
		g.double = append(g.double, p)
	}
}

// each calls f for each point.
func (g *group) each(f func(Point)) {
	for _, p := range g.points() {
		f(p)
	}
}

func (g *group) points() []Point {
	list := slices.Concat([]Point{g.sum, g.count}, g.buckets, g.double)
	return slices.DeleteFunc(list, func(p Point) bool { return p.Series == nil })
}

// origin reports whether the group is complete and says nothing that a data point cannot
// say. It also returns how its bounds are written.
func (g *group) origin() (o origin, complete bool) {
	if g.count.Series == nil || len(g.double) > 0 {
		return "", false
	}
	slices.SortStableFunc(g.buckets, func(a, b Point) int { return cmp.Compare(a.Series.bound, b.Series.bound) })
	o = open
	for _, p := range g.points() {
		if p.Start != g.count.Start || value.IsStaleNaN(p.V) != value.IsStaleNaN(g.count.V) || p.Series.typ != g.count.Series.typ {
			return "", false
		}
		if p.Series.part == bucket && !p.Series.writes(open) {
			o = plain
		}
	}
	if slices.ContainsFunc(g.buckets, func(p Point) bool { return !p.Series.writes(o) }) {
		return "", false
	}
	for i := range g.buckets[min(1, len(g.buckets)):] {
		if g.buckets[i].Series.bound == g.buckets[i+1].Series.bound {
			return "", false
		}
	}
	if g.count.Series.typ == model.MetricTypeSummary {
		return o, g.sum.Series != nil && (g.isStale() || isWhole(g.count.V))
	}
	return o, g.isCumulative()
}

func (g *group) isStale() bool { return value.IsStaleNaN(g.count.V) }

// isCumulative reports whether the buckets are those of a histogram, up to infinity.
func (g *group) isCumulative() bool {
	if len(g.buckets) == 0 || g.buckets[len(g.buckets)-1].Series.text != "+Inf" {
		return false
	}
	if g.isStale() {
		return true
	}
	last := 0.0
	for _, p := range g.buckets {
		if !isWhole(p.V) || p.V < last {
			return false
		}
		last = p.V
	}
	return last == g.count.V
}

// histogram adds a group as a data point.
func (g *gatherer) histogram(from *group, o origin) {
	s := from.count.Series
	m, isNew := g.metric(s, s.family, s.typ, o)
	if isNew {
		m.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	}
	to := m.Histogram().DataPoints().AppendEmpty()
	begin(from.count, to)
	bounds, counts, last := make([]float64, 0, len(from.buckets)), make([]uint64, len(from.buckets)), uint64(0)
	var examples []exemplar.Exemplar
	for i, p := range from.buckets {
		if p.Series.text != "+Inf" {
			bounds = append(bounds, p.Series.bound)
		}
		if !from.isStale() {
			counts[i] = uint64(p.V) - last
			last = uint64(p.V)
		}
		examples = append(examples, p.Exemplars...)
	}
	to.ExplicitBounds().FromRaw(bounds)
	to.BucketCounts().FromRaw(counts)
	exemplars(to.Exemplars(), examples)
	if from.sum.Series != nil {
		to.SetSum(0) // or there would be no such series
	}
	if from.isStale() {
		to.SetFlags(to.Flags().WithNoRecordedValue(true))
		return
	}
	to.SetCount(uint64(from.count.V))
	if from.sum.Series != nil {
		to.SetSum(from.sum.V)
	}
}

// summary adds a group as a data point.
func (g *gatherer) summary(from *group, o origin) {
	s := from.count.Series
	m, isNew := g.metric(s, s.family, s.typ, o)
	if isNew {
		m.SetEmptySummary()
	}
	to := m.Summary().DataPoints().AppendEmpty()
	begin(from.count, to)
	for _, p := range from.buckets {
		q := to.QuantileValues().AppendEmpty()
		q.SetQuantile(p.Series.bound)
		if !from.isStale() {
			q.SetValue(p.V)
		}
	}
	if from.isStale() {
		to.SetFlags(to.Flags().WithNoRecordedValue(true))
		return
	}
	to.SetCount(uint64(from.count.V))
	to.SetSum(from.sum.V)
}
