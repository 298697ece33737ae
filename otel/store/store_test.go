package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// A storeFixture is a running Store with a fake exporter. It needs a synctest bubble.
type storeFixture struct {
	*Store
	t        *testing.T
	disk     *vfs.Mem
	registry *prometheus.Registry
	stop     func()

	mu      sync.Mutex
	fail    error                                              // returned by the exporter
	got     []string                                           // names of the delivered items
	sizes   []int                                              // items of each delivered request
	respond func(tenant string, names []string) deliver.Answer // nil: all requests are accepted
}

var (
	errUnreachable = errors.New("connection refused")
	errNoResponse  = errors.New("the receiver answers nothing")
)

// startStore runs a Store on a disk, with an exporter that returns fail.
func startStore(t *testing.T, disk *vfs.Mem, fail error) *storeFixture {
	t.Helper()
	g := &storeFixture{t: t, disk: disk, registry: prometheus.NewRegistry(), fail: fail}
	exporter := otel.NewGate("exporter")
	exporter.Open(otel.Input{Encoded: g.post})
	g.Store = New(Config{
		URL: "next:4317", Dir: "log", FS: disk, Registry: g.registry, Drain: time.Minute, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	}, exporter, Settings{Lanes: 10, MinBackoff: 5 * time.Second, MaxBackoff: 30 * time.Second, Needs: otel.Needs{Headers: []string{"tenant"}}})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- g.Run(ctx) }()
	g.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return g
}

// post implements the exporter. It prefixes the names of items with their tenant.
func (s *storeFixture) post(ctx context.Context, r wire.Request) otel.Reply {
	tenant := strings.Join(client.FromContext(ctx).Metadata.Get("tenant"), "")
	if cookie := client.FromContext(ctx).Metadata.Get("cookie"); len(cookie) > 0 {
		s.t.Errorf("an unneeded header is stored: %q", cookie)
	}
	var names []string
	err := otel.Input{
		Traces: func(_ context.Context, d ptrace.Traces) error {
			for _, r := range d.ResourceSpans().All() {
				for _, span := range r.ScopeSpans().At(0).Spans().All() {
					names = append(names, tenant+span.Name())
				}
			}
			return nil
		},
		Metrics: func(_ context.Context, d pmetric.Metrics) error {
			for _, r := range d.ResourceMetrics().All() {
				names = append(names, tenant+r.ScopeMetrics().At(0).Metrics().At(0).Name())
			}
			return nil
		},
	}.Decode(ctx, r)
	if err != nil || len(names) != r.Items {
		s.t.Errorf("a request of %d items has %d: %v", r.Items, len(names), err)
	}
	s.mu.Lock()
	respond := s.respond
	s.mu.Unlock()
	if respond != nil {
		if a := respond(tenant, names); a.Outcome != deliver.Taken {
			return otel.Reply{Answer: a}
		}
	}
	return convertToReply(ctx, s.export(ctx, names))
}

// convertToReply returns the Reply of a Gate whose exporter returns err.
func convertToReply(ctx context.Context, err error) otel.Reply {
	g := otel.NewGate("exporter")
	g.Open(otel.Input{Traces: func(context.Context, ptrace.Traces) error { return err }})
	return g.Post(ctx, wire.Request{Signal: wire.Traces})
}

// export delivers items, unless the receiver fails.
func (s *storeFixture) export(ctx context.Context, names []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fail == errNoResponse {
		s.mu.Unlock()
		<-ctx.Done()
		s.mu.Lock()
		return ctx.Err()
	}
	if s.fail == nil {
		s.got, s.sizes = append(s.got, names...), append(s.sizes, len(names))
	}
	return s.fail
}

// setError sets the error that the exporter returns.
func (s *storeFixture) setError(fail error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fail = fail
}

// delivered returns the names of the delivered items, in order.
func (s *storeFixture) delivered() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.got)
}

// sendSpanAndMetric sends a span and a metric of that name, and fails the test if the sender has to
// wait.
func (s *storeFixture) sendSpanAndMetric(name string) {
	s.t.Helper()
	start := time.Now()
	if err := errors.Join(s.Gate().Traces(s.t.Context(), newSpan("span "+name)), s.Gate().Metrics(s.t.Context(), newGauge("metric "+name))); err != nil {
		s.t.Fatal(err)
	}
	if d := time.Since(start); d > 0 {
		s.t.Fatalf("the sender of %s waited %s", name, d)
	}
}

// newSpan returns traces with one span.
func newSpan(name string) ptrace.Traces {
	d := ptrace.NewTraces()
	d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty().SetName(name)
	return d
}

func firstSpanName(d ptrace.Traces) string {
	return d.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).Name()
}

// newGauge returns metrics with one point.
func newGauge(name string) pmetric.Metrics {
	d := pmetric.NewMetrics()
	m := d.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName(name)
	m.SetEmptyGauge().DataPoints().AppendEmpty().SetIntValue(1)
	return d
}

// The receiver is down for an hour, during which the process is killed every ten minutes. Senders
// never wait, and all data arrives, metrics in order.
func TestDataSurvivesOutageAndKills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startStore(t, vfs.NewMem(), errUnreachable)
		var all []string
		for minute := range 60 {
			for i := range 10 {
				name := fmt.Sprintf("%02d.%d", minute, i)
				all = append(all, name)
				synctest.Wait()
				g.sendSpanAndMetric(name)
				time.Sleep(6 * time.Second)
			}
			if minute%10 == 9 {
				disk := g.disk.Crash() // as kill -9 leaves it
				g.stop()
				g = startStore(t, disk, []error{errUnreachable, errNoResponse}[minute/10%2])
			}
		}
		g.setError(nil)
		time.Sleep(time.Minute)
		g.stop()
		var metrics, spans []string
		for _, name := range g.delivered() {
			if name[0] == 'm' {
				metrics = append(metrics, name[len("metric "):])
			} else {
				spans = append(spans, name[len("span "):])
			}
		}
		slices.Sort(spans)
		if !slices.Equal(metrics, all) || !slices.Equal(spans, all) {
			t.Errorf("%d metrics and %d spans of %d have arrived in order", len(metrics), len(spans), len(all))
		}
	})
}

