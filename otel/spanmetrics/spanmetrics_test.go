package spanmetrics

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/configoptional"
	"go.opentelemetry.io/collector/connector"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
)

// newSpan returns a span of the service shop with the given duration.
func newSpan(name string, duration time.Duration) ptrace.Traces {
	d := ptrace.NewTraces()
	r := d.ResourceSpans().AppendEmpty()
	r.Resource().Attributes().PutStr("service.name", "shop")
	s := r.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	s.SetName(name)
	s.SetKind(ptrace.SpanKindServer)
	s.SetTraceID([16]byte{1})
	s.SetStartTimestamp(1e9)
	s.SetEndTimestamp(pcommon.Timestamp(1e9 + duration))
	s.Attributes().PutStr("http.route", "/a")
	s.Events().AppendEmpty().Attributes().PutStr("what", "retry")
	return d
}

// formatPoints returns the data points in one line each.
func formatPoints(d pmetric.Metrics) (list []string) {
	for _, r := range d.ResourceMetrics().All() {
		for _, m := range r.ScopeMetrics().At(0).Metrics().All() {
			if m.Type() == pmetric.MetricTypeHistogram {
				for _, p := range m.Histogram().DataPoints().All() {
					list = append(list, fmt.Sprint(m.Name(), m.Unit(), p.Attributes().AsRaw(), p.BucketCounts().AsRaw(), " ", p.Sum()))
				}
				continue
			}
			for _, p := range m.Sum().DataPoints().All() {
				list = append(list, fmt.Sprint(m.Name(), p.Attributes().AsRaw(), " ", p.IntValue(), " ", p.Exemplars().Len()))
			}
		}
	}
	slices.Sort(list)
	return list
}

// runConnector runs a connector and returns the data points of each flush.
func runConnector(t *testing.T, change func(*Config), work func(consume func(ptrace.Traces))) (got [][]string) {
	return runConnectorOn(t, nil, change, work)
}

