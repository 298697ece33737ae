package otlp

import (
	"maps"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/metrics/receive"
)

func TestUnsortedExemplarsReachTheirBuckets(t *testing.T) {
	metrics := pmetric.NewMetrics()
	m := metrics.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName("latency")
	m.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)

	p := m.Histogram().DataPoints().AppendEmpty()
	p.SetTimestamp(1e9)
	p.SetCount(2)
	p.ExplicitBounds().Append(0.1, 10)
	p.BucketCounts().Append(1, 1, 0)
	p.Exemplars().AppendEmpty().SetIntValue(5)
	p.Exemplars().AppendEmpty().SetDoubleValue(0.05)

	got := map[float64]string{}
	err := convertPoints(t.Context(), metrics, Settings{}, func(p receive.Point) {
		for _, e := range p.Exemplars {
			got[e.Value] = p.Labels.Get("le")
		}
	})
	if want := map[float64]string{0.05: "0.1", 5: "10"}; err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
