package loadbalance

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// memberPerKey assigns each key to its own member.
func memberPerKey(key owner.Key, _ time.Time) string { return fmt.Sprint(key) }

// Spans with the same key stay together, and no span is lost or duplicated.
func TestSpansAreSplitByRoutingKey(t *testing.T) {
	f := func(want int, k Keys) {
		t.Helper()
		d := ptrace.NewTraces()
		for _, service := range []string{"a", "a", "b"} {
			r := d.ResourceSpans().AppendEmpty()
			r.Resource().Attributes().PutStr("service.name", service)
			for i := range 4 {
				s := r.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
				s.SetTraceID([16]byte{byte(i)})
				s.SetName(fmt.Sprint(i % 2))
				s.Attributes().PutStr("zone", fmt.Sprint(i%3))
			}
		}
		parts, spans := k.splitTraces(d, memberPerKey), 0
		for _, p := range parts {
			spans += p.SpanCount()
		}
		if len(parts) != want || spans != 12 {
			t.Errorf("%v gives %d parts with %d spans; want %d with 12", k, len(parts), spans, want)
		}
	}
	f(4, Keys{Routing: ByTrace})
	f(2, Keys{Routing: ByService})
	f(3, Keys{Routing: ByAttributes, Attributes: []string{"zone"}})
	f(4, Keys{Routing: ByAttributes, Attributes: []string{"span.name", "service.name"}})
}

func TestMetricsAndLogsAreDivided(t *testing.T) {
	metrics := func(want int, r Routing) {
		t.Helper()
		d := pmetric.NewMetrics()
		for _, host := range []string{"x", "y"} {
			r := d.ResourceMetrics().AppendEmpty()
			r.Resource().Attributes().PutStr("host", host)
			for _, name := range []string{"m", "n", "o"} {
				m := r.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
				m.SetName(name)
				m.SetEmptyGauge()
				for i := range 2 {
					m.Gauge().DataPoints().AppendEmpty().Attributes().PutInt("i", int64(i))
				}
			}
		}
		parts, points := Keys{Routing: r}.splitMetrics(d, memberPerKey), 0
		for _, p := range parts {
			points += p.DataPointCount()
		}
		if len(parts) != want || points != 12 {
			t.Errorf("%s gives %d parts with %d points; want %d with 12", r, len(parts), points, want)
		}
	}
	metrics(1, ByService)
	metrics(2, ByResource)
	metrics(3, ByMetric)
	metrics(12, ByStream)

	d := plog.NewLogs()
	for i, list := range [][]byte{{1, 2}, {1, 0}} {
		r := d.ResourceLogs().AppendEmpty()
		r.Resource().Attributes().PutStr("service.name", fmt.Sprint(i))
		for _, id := range list {
			r.ScopeLogs().AppendEmpty().LogRecords().AppendEmpty().SetTraceID([16]byte{id})
		}
	}
	var sizes []int
	for _, p := range (Keys{Routing: ByTrace}).splitLogs(d, memberPerKey) {
		sizes = append(sizes, p.LogRecordCount())
	}
	slices.Sort(sizes)
	if !slices.Equal(sizes, []int{1, 1, 2}) {
		t.Errorf("parts have %v records", sizes)
	}
}
