package otelcol

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// exportSamples returns a function that passes metrics through an exporter with the arguments a.
// The function returns the new samples in order of their series.
func exportSamples(t *testing.T, a prometheusArguments, sink *sinktest.Recorder) func(pmetric.Metrics) (string, error) {
	p := &prometheusExporter{settings: a.buildSettings(), logged: map[string]bool{}}
	p.env.ID = "test"
	p.env.Log = slog.New(slog.DiscardHandler)
	p.env.Registry = prometheus.NewRegistry()
	var err error
	if p.receiver, err = receive.New(p.buildConfig(a), sink); err != nil {
		t.Fatal(err)
	}
	return func(d pmetric.Metrics) (string, error) {
		before := len(sink.Points())
		err := p.writeMetrics(t.Context(), d)
		points := slices.Clone(sink.Points()[before:])
		slices.SortStableFunc(points, func(a, b sinktest.Point) int { return strings.Compare(a.Series, b.Series) })
		var lines []string
		for _, q := range points {
			if q.H != nil {
				q.V = float64(q.H.Count)
			}
			lines = append(lines, fmt.Sprintf("%s %v @%d", strings.ReplaceAll(q.Series, "__name__=", ""), q.V, q.T))
		}
		return strings.Join(lines, "; "), err
	}
}

func TestScopeInfoIsWrittenOncePerScope(t *testing.T) {
	f := func(scopeInfo bool, want string) {
		t.Helper()
		d := pmetric.NewMetrics()
		for pid := range 2 {
			r := d.ResourceMetrics().AppendEmpty()
			r.Resource().Attributes().PutStr("service.namespace", "eu")
			r.Resource().Attributes().PutStr("service.name", "shop")
			r.ScopeMetrics().AppendEmpty().Scope().SetName("without points")
			s := r.ScopeMetrics().AppendEmpty()
			s.Scope().SetName("lib")
			s.Scope().SetVersion("1")
			s.Scope().Attributes().PutInt("a.b", 2)
			s.Scope().Attributes().PutStr("名前", "invalid name")
			m := s.Metrics().AppendEmpty()
			m.SetName("g")
			m.SetEmptyGauge().DataPoints().AppendEmpty().SetTimestamp(pcommon.Timestamp(5+pid) * 1e6)
		}
		if got, err := exportSamples(t, prometheusArguments{ScopeInfo: scopeInfo}, sinktest.NewRecorder())(d); err != nil || got != want {
			t.Errorf("got  %s, %v\nwant %s", got, err, want)
		}
	}
	const gauges = `{"g", job="eu/shop"} 0 @5; {"g", job="eu/shop"} 0 @6`
	f(false, gauges)
	f(true, gauges+`; {"otel_scope_info", a_b="2", job="eu/shop", otel_scope_name="lib", otel_scope_version="1"} 1 @6`)
}

// newStartedMetrics returns a counter, a gauge, an exponential histogram and a summary.
func newStartedMetrics(startMs, timeMs pcommon.Timestamp) pmetric.Metrics {
	d := pmetric.NewMetrics()
	list := d.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics()
	add := func(name string) pmetric.Metric {
		m := list.AppendEmpty()
		m.SetName(name)
		return m
	}
	sum, exponential := add("c").SetEmptySum(), add("h").SetEmptyExponentialHistogram()
	sum.SetIsMonotonic(true)
	sum.SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	exponential.SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	c, h := sum.DataPoints().AppendEmpty(), exponential.DataPoints().AppendEmpty()
	g, s := add("g").SetEmptyGauge().DataPoints().AppendEmpty(), add("s").SetEmptySummary().DataPoints().AppendEmpty()
	c.SetIntValue(7)
	g.SetIntValue(7)
	h.SetCount(7)
	h.SetZeroCount(7)
	s.SetCount(7)
	s.SetSum(7)
	s.QuantileValues().AppendEmpty().SetValue(7)
	for _, p := range []interface {
		SetStartTimestamp(pcommon.Timestamp)
		SetTimestamp(pcommon.Timestamp)
	}{c, g, h, s} {
		p.SetStartTimestamp(startMs * 1e6)
		p.SetTimestamp(timeMs * 1e6)
	}
	return d
}

func TestZeroIsWrittenOncePerStartTime(t *testing.T) {
	sink := sinktest.NewRecorder()
	export := exportSamples(t, prometheusArguments{StartZeros: true}, sink)
	f := func(start, at pcommon.Timestamp, wantZeros bool) {
		t.Helper()
		var want []string
		for _, series := range []string{`{"c"}`, `{"g"}`, `{"h"}`, `{"s", quantile="0"}`, `{"s_count"}`, `{"s_sum"}`} {
			if wantZeros && series != `{"g"}` && !strings.Contains(series, "quantile") {
				want = append(want, fmt.Sprintf("%s 0 @%d", series, start))
			}
			want = append(want, fmt.Sprintf("%s 7 @%d", series, at))
		}
		if got, err := export(newStartedMetrics(start, at)); err != nil || got != strings.Join(want, "; ") {
			t.Errorf("got  %s, %v\nwant %s", got, err, strings.Join(want, "; "))
		}
	}
	sink.Fail(errors.New("disk full"))
	if _, err := export(newStartedMetrics(10, 20)); err == nil {
		t.Fatal("the sink's error is not returned")
	}
	sink.Fail(nil)
	f(10, 20, true)
	f(10, 30, false)
	sink.Change()
	f(10, 40, false)
	f(35, 50, false) // the zero would be out of order
	f(55, 60, true)
	f(70, 70, false)
	export = exportSamples(t, prometheusArguments{}, sink)
	f(80, 90, false)
}

func TestNamespacePrefixesAllNames(t *testing.T) {
	d := pmetric.NewMetrics()
	r := d.ResourceMetrics().AppendEmpty()
	r.Resource().Attributes().PutStr("service.name", "a")
	r.Resource().Attributes().PutStr("os", "b")
	m := r.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName("cart.size")
	m.SetUnit("By")
	m.SetEmptyGauge().DataPoints().AppendEmpty().SetTimestamp(5e6)

	a := prometheusArguments{Namespace: "shop", TargetInfo: true, MetricSuffixes: true}
	const want = `{"shop_cart_size_bytes", job="a"} 0 @5; {"shop_target_info", job="a", os="b"} 1 @5`
	if got, err := exportSamples(t, a, sinktest.NewRecorder())(d); err != nil || got != want {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
	}
}
