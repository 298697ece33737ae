package otlp

import (
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

func TestInvalidItemAffectsOnlyItself(t *testing.T) {
	f := func(spoil func(pmetric.Metrics, pmetric.NumberDataPoint), wantErr bool, want ...string) {
		t.Helper()
		d := pmetric.NewMetrics()
		m := d.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
		m.SetName("queue")
		m.SetEmptySum().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
		for _, shop := range []string{"a", "b", "c"} {
			m.Sum().DataPoints().AppendEmpty().Attributes().PutStr("shop", shop)
		}
		spoil(d, m.Sum().DataPoints().At(1))
		d.MarkReadOnly()
		points, err := convertToSamples(t, d, Settings{ResourceLabels: true})
		var got []string
		for _, p := range points {
			got = append(got, p.Series)
		}
		slices.Sort(got)
		for i, shop := range want {
			want[i] = `{__name__="queue", shop="` + shop + `"}`
		}
		if !slices.Equal(got, want) || (err != nil) != wantErr {
			t.Errorf("got %q, %v; want %q, error: %v", got, err, want, wantErr)
		}
	}
	type point = pmetric.NumberDataPoint
	f(func(pmetric.Metrics, point) {}, false, "a", "b", "c")
	f(func(_ pmetric.Metrics, p point) { p.Attributes().PutStr("店舗", "x") }, true, "a", "c")
	f(func(_ pmetric.Metrics, p point) { p.Attributes().PutStr("", "x") }, true, "a", "c")
	f(func(_ pmetric.Metrics, p point) { p.Attributes().PutStr("shop", "b\xfc") }, false, "a", "b\uFFFD", "c")
	f(func(_ pmetric.Metrics, p point) { p.Exemplars().AppendEmpty() }, true, "a", "b", "c")
	f(func(d pmetric.Metrics, _ point) { d.ResourceMetrics().At(0).Resource().Attributes().PutStr("_", "x") }, true, "a", "b", "c")
}

func TestUnsupportedScaleAffectsOnlyItsPoint(t *testing.T) {
	d := pmetric.NewMetrics()
	m := d.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName("latency")
	m.SetEmptyExponentialHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	m.ExponentialHistogram().DataPoints().AppendEmpty().SetScale(-5)
	m.ExponentialHistogram().DataPoints().AppendEmpty().SetScale(-4)
	if points, err := convertToSamples(t, d, Settings{}); len(points) != 1 || err == nil {
		t.Errorf("got %+v, %v; want one histogram and an error", points, err)
	}
}
