package memorylimit

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/connector/servicegraphconnector"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/deltatocumulativeprocessor"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/connector"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"
	metricnoop "go.opentelemetry.io/otel/metric/noop"
	tracenoop "go.opentelemetry.io/otel/trace/noop"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
)

const limit = 100 << 20

var telemetry = component.TelemetrySettings{Logger: zap.NewNop(), MeterProvider: metricnoop.NewMeterProvider(), TracerProvider: tracenoop.NewTracerProvider()}

type testHost struct {
	component.Host
	account *memory.Account
	heap    *memorytest.Heap
}

func (h testHost) MemoryAccount() *memory.Account { return h.account }

func newTestHost() testHost {
	account, heap := memorytest.NewAccount(limit)
	return testHost{account: account, heap: heap}
}

func (h testHost) setLive(bytes int64) {
	h.heap.SetLive(bytes)
	_ = h.account.Check(limit) // it measures the heap
}

func (h testHost) start(t *testing.T, c component.Component, err error) {
	if err == nil {
		err = c.Start(t.Context(), h)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Shutdown(context.Background())
		h.setLive(0)
		if h.account.Check(limit/100*65) != nil {
			t.Error("memory stays reserved after the shutdown")
		}
	})
}

// collectSums returns a consumer that keeps the sorted values of some attributes of the last sums.
func collectSums(got *[]string, names ...string) consumer.Metrics {
	next, _ := consumer.NewMetrics(func(_ context.Context, data pmetric.Metrics) error {
		*got = nil
		for _, m := range data.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics().All() {
			if m.Type() != pmetric.MetricTypeSum {
				continue
			}
			for _, p := range m.Sum().DataPoints().All() {
				var values []string
				for _, name := range names {
					v, _ := p.Attributes().Get(name)
					values = append(values, v.Str())
				}
				*got = append(*got, strings.Join(values, ">"))
			}
		}
		slices.Sort(*got)
		return nil
	})
	return next
}

func TestKnownSeriesContinueWhileNewOnesAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := LimitSeries(deltatocumulativeprocessor.NewFactory(), func(component.Config) MetricRule {
			isDelta := func(m pmetric.Metric) bool { return FindTemporality(m) == pmetric.AggregationTemporalityDelta }
			return MetricRule{Keeps: isDelta, Retention: time.Hour, Flushes: true}
		})
		var got []string
		h := newTestHost()
		p, err := f.CreateMetrics(t.Context(), processor.Settings{ID: component.NewID(f.Type()), TelemetrySettings: telemetry}, f.CreateDefaultConfig(), collectSums(&got, "id"))
		h.start(t, p, err)
		send := func(wait time.Duration, temporality pmetric.AggregationTemporality, ids, want string) {
			t.Helper()
			time.Sleep(wait)
			data := pmetric.NewMetrics()
			sum := data.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty().SetEmptySum()
			sum.SetAggregationTemporality(temporality)
			for id := range strings.FieldsSeq(ids) {
				point := sum.DataPoints().AppendEmpty()
				point.Attributes().PutStr("id", id)
				point.SetTimestamp(pcommon.NewTimestampFromTime(time.Now()))
			}
			got = nil
			if err := p.ConsumeMetrics(t.Context(), data); err != nil || strings.Join(got, " ") != want {
				t.Errorf("%s: got %v, %v; want %s", ids, got, err, want)
			}
		}
		const delta = pmetric.AggregationTemporalityDelta
		send(0, delta, "a b", "a b")
		h.setLive(limit)
		send(time.Second, delta, "a b c", "a b")
		send(time.Second, pmetric.AggregationTemporalityCumulative, "d", "d")
		for range 3 {
			send(59*time.Minute, delta, "a", "a")
		}
		send(time.Second, delta, "a b", "a")
		h.setLive(0)
		send(time.Second, delta, "a b c", "a b c")
		if n := h.account.LoadRejections().Series; n != 2 {
			t.Errorf("%d rejections are counted; want 2", n)
		}
	})
}

func addSpan(data ptrace.Traces, service string, trace byte, kind ptrace.SpanKind) {
	r := data.ResourceSpans().AppendEmpty()
	r.Resource().Attributes().PutStr("service.name", service)
	span := r.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	span.SetTraceID(pcommon.TraceID{trace})
	span.SetKind(kind)
	if kind == ptrace.SpanKindClient {
		span.SetSpanID(pcommon.SpanID{1})
	} else {
		span.SetParentSpanID(pcommon.SpanID{1})
	}
}

