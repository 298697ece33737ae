package wire

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// splitIntoItems halves r until each part has one item.
func splitIntoItems(r Request) []Request {
	if halves := r.Halve(); len(halves) == 2 {
		return append(splitIntoItems(halves[0]), splitIntoItems(halves[1])...)
	}
	return []Request{r}
}

// addPoint adds a data point to m. An empty metric first gets the n-th type.
func addPoint(m pmetric.Metric, n int, id int64) {
	if m.Type() == pmetric.MetricTypeEmpty {
		[]func(){
			func() { m.SetEmptyGauge() }, func() { m.SetEmptySum().SetIsMonotonic(true) }, func() { m.SetEmptyHistogram() },
			func() { m.SetEmptyExponentialHistogram() }, func() { m.SetEmptySummary() },
		}[n]()
	}
	[]func(){
		func() { m.Gauge().DataPoints().AppendEmpty().SetIntValue(id) },
		func() { m.Sum().DataPoints().AppendEmpty().SetIntValue(id) },
		func() { m.Histogram().DataPoints().AppendEmpty().SetCount(uint64(id)) },
		func() { m.ExponentialHistogram().DataPoints().AppendEmpty().SetCount(uint64(id)) },
		func() { m.Summary().DataPoints().AppendEmpty().SetCount(uint64(id)) },
	}[n]()
}

// Each data point ends up as the library would have encoded it alone.
func TestHalvesKeepEachPointWithItsResourceScopeAndMetric(t *testing.T) {
	encode := func(d pmetric.Metrics) Request {
		body, _ := (&pmetric.ProtoMarshaler{}).MarshalMetrics(d)
		return Request{Metrics, d.DataPointCount(), body}
	}
	for seed := range uint64(50) {
		rnd, all := rand.New(rand.NewPCG(seed, 1)), pmetric.NewMetrics()
		var want []Request
		for range 1 + rnd.IntN(3) {
			r := all.ResourceMetrics().AppendEmpty()
			r.Resource().Attributes().PutInt("resource", rnd.Int64())
			s := r.ScopeMetrics().AppendEmpty()
			s.SetSchemaUrl(fmt.Sprint(rnd.Int()))
			for range 1 + rnd.IntN(4) {
				m, typ := s.Metrics().AppendEmpty(), rnd.IntN(5)
				m.SetName(fmt.Sprint(rnd.Int()))
				for id := range 1 + rnd.Int64N(5) {
					alone := pmetric.NewMetrics()
					r.Resource().CopyTo(alone.ResourceMetrics().AppendEmpty().Resource())
					scope := alone.ResourceMetrics().At(0).ScopeMetrics().AppendEmpty()
					scope.SetSchemaUrl(s.SchemaUrl())
					scope.Metrics().AppendEmpty().SetName(m.Name())
					addPoint(scope.Metrics().At(0), typ, id)
					addPoint(m, typ, id)
					want = append(want, encode(alone))
				}
			}
		}
		if got := splitIntoItems(encode(all)); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("seed %d: %d parts differ from the %d points", seed, len(got), len(want))
		}
	}
}

func FuzzHalvesHaveAllSpans(f *testing.F) {
	d := ptrace.NewTraces()
	spans := d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for i := range 5 {
		spans.AppendEmpty().SetName(fmt.Sprint(i))
	}
	body, _ := (&ptrace.ProtoMarshaler{}).MarshalTraces(d)
	f.Add(slices.Repeat(body, 3))
	f.Add(body[:len(body)-1])
	f.Fuzz(func(t *testing.T, body []byte) {
		splitIntoItems(Request{Signal: Metrics, Body: body}) // must terminate on any input
		d, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(body)
		if err != nil {
			return
		}
		body, _ = (&ptrace.ProtoMarshaler{}).MarshalTraces(d)
		left := d.SpanCount()
		for _, half := range (Request{Traces, left, body}).Halve() {
			got, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(half.Body)
			left -= half.Items
			if err != nil || got.SpanCount() != half.Items {
				t.Fatalf("a half does not decode to its %d spans: %v", half.Items, err)
			}
		}
		if left != 0 {
			t.Errorf("%d spans are in no half", left)
		}
	})
}
