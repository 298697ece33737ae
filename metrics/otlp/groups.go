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

// A pointGroup holds the samples that may form one histogram or summary data point.
type pointGroup struct {
	sum, count Point // without a Series if there is none
	buckets    []Point
	duplicates []Point // further sum or count samples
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

func (g *pointGroup) add(p Point) {
	switch {
	case p.Series.role == roleBucket:
		g.buckets = append(g.buckets, p)
	case p.Series.role == roleSum && g.sum.Series == nil:
		g.sum = p
	case p.Series.role == roleCount && g.count.Series == nil:
		g.count = p
	default:
		g.duplicates = append(g.duplicates, p)
	}
}

func (g *pointGroup) forEachPoint(f func(Point)) {
	for _, p := range g.listPoints() {
		f(p)
	}
}

func (g *pointGroup) listPoints() []Point {
	list := slices.Concat([]Point{g.sum, g.count}, g.buckets, g.duplicates)
	return slices.DeleteFunc(list, func(p Point) bool { return p.Series == nil })
}

// checkComplete reports whether the group is complete and can be represented exactly by one data
// point. It also returns the origin that matches the format of its bounds.
func (g *pointGroup) checkComplete() (o origin, complete bool) {
	if g.count.Series == nil || len(g.duplicates) > 0 {
		return "", false
	}

	slices.SortStableFunc(g.buckets, func(a, b Point) int { return cmp.Compare(a.Series.bound, b.Series.bound) })
	o = originOpenMetrics
	for _, p := range g.listPoints() {
		hasSameStaleness := value.IsStaleNaN(p.V) == g.isStale()
		if p.Start != g.count.Start || !hasSameStaleness || p.Series.typ != g.count.Series.typ {
			return "", false
		}
		if p.Series.role == roleBucket && !p.Series.hasBoundFormat(originOpenMetrics) {
			o = originPlain
		}
	}

	if slices.ContainsFunc(g.buckets, func(p Point) bool { return !p.Series.hasBoundFormat(o) }) {
		return "", false
	}
	for i := range g.buckets[min(1, len(g.buckets)):] {
		if g.buckets[i].Series.bound == g.buckets[i+1].Series.bound {
			return "", false
		}
	}

	if g.count.Series.typ == model.MetricTypeSummary {
		hasValidCount := g.isStale() || isValidCount(g.count.V)
		return o, g.sum.Series != nil && hasValidCount
	}
	return o, g.isCumulative()
}

func (g *pointGroup) isStale() bool { return value.IsStaleNaN(g.count.V) }

// isCumulative reports whether the buckets are valid cumulative counts that end with +Inf.
func (g *pointGroup) isCumulative() bool {
	if len(g.buckets) == 0 || g.buckets[len(g.buckets)-1].Series.boundText != "+Inf" {
		return false
	}
	if g.isStale() {
		return true
	}

	last := 0.0
	for _, p := range g.buckets {
		if !isValidCount(p.V) || p.V < last {
			return false
		}
		last = p.V
	}
	return last == g.count.V
}

// addHistogram adds a group as a data point.
func (b *metricsBuilder) addHistogram(from *pointGroup, o origin) {
	s := from.count.Series
	m, isNew := b.getOrCreateMetric(s, s.family, s.typ, o)
	if isNew {
		m.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	}

	to := m.Histogram().DataPoints().AppendEmpty()
	initDataPoint(from.count, to)

	bounds := make([]float64, 0, len(from.buckets))
	counts := make([]uint64, len(from.buckets))
	last := uint64(0)
	var exemplars []exemplar.Exemplar
	for i, p := range from.buckets {
		if p.Series.boundText != "+Inf" {
			bounds = append(bounds, p.Series.bound)
		}
		if !from.isStale() {
			counts[i] = uint64(p.V) - last
			last = uint64(p.V)
		}
		exemplars = append(exemplars, p.Exemplars...)
	}

	to.ExplicitBounds().FromRaw(bounds)
	to.BucketCounts().FromRaw(counts)
	appendExemplars(to.Exemplars(), exemplars)

	if from.sum.Series != nil {
		to.SetSum(0) // without a sum, Convert would omit the _sum series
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

// addSummary adds a group as a data point.
func (b *metricsBuilder) addSummary(from *pointGroup, o origin) {
	s := from.count.Series
	m, isNew := b.getOrCreateMetric(s, s.family, s.typ, o)
	if isNew {
		m.SetEmptySummary()
	}

	to := m.Summary().DataPoints().AppendEmpty()
	initDataPoint(from.count, to)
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