// Metrics have only one lane.
func TestBacklogOfMetricsIsSentConcurrentlyAndInOrder(t *testing.T) {
	const services, rounds = 10, 30
	synctest.Test(t, func(t *testing.T) {
		g := startStore(t, vfs.NewMem(), errUnreachable)
		defer g.stop()
		for round := range rounds {
			for service := range services {
				d := newGauge(fmt.Sprintf("%d %02d", service, round))
				d.ResourceMetrics().At(0).Resource().Attributes().PutStr("service.name", fmt.Sprint(service))
				d.ResourceMetrics().At(0).Resource().Attributes().PutStr("padding", strings.Repeat("x", 300<<10))
				if err := g.Gate().Metrics(t.Context(), d); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Second)
		}

		var active, concurrent atomic.Int32
		g.mu.Lock()
		g.fail = nil
		g.respond = func(string, []string) deliver.Answer {
			if active.Add(1) > 2 {
				concurrent.Add(1)
			}
			defer active.Add(-1)

			time.Sleep(time.Second)
			return deliver.Answer{Outcome: deliver.Taken}
		}
		g.mu.Unlock()
		time.Sleep(80 * time.Second)

		next := map[int]int{}
		for _, name := range g.delivered() {
			var service, round int
			if _, err := fmt.Sscanf(name, "%d %d", &service, &round); err != nil || round != next[service] {
				t.Fatalf("%q has arrived instead of round %d: %v", name, next[service], err)
			}
			next[service]++
		}
		if got := len(g.delivered()); got != services*rounds || concurrent.Load() == 0 {
			t.Errorf("%d of %d items have arrived, %d requests beside two others", got, services*rounds, concurrent.Load())
		}
	})
}

// A record that the disk has damaged is lost and counted; the others arrive.
func TestDamagedRecordIsSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startStore(t, vfs.NewMem(), errUnreachable)
		synctest.Wait()
		for i := range 5 {
			g.sendSpanAndMetric(fmt.Sprint(i))
		}
		disk := g.disk.Crash()
		g.stop()
		corruptText(t, disk, "span 2")
		g = startStore(t, disk, nil)
		time.Sleep(time.Minute)
		g.stop()
		got := g.delivered()
		slices.Sort(got)
		want := []string{"metric 0", "metric 1", "metric 2", "metric 3", "metric 4", "span 0", "span 1", "span 3", "span 4"}
		if !slices.Equal(got, want) {
			t.Errorf("got %q", got)
		}
		if n := g.sumMetric("divvy_otel_log_damaged_records_total"); n != 1 {
			t.Errorf("%g damaged records are counted", n)
		}
	})
}

// corruptText changes one byte of a text in the files of a disk.
func corruptText(t *testing.T, disk *vfs.Mem, text string) {
	t.Helper()
	names, err := disk.List("log/traces")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		f, err := disk.Create("log/traces/"+name, false)
		if err != nil {
			t.Fatal(err)
		}
		size, _ := f.Size()
		content := make([]byte, size)
		if _, err := f.ReadAt(content, 0); err != nil && size > 0 {
			t.Fatal(err)
		}
		for at := range content {
			if rest := content[at:]; len(rest) >= len(text) && string(rest[:len(text)]) == text {
				if _, err := f.WriteAt([]byte{'X'}, int64(at)); err != nil {
					t.Fatal(err)
				}
				return
			}
		}
	}
	t.Fatalf("%q is in none of %q", text, names)
}

// sumMetric returns the sum of a metric over its series.
func (s *storeFixture) sumMetric(name string) (sum float64) {
	s.t.Helper()
	families, err := s.registry.Gather()
	if err != nil {
		s.t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			for _, m := range f.GetMetric() {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

// The failure counters fire alerts, so they count rejected items but not retries.
func TestOnlyDroppedItemsCountAsFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startStore(t, vfs.NewMem(), errUnreachable)
		synctest.Wait()
		g.sendSpanAndMetric("a")
		time.Sleep(time.Minute)
		if n := g.sumMetric("otelcol_exporter_send_failed_spans_total"); n != 0 {
			t.Errorf("%g spans that wait count as failed", n)
		}
		g.setError(consumererror.NewPermanent(errors.New("too long")))
		time.Sleep(time.Minute)
		g.stop()
		for _, name := range []string{"spans", "metric_points"} {
			if n := g.sumMetric("otelcol_exporter_send_failed_" + name + "_total"); n != 1 {
				t.Errorf("%g %s count as failed; want 1", n, name)
			}
		}
	})
}

func TestStoreSendsValidUTF8(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startStore(t, vfs.NewMem(), nil)
		defer g.stop()
		synctest.Wait()
		d := ptrace.NewTraces()
		list := d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
		for _, name := range []string{"a", "b\xfc", "c"} {
			list.AppendEmpty().SetName(name)
		}
		if err := g.newInput().Traces(t.Context(), d); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got, want := g.delivered(), []string{"a", "b\uFFFD", "c"}; !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	})
}
