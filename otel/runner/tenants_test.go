package runner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// A holder is a processor that sends all its data when it stops.
type holder struct {
	component.StartFunc
	held ptrace.Traces
	next consumer.Traces
}

func (*holder) Capabilities() consumer.Capabilities { return consumer.Capabilities{} }

func (h *holder) ConsumeTraces(_ context.Context, d ptrace.Traces) error {
	d.ResourceSpans().MoveAndAppendTo(h.held.ResourceSpans())
	return nil
}

func (h *holder) Shutdown(ctx context.Context) error {
	if h.held.ResourceSpans().Len() == 0 {
		return nil
	}
	return h.next.ConsumeTraces(ctx, h.held)
}

func newHolderFactory() component.Factory {
	create := func(_ context.Context, _ processor.Settings, _ component.Config, next consumer.Traces) (processor.Traces, error) {
		return &holder{held: ptrace.NewTraces(), next: next}, nil
	}
	return processor.NewFactory(component.MustNewType("holder"), nil, processor.WithTraces(create, component.StabilityLevelBeta))
}

// A heldPipeline is a holder before an exporter. It needs a synctest bubble.
type heldPipeline struct {
	*Runner
	t     *testing.T
	needs atomic.Pointer[otel.Needs]
	stop  func()

	mu  sync.Mutex
	got []string // the tenant, the cookie and the number of requests in each flush
}

func startHeldPipeline(t *testing.T, headers ...string) *heldPipeline {
	p := &heldPipeline{t: t}
	p.needs.Store(&otel.Needs{Headers: headers})

	exporter := otel.NewGate("exporter")
	exporter.SetNeeds(func(wire.Signal) otel.Needs { return *p.needs.Load() })
	exporter.Open(otel.Input{Traces: func(ctx context.Context, d ptrace.Traces) error {
		p.mu.Lock()
		defer p.mu.Unlock()
		m := client.FromContext(ctx).Metadata
		p.got = append(p.got, fmt.Sprint(slices.Concat(m.Get("tenant"), m.Get("cookie")), d.ResourceSpans().Len()))
		return nil
	}})
	outlet := &otel.Outlet{}
	outlet.Set(otel.Targets{Traces: []*otel.Gate{exporter}})

	p.Runner = New(Config{
		Factory:       newHolderFactory,
		TenantFactory: func(otel.Origin) component.Factory { return newHolderFactory() },
		Log:           slog.New(slog.DiscardHandler),
		Registry:      prometheus.NewRegistry(),
		Next:          outlet,
		Report:        func(error) {},
	}, Blueprint{})

	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = p.Run(ctx) })
	p.stop = func() { cancel(); wg.Wait() }
	t.Cleanup(p.stop)
	return p
}

func (p *heldPipeline) trySend(tenant string) error {
	d := ptrace.NewTraces()
	d.ResourceSpans().AppendEmpty()
	metadata := client.NewMetadata(map[string][]string{"Tenant": {tenant}, "Cookie": {"c"}})
	return p.Gate().Traces(client.NewContext(p.t.Context(), client.Info{Metadata: metadata}), d)
}

func (p *heldPipeline) send(tenants ...string) {
	p.t.Helper()
	for _, tenant := range tenants {
		if err := p.trySend(tenant); err != nil {
			p.t.Fatal(err)
		}
	}
}

// requireFlushed checks the flushes since the last call.
func (p *heldPipeline) requireFlushed(want ...string) {
	p.t.Helper()
	synctest.Wait()
	if got := slices.Sorted(slices.Values(p.got)); !slices.Equal(got, want) {
		p.t.Errorf("got %q; want %q", got, want)
	}
	p.got = nil
}

func TestTenantsAreKeptApartOnlyByTheNeededHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startHeldPipeline(t)
		p.send("a", "b")
		p.Replace(Blueprint{})
		p.requireFlushed("[] 2")

		p.needs.Store(&otel.Needs{Headers: []string{"Tenant"}})
		p.send("a", "b", "a")
		p.requireFlushed()
		p.Replace(Blueprint{})
		p.requireFlushed("[a] 2", "[b] 1")

		p.send("a")
		p.needs.Store(&otel.Needs{Headers: []string{"tenant", "TENANT"}})
		p.send("a")
		p.requireFlushed()

		// The origin of a stays the same, so its data must wait for the old instance.
		p.needs.Store(&otel.Needs{Headers: []string{"tenant", "absent"}})
		p.send("a")
		p.requireFlushed("[a] 2")
		p.stop()
		p.requireFlushed("[a] 1")
	})
}

func TestIdleTenantsMakeRoomForNewOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startHeldPipeline(t, "tenant")
		for i := range maxTenants {
			p.send(fmt.Sprint(i))
		}
		if err := p.trySend("new"); !errors.Is(err, errTooManyTenants) {
			t.Fatalf("a tenant above the limit gets the error %v", err)
		}

		synctest.Sleep(minIdle)
		p.send("0", "new")
		synctest.Wait()
		if len(p.got) != maxTenants-1 || len(p.tenants.tenants) != 2 {
			t.Errorf("%d tenants have flushed their data, and %d remain", len(p.got), len(p.tenants.tenants))
		}
	})
}