func TestKnownEdgesContinueWhileNewOnesAreIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, h := ServiceGraph(), newTestHost()
		cfg := f.CreateDefaultConfig().(*servicegraphconnector.Config)
		cfg.MetricsFlushInterval = new(time.Duration) // after each call
		var got []string
		c, err := f.CreateTracesToMetrics(t.Context(), connector.Settings{ID: component.NewID(f.Type()), TelemetrySettings: telemetry}, cfg, collectSums(&got, "client", "server"))
		h.start(t, c, err)
		trace := byte(0)
		call := func(client, server, want string, rejections int64) {
			t.Helper()
			trace++
			data := ptrace.NewTraces()
			addSpan(data, client, trace, ptrace.SpanKindClient)
			addSpan(data, server, trace, ptrace.SpanKindServer)
			err := c.ConsumeTraces(t.Context(), data)
			if n := h.account.LoadRejections().Series; err != nil || strings.Join(got, " ") != want || n != rejections {
				t.Errorf("got %v, %v and %d rejections; want %s and %d", got, err, n, want, rejections)
			}
		}
		call("a", "b", "a>b", 0)
		call("c", "d", "a>b c>d", 0)
		h.setLive(limit)
		call("a", "b", "a>b c>d", 0)
		call("a", "d", "a>b c>d", 1)
		call("e", "b", "a>b c>d", 2)
		h.setLive(0)
		call("a", "d", "a>b a>d c>d", 2)
	})
}

func TestEdgesOfLinkedConsumersAreCharged(t *testing.T) {
	h := newTestHost()
	f := &edgeFilter{unpaired: cache.New[callID, edgeSide](10, 1<<20)}
	f.known.start(h)
	defer f.known.release()

	trace := byte(0)
	send := func(producer, consumer string) (admitted int) {
		trace += 2
		data := ptrace.NewTraces()
		addSpan(data, producer, trace, ptrace.SpanKindClient)
		addSpan(data, consumer, trace+1, ptrace.SpanKindConsumer)
		link := data.ResourceSpans().At(1).ScopeSpans().At(0).Spans().At(0).Links().AppendEmpty()
		link.SetTraceID(pcommon.TraceID{trace})
		link.SetSpanID(pcommon.SpanID{1})

		f.removeRejected(data)
		return data.SpanCount()
	}

	send("a", "b")
	send("c", "d")
	h.setLive(limit)
	if known, unknown := send("a", "b"), send("a", "d"); known != 2 || unknown != 1 {
		t.Errorf("admitted %d spans of a known edge and %d of a new one; want 2 and 1", known, unknown)
	}
}

func TestNewTracesAreRetriedWhileKnownOnesContinue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHost()
		traces := NewTraces(h.account)
		f := func(want bool, ids ...byte) {
			t.Helper()
			data := ptrace.NewTraces()
			for _, id := range ids {
				addSpan(data, "shop", id, ptrace.SpanKindClient)
			}
			if err := traces.Admit(data, time.Minute); (err == nil) != want || (err != nil && !memory.IsExhausted(err)) {
				t.Errorf("traces %v: %v", ids, err)
			}
		}
		f(true, 1, 2)
		h.setLive(limit / 100 * 70)
		f(true, 2, 1)
		f(false, 1, 3)
		f(false, 3)
		time.Sleep(2 * time.Minute)
		f(false, 1)
		h.setLive(0)
		f(true, 1, 3)
	})
}

func TestLargeFlushIsSentInParts(t *testing.T) {
	data := pmetric.NewMetrics()
	metrics := data.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics()
	sums, histograms := metrics.AppendEmpty().SetEmptySum(), metrics.AppendEmpty().SetEmptyHistogram()
	sums.SetIsMonotonic(true)
	for range maxPartPoints + 1 {
		sums.DataPoints().AppendEmpty()
		histograms.DataPoints().AppendEmpty()
	}
	var sizes []int
	next, _ := consumer.NewMetrics(func(_ context.Context, part pmetric.Metrics) error {
		if m := part.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics().At(0); m.Type() == pmetric.MetricTypeSum && !m.Sum().IsMonotonic() {
			t.Error("a part has lost the description of its metric")
		}
		sizes = append(sizes, part.DataPointCount())
		return nil
	})
	if err := (partSender{next}).ConsumeMetrics(t.Context(), data); err != nil || !slices.Equal(sizes, []int{maxPartPoints, 1, maxPartPoints, 1}) {
		t.Errorf("parts: %v, %v", sizes, err)
	}
}

func TestExporterKeepsOnlyKnownSeriesAtTheLimit(t *testing.T) {
	var got []string
	e := LimitExported(struct {
		component.StartFunc
		component.ShutdownFunc
		consumer.Metrics
	}{Metrics: collectSums(&got, "id")}, time.Hour)
	h := newTestHost()
	h.start(t, e, nil)

	for _, ids := range []string{"a", "a b"} {
		data := pmetric.NewMetrics()
		sum := data.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty().SetEmptySum()
		for id := range strings.FieldsSeq(ids) {
			sum.DataPoints().AppendEmpty().Attributes().PutStr("id", id)
		}

		if err := e.ConsumeMetrics(t.Context(), data); err != nil || !slices.Equal(got, []string{"a"}) {
			t.Errorf("%s: got %v, %v; want a", ids, got, err)
		}
		h.setLive(limit)
	}
}
