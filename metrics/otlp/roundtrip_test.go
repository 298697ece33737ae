package otlp

import (
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A pageGenerator generates the random samples of one scrape.
type pageGenerator struct {
	*rand.Rand
	target []string // labels job and instance
	t      int64
	points []Point
}

func (p *pageGenerator) pick(list ...string) string { return list[p.IntN(len(list))] }

// add adds a sample or a staleness marker for a series of the family md.
func (p *pageGenerator) add(md telemetry.Metadata, name string, v float64, stale bool, more ...string) {
	if stale {
		v = math.Float64frombits(value.StaleNaN)
	}
	lset := labels.FromStrings(slices.Concat([]string{"__name__", name}, p.target, more)...)
	p.points = append(p.points, Point{Series: Describe(lset, &md), T: p.t, V: v})
}

// addFamily adds a random family. One in ten is stale.
func (p *pageGenerator) addFamily(i int) {
	base := fmt.Sprintf("%s_%d%s", p.pick("a", "b__c", "d:e", "_f"), i, p.pick("", "_seconds", "_bytes"))
	md := telemetry.Metadata{Family: base, Unit: p.pick("", "seconds", "ratio", "widgets"), Help: p.pick("", "Helps.")}
	more := []string{p.pick("x", "_y", "z__"), p.pick("1", "two")}
	if p.IntN(4) == 0 {
		more = append(more, "otel_scope_name", "s", "otel_scope_version", p.pick("", "v1"), "otel_scope_more", "m")
	}
	stale := p.IntN(10) == 0
	md.Type = model.MetricType(p.pick("counter", "gauge", "unknown", "info", "stateset", "gaugehistogram", "histogram", "summary"))
	switch md.Type {
	case model.MetricTypeHistogram:
		p.addHistogram(md, stale, more)
	case model.MetricTypeSummary:
		for _, q := range []string{"0.5", p.pick("1", "1.0")} {
			p.add(md, base, p.Float64(), stale, append(slices.Clone(more), "quantile", q)...)
		}
		p.add(md, base+"_sum", p.Float64(), stale, more...)
		p.add(md, base+"_count", float64(p.IntN(100)), stale, more...)
	case model.MetricTypeCounter:
		p.add(md, base+p.pick("", "_total"), p.Float64()*1e6, stale, more...)
	default:
		p.add(md, base, p.NormFloat64(), stale, more...)
	}
}

// addHistogram adds a histogram, which sometimes lacks a series or has fractional counts.
func (p *pageGenerator) addHistogram(md telemetry.Metadata, stale bool, more []string) {
	write := labels.FormatOpenMetricsFloat
	if p.IntN(2) == 0 {
		write = func(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }
	}
	n := 0.0
	odd := p.IntN(8) == 0
	lost := p.IntN(20)
	for i, bound := range []float64{0, 0.25, 1, 1e6, math.Inf(1)} {
		n += float64(p.IntN(5))
		if odd {
			n += 0.5
		}
		if i != lost {
			p.add(md, md.Family+"_bucket", n, stale, append(slices.Clone(more), "le", write(bound))...)
		}
	}
	if lost != 10 {
		p.add(md, md.Family+"_count", n, stale, more...)
	}
	if lost != 11 {
		p.add(md, md.Family+"_sum", n*p.Float64(), stale, more...)
	}
}

// formatSample returns a canonical text for comparing samples.
func formatSample(lset fmt.Stringer, t int64, v float64) string {
	return fmt.Sprintf("%s %d %x", lset, t, math.Float64bits(v))
}

// exportSamples returns the samples that otelcol.exporter.prometheus produces from m.
func exportSamples(t *testing.T, m pmetric.Metrics) []sinktest.Point {
	t.Helper()
	request, err := Convert(t.Context(), m, Settings{TargetInfo: true, Suffixes: true})
	if err != nil {
		t.Fatal(err)
	}
	got := sinktest.NewRecorder()
	r, err := receive.New(receive.Config{Name: "test", Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry()}, got)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Take(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	return got.Points()
}

// Samples that pass otelcol.receiver.prometheus and otelcol.exporter.prometheus are the
// same samples of the same series, except that target_info gets the address of the target.
func TestSamplesRoundTrip(t *testing.T) {
	for range 300 {
		seed := rand.Uint64()
		p := pageGenerator{Rand: rand.New(rand.NewPCG(seed, 0)), t: 1_700_000_000_123}
		var want, got []string
		for target := range 2 {
			p.target = []string{"job", p.pick("shop", "eu/shop"), "instance", fmt.Sprint(target)}
			families := p.IntN(12)
			before := len(p.points)
			for i := range families {
				p.addFamily(i)
			}
			info := labels.NewBuilder(labels.FromStrings(slices.Concat(p.target, []string{
				"__name__", "target_info", "server_address", p.target[3], "net_host_name", p.target[3], "url_scheme", "http", "http_scheme", "http",
			})...))
			hasInfo := p.IntN(2) == 0
			if hasInfo && families == 0 { // the series remains a metric of its own
				p.add(telemetry.Metadata{Family: "target_info", Type: "info"}, "target_info", 1, false, "host_name", "h")
			}
			for _, q := range p.points[before:] {
				want = append(want, formatSample(q.Series.originalLabels(), q.T, q.V))
			}
			if hasInfo && families > 0 {
				p.add(telemetry.Metadata{Family: "target_info", Type: "info"}, "target_info", 1, false, "host_name", "h")
				info.Set("host_name", "h")
			}
			if len(p.points) > before {
				want = append(want, formatSample(info.Labels(), p.t, 1))
			}
		}
		all, _ := Metrics(p.points)
		for _, q := range exportSamples(t, all) {
			got = append(got, fmt.Sprintf("%s %d %x", q.Series, q.T, math.Float64bits(q.V)))
		}
		slices.Sort(want)
		slices.Sort(got)
		if !slices.Equal(want, got) {
			t.Fatalf("seed %d:\ngot  %q\nwant %q", seed, got, want)
		}
	}
}

// OTLP receivers get metrics in the form that an instrumented application would send.
func TestHistogramSeriesBecomeOneDataPoint(t *testing.T) {
	md := telemetry.Metadata{Family: "took_seconds", Type: "histogram", Unit: "seconds"}
	p := pageGenerator{t: 5000, target: []string{"job", "shop", "instance", "a:1"}}
	p.add(telemetry.Metadata{Family: "target_info", Type: "gauge"}, "target_info", 1, false, "host_name", "h")
	for _, b := range []struct {
		le string
		n  float64
	}{{"0.5", 2}, {"1.0", 2}, {"+Inf", 5}} {
		p.add(md, "took_seconds_bucket", b.n, false, "le", b.le, "path", "/")
	}
	p.points[1].Exemplars = []exemplar.Exemplar{{Labels: labels.FromStrings("trace_id", "0102030405060708090a0b0c0d0e0f10", "a", "b"), Value: 0.1}}
	p.add(md, "took_seconds_sum", 7, false, "path", "/")
	p.add(md, "took_seconds_count", 5, false, "path", "/")
	all, _ := Metrics(p.points)
	r := all.ResourceMetrics().At(0)
	if got := fmt.Sprint(r.Resource().Attributes().AsRaw()); got != "map[host_name:h http.scheme:http net.host.name:a net.host.port:1 server.address:a server.port:1 service.instance.id:a:1 service.name:shop url.scheme:http]" {
		t.Errorf("the resource is %s", got)
	}
	m := r.ScopeMetrics().At(0).Metrics().At(0)
	h := m.Histogram().DataPoints().At(0)
	got := fmt.Sprintf("%s in %s of %v: %v %v, sum %v, count %d, exemplar of %s", m.Name(), m.Unit(), h.Attributes().AsRaw(),
		h.ExplicitBounds().AsRaw(), h.BucketCounts().AsRaw(), h.Sum(), h.Count(), h.Exemplars().At(0).TraceID())
	if want := "took_seconds in s of map[path:/]: [0.5 1] [2 0 3], sum 7, count 5, exemplar of 0102030405060708090a0b0c0d0e0f10"; got != want || all.MetricCount() != 1 {
		t.Errorf("got %s; want %s", got, want)
	}
}

// Native histograms are unchanged, except for their zero threshold.
func TestNativeHistogramsRoundTrip(t *testing.T) {
	f := func(h *histogram.Histogram) {
		t.Helper()
		s := Describe(labels.FromStrings("__name__", "took", "job", "a"), &telemetry.Metadata{Family: "took", Type: "histogram"})
		all, dropped := Metrics([]Point{{Series: s, T: 5, H: h}})
		got := exportSamples(t, all)
		if dropped != 0 || len(got) != 1 || got[0].Series != `{__name__="took", job="a"}` || got[0].H == nil {
			t.Fatalf("got %+v", got)
		}
		want := h.Copy()
		want.ZeroThreshold = got[0].H.ZeroThreshold
		if math.Float64bits(want.Sum) == value.StaleNaN {
			if math.Float64bits(got[0].H.Sum) != value.StaleNaN {
				t.Error("the staleness marker is lost")
			}
		} else if !got[0].H.ToFloat(nil).Compact(0).Equals(want.ToFloat(nil).Compact(0)) {
			t.Errorf("got %v; want %v", got[0].H, want)
		}
	}
	f(&histogram.Histogram{
		Schema: 2, Count: 9, Sum: 3.5, ZeroCount: 1, PositiveSpans: []histogram.Span{{Offset: -2, Length: 2}, {Offset: 5, Length: 1}}, PositiveBuckets: []int64{1, 0, 2},
		NegativeSpans: []histogram.Span{{Offset: 0, Length: 1}}, NegativeBuckets: []int64{3},
	})
	f(&histogram.Histogram{
		Schema: histogram.CustomBucketsSchema, Count: 3, Sum: 1, CustomValues: []float64{1, 2, 3},
		PositiveSpans: []histogram.Span{{Offset: 1, Length: 2}}, PositiveBuckets: []int64{1, 1},
	})
	f(&histogram.Histogram{Schema: 1, Sum: math.Float64frombits(value.StaleNaN)})
	wide := &histogram.Histogram{Schema: 8, Count: 2, PositiveSpans: []histogram.Span{{Offset: 0, Length: 1}, {Offset: 1 << 30, Length: 1}}, PositiveBuckets: []int64{1, 0}}
	if _, dropped := Metrics([]Point{{Series: Describe(labels.FromStrings("__name__", "x"), nil), H: wide}}); dropped != 1 {
		t.Error("a histogram with too many buckets is not dropped")
	}
}