func runConnectorOn(t *testing.T, host component.Host, change func(*Config), work func(consume func(ptrace.Traces))) (got [][]string) {
	synctest.Test(t, func(t *testing.T) {
		cfg := newDefaultConfig().(*Config)
		change(cfg)
		if err := cfg.Validate(); err != nil {
			t.Fatal(err)
		}
		next, _ := consumer.NewMetrics(func(_ context.Context, d pmetric.Metrics) error { got = append(got, formatPoints(d)); return nil })
		c, err := NewFactory().CreateTracesToMetrics(t.Context(), connector.Settings{ID: component.NewID(component.MustNewType("spanmetrics")), Logger: zap.NewNop()}, cfg, next)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Start(t.Context(), host); err != nil {
			t.Fatal(err)
		}
		work(func(d ptrace.Traces) {
			if err := c.ConsumeTraces(t.Context(), d); err != nil {
				t.Error(err)
			}
		})
		if err := c.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
	return got
}

// Names, attributes and values match the Collector's connector.
func TestSpansAreCountedAndMeasured(t *testing.T) {
	got := runConnector(t, func(c *Config) {
		c.Dimensions = []Dimension{{Glob: "http.*"}}
		c.Events = Events{Enabled: true, Dimensions: []Dimension{{Name: "what"}}}
		c.Exemplars.Enabled = true
		c.Histogram.Explicit = configoptional.Some(Explicit{Buckets: []time.Duration{time.Second, 10 * time.Millisecond}})
	}, func(consume func(ptrace.Traces)) {
		consume(newSpan("GET", 10*time.Millisecond))
		consume(newSpan("GET", 20*time.Millisecond))
		time.Sleep(61 * time.Second)
		consume(newSpan("GET", 2*time.Second))
	})
	all := "map[http.route:/a service.name:shop span.kind:SPAN_KIND_SERVER span.name:GET status.code:STATUS_CODE_UNSET"
	want := [][]string{
		{"traces.span.metrics.calls" + all + "] 0 2", "traces.span.metrics.durationms" + all + "] [1 1 0] 30", "traces.span.metrics.events" + all + " what:retry] 0 2"},
		{"traces.span.metrics.calls" + all + "] 3 1", "traces.span.metrics.durationms" + all + "] [1 1 1] 2030", "traces.span.metrics.events" + all + " what:retry] 3 1"},
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestDeltaSeriesAreResetAfterFlush(t *testing.T) {
	got := runConnector(t, func(c *Config) {
		c.Temporality = "DELTA"
		c.Histogram.Disable = true
		c.MaxSeries = 1
		c.Exclude = []string{"service.name", "span.kind", "status.code"}
	}, func(consume func(ptrace.Traces)) {
		consume(newSpan("a", 0))
		consume(newSpan("b", 0))
		consume(newSpan("c", 0))
		time.Sleep(61 * time.Second)
		consume(newSpan("c", 0))
	})
	if want := "[[traces.span.metrics.callsmap[otel.metric.overflow:true] 2 0 traces.span.metrics.callsmap[span.name:a] 1 0] [traces.span.metrics.callsmap[span.name:c] 1 0]]"; fmt.Sprint(got) != want {
		t.Errorf("got  %v\nwant %s", got, want)
	}
}

// Each value stays within the bounds of its bucket when the scale is reduced.
func TestExponentialBucketsAdapt(t *testing.T) {
	h := Histogram{Exponential: configoptional.Some(Exponential{MaxSize: 8})}.newHistogram(time.Millisecond)
	values := []float64{0, 1, 3, 900, 0.2, 17}
	for _, v := range values {
		h.add(v, 1)
	}
	first, last := h.bucketRange()
	if last-first >= 8 || h.zero != 1 {
		t.Errorf("%d buckets, %v at 0", last-first+1, h.zero)
	}
	n := 0.0
	for i, count := range h.buckets {
		n += count
		low, high := math.Exp2(math.Ldexp(float64(i), -int(h.scale))), math.Exp2(math.Ldexp(float64(i+1), -int(h.scale)))
		in := 0.0
		for _, v := range values {
			if v > low && v <= high {
				in++
			}
		}
		if in != count {
			t.Errorf("bucket from %v to %v has %v; want %v", low, high, count, in)
		}
	}
	if n != 5 {
		t.Errorf("%v values are counted", n)
	}
}

// A span of a sampled trace also stands for the dropped spans.
func TestSampledSpansAreWeighted(t *testing.T) {
	f := func(state string, want float64) {
		t.Helper()
		if got := parseWeight(state); got != want {
			t.Errorf("%q stands for %v; want %v", state, got, want)
		}
	}
	f("", 1)
	f("other=x, ot=rv:1;th:8", 2)
	f("ot=th:c", 4)
	f("ot=th:0", 1)
	f("ot=th:zz", 1)
	f("ot=th:123456789abcdef0", 1)
}

type hostWithAccount struct {
	component.Host
	account *memory.Account
}

func (h hostWithAccount) MemoryAccount() *memory.Account { return h.account }

func TestNewSeriesOverflowWhenTheMemoryIsFull(t *testing.T) {
	account, _ := memorytest.NewAccount(1 << 20)
	got := runConnectorOn(t, hostWithAccount{account: account}, func(c *Config) { c.Histogram.Disable = true }, func(consume func(ptrace.Traces)) {
		consume(newSpan("known", time.Second))
		for account.Charge(1000) == nil {
		}
		consume(newSpan("known", time.Second))
		consume(newSpan("new", time.Second))
		time.Sleep(time.Minute) // a series begins with 0
	})
	last := got[len(got)-1]
	text := strings.Join(last, "\n")
	if len(last) != 2 || !strings.Contains(text, "span.name:known status.code:STATUS_CODE_UNSET] 2 0") || !strings.Contains(text, overflow+":true] 1 0") {
		t.Errorf("got\n%s", text)
	}
}

func TestLargeFlushIsSentInParts(t *testing.T) {
	cfg := newDefaultConfig().(*Config)
	cfg.Histogram.Explicit.GetOrInsertDefault()
	var c connector.Traces
	var parts int
	var points []string
	next, _ := consumer.NewMetrics(func(_ context.Context, d pmetric.Metrics) error {
		parts, points = parts+1, append(points, formatPoints(d)...)
		return c.ConsumeTraces(t.Context(), newSpan("0", time.Second)) // it must not wait for the flush
	})
	c, _ = newConnector(t.Context(), connector.Settings{}, cfg, next)
	for i := range 2000 {
		c.ConsumeTraces(t.Context(), newSpan(fmt.Sprint(i), time.Second))
	}
	c.(*spanCounter).flush(t.Context(), time.Now())
	slices.Sort(points)
	if parts < 4 || len(points) != 4000 || len(slices.Compact(points)) != 4000 {
		t.Errorf("%d points in %d parts; want 4000 different ones in several", len(points), parts)
	}
}

func TestInstanceIDDistinguishesConnectors(t *testing.T) {
	attribute := regexp.MustCompile(`collector\.instance\.id:[0-9a-f-]{36}`)
	findIDs := func(exclude ...string) []string {
		got := runConnector(t, func(c *Config) { c.InstanceID, c.Exclude = true, exclude }, func(consume func(ptrace.Traces)) { consume(newSpan("GET", time.Second)) })
		return attribute.FindAllString(strings.Join(got[0], " "), -1)
	}
	a, b := findIDs(), findIDs()
	if len(a) != 2 || len(b) != 2 || a[0] != a[1] || a[0] == b[0] {
		t.Errorf("got %q and %q; want one ID on both metrics, and another for each connector", a, b)
	}
	if got := findIDs("collector.instance.id"); got != nil {
		t.Errorf("an excluded dimension is set: %q", got)
	}
}

func TestLastFlushHasTheCountsOfNewSeries(t *testing.T) {
	got := runConnector(t, func(c *Config) { c.Histogram.Disable = true }, func(consume func(ptrace.Traces)) {
		consume(newSpan("GET", time.Second))
		consume(newSpan("GET", time.Second))
	})
	if text := fmt.Sprint(got); !strings.HasSuffix(text, "] 2 0]]") {
		t.Errorf("got %s; want the count 2", text)
	}
}

func TestOverflowSeriesHasTheInstanceID(t *testing.T) {
	limit := func(c *Config) {
		c.InstanceID = true
		c.MaxSeries = 1
	}
	got := runConnector(t, limit, func(consume func(ptrace.Traces)) {
		consume(newSpan("a", time.Second))
		consume(newSpan("b", time.Second))
	})

	want := regexp.MustCompile(`callsmap\[collector\.instance\.id:[0-9a-f-]{36} otel\.metric\.overflow:true\] 1 `)
	if !want.MatchString(fmt.Sprint(got)) {
		t.Errorf("got %s", got)
	}
}

// otelcol.exporter.prometheus adds a zero only at a start time before the sample.
func TestSeriesStartsBeforeItsFirstSampleAndKeepsThatStart(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	s := &series{attributes: pcommon.NewMap(), start: now.Add(time.Microsecond)}

	for _, at := range []time.Time{now, now.Add(time.Minute)} {
		p := pmetric.NewNumberDataPoint()
		metricWriter{now: at}.initPoint(s, p)
		if got := p.StartTimestamp().AsTime().Sub(now); got != -time.Millisecond {
			t.Errorf("the start is %s after the first sample; want -1ms", got)
		}
	}
}

func TestEvictedResourcesSendTheirCounts(t *testing.T) {
	limit := func(c *Config) {
		c.MaxResources = 2
		c.Histogram.Disable = true
		c.Every = time.Minute
	}
	got := runConnector(t, limit, func(consume func(ptrace.Traces)) {
		for _, service := range []string{"a", "b", "c", "d"} {
			d := newSpan("get", time.Second)
			d.ResourceSpans().At(0).Resource().Attributes().PutStr("service.name", service)
			consume(d)
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
	})

	counted := slices.DeleteFunc(slices.Concat(got...), func(point string) bool { return !strings.HasSuffix(point, " 1 0") })
	if len(counted) != 4 || len(got) != 2 || len(got[1]) != 2 {
		t.Errorf("got %q; want one call of each service, and two services in the second flush", got)
	}
}
