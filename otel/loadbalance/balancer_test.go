package loadbalance

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/store"
)

// fakeBackends records the spans that members receive.
type fakeBackends struct {
	members *cell.Cell[Members]

	mu    sync.Mutex
	down  map[string]bool
	spans map[uint64]int             // how often each has arrived
	nodes map[uint64]map[string]bool // where the spans of a trace are
}

func newFakeBackends(list ...owner.Member) *fakeBackends {
	return &fakeBackends{
		members: cell.New(Members{View: owner.NewView(list...)}), down: map[string]bool{},
		spans: map[uint64]int{}, nodes: map[uint64]map[string]bool{},
	}
}

type exporterConfig struct{ name string }

// A fakeExporter is an exporter to one member.
type fakeExporter struct {
	component.StartFunc
	component.ShutdownFunc
	*fakeBackends
	name string
}

func (fakeExporter) Capabilities() consumer.Capabilities { return consumer.Capabilities{} }

func (e fakeExporter) ConsumeTraces(_ context.Context, d ptrace.Traces) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.down[e.name] {
		return errors.New("connection refused")
	}
	for _, r := range d.ResourceSpans().All() {
		for _, scope := range r.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				id, trace := span.SpanID(), span.TraceID()
				e.spans[binary.BigEndian.Uint64(id[:])]++
				n := binary.BigEndian.Uint64(trace[8:])
				if e.nodes[n] == nil {
					e.nodes[n] = map[string]bool{}
				}
				e.nodes[n][e.name] = true
			}
		}
	}
	return nil
}

func (f *fakeBackends) newFactory() component.Factory {
	return exporter.NewFactory(component.MustNewType("test"), func() component.Config { return &exporterConfig{} },
		exporter.WithTraces(func(_ context.Context, _ exporter.Settings, cfg component.Config) (exporter.Traces, error) {
			return fakeExporter{fakeBackends: f, name: cfg.(*exporterConfig).name}, nil
		}, component.StabilityLevelStable))
}

// startBalancer runs a Balancer that keeps its queues in dir, until stop is called.
func (f *fakeBackends) startBalancer(t *testing.T, dir string) (b *Balancer, stop func()) {
	return f.startNode(t, dir, nil)
}

// startNode is like startBalancer for a node of a cluster.
func (f *fakeBackends) startNode(t *testing.T, dir string, cluster *writer.Cluster) (b *Balancer, stop func()) {
	b = New(Config{
		Name: "test", Dir: dir, Cluster: cluster, Drain: time.Minute, Factory: f.newFactory, Members: f.members, Registry: prometheus.NewRegistry(), Log: slog.New(slog.DiscardHandler),
	}, Settings{
		Keys:     Keys{Routing: ByTrace},
		Store:    store.Settings{Lanes: 2, MinBackoff: 100 * time.Millisecond, MaxBackoff: time.Second},
		Exporter: func(to string) runner.Blueprint { return runner.Blueprint{Config: &exporterConfig{to}} },
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- b.Run(ctx) }()
	return b, sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// newSpan returns one span that begins now.
func newSpan(trace, id uint64) ptrace.Traces {
	d := ptrace.NewTraces()
	s := d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	var traceID pcommon.TraceID
	var spanID pcommon.SpanID
	binary.BigEndian.PutUint64(traceID[8:], trace)
	binary.BigEndian.PutUint64(spanID[:], id)
	s.SetTraceID(traceID)
	s.SetSpanID(spanID)
	s.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now()))
	return d
}

// Three nodes share the spans of traces while one joins, one leaves and one dies: no span is
// lost, and the spans of a trace meet on one node, unless a change comes between them.
func TestMembershipChangesLoseNoSpans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
		a := owner.Member{Name: "a"}
		b := owner.Member{Name: "b"}
		c := owner.Member{Name: "c"}
		d := owner.Member{Name: "d", From: at(20)}
		s := newFakeBackends(a, b, c)
		var nodes []*Balancer
		for i := range 3 {
			n, stop := s.startBalancer(t, filepath.Join(t.TempDir(), fmt.Sprint(i)))
			defer stop()
			nodes = append(nodes, n)
		}
		seed := rand.Uint64()
		r := rand.New(rand.NewPCG(seed, 0))
		sent := uint64(0)
		for second := range 80 {
			switch second {
			case 15: // every change is announced before its effective time
				s.members.Set(Members{View: owner.NewView(a, b, c, d)})
			case 35:
				b.Until = at(40)
				s.members.Set(Members{View: owner.NewView(a, b, c, d)})
			case 40, 60:
				s.mu.Lock()
				s.down[map[int]string{40: "b", 60: "c"}[second]] = true
				s.mu.Unlock()
			case 65: // detecting the failure takes a while
				s.members.Set(Members{View: owner.NewView(a, b, d)})
			}
			for trace := range uint64(5) {
				for range 3 {
					sent++
					if err := nodes[r.IntN(3)].Gate().Traces(t.Context(), newSpan(uint64(second)*10+trace, sent)); err != nil {
						t.Fatal(err)
					}
				}
			}
			time.Sleep(time.Second)
		}
		time.Sleep(10 * time.Second)
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.spans) != int(sent) {
			t.Errorf("seed %d: %d of %d spans have arrived", seed, len(s.spans), sent)
		}
		for trace, where := range s.nodes {
			if len(where) > 1 {
				t.Errorf("seed %d: the spans of a trace of second %d are on %v", seed, trace/10, where)
			}
		}
	})
}

func TestQueueOfFormerMemberIsRedirectedAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, dir := newFakeBackends(owner.Member{Name: "10.0.0.1:4317"}), t.TempDir()
		s.down["10.0.0.1:4317"] = true
		b, stop := s.startBalancer(t, dir)
		for i := range uint64(20) {
			if err := b.Gate().Traces(t.Context(), newSpan(i, i)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Minute)
		if _, err := b.Health(); err == nil {
			t.Error("the Balancer is healthy although a member is down")
		}
		stop()
		s.members.Set(Members{View: owner.NewView(owner.Member{Name: "10.0.0.2:4317"}, owner.Member{Name: "10.0.0.3:4317"})})
		b, stop = s.startBalancer(t, dir)
		defer stop()
		synctest.Sleep(10 * time.Second)
		if len(s.spans) != 20 {
			t.Errorf("%d of 20 spans have arrived", len(s.spans))
		}
		if list := b.Status(); len(list) != 2 || list[0].Name != "10.0.0.2:4317" {
			t.Errorf("members are %+v", list)
		}
	})
}

// A node stops at the effective time of its leave, with spans queued for itself that it no longer
// accepts.
func TestLeavingNodeRedirectsItsOwnQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeBackends(owner.Member{Name: "self", Until: time.Now().Add(500 * time.Millisecond)}, owner.Member{Name: "other"})
		s.down["self"] = true
		b, stop := s.startBalancer(t, t.TempDir())
		for i := range uint64(20) {
			if err := b.Gate().Traces(t.Context(), newSpan(i, i)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(500 * time.Millisecond)
		stop()
		if len(s.spans) != 20 {
			t.Errorf("%d of 20 spans have arrived", len(s.spans))
		}
	})
}

// A sampler waits only a few seconds for the spans of a trace, so the backoff must not delay them.
func TestQueueIsRedirectedWhenTheWindowOfItsMemberEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		until := time.Now().Add(2100 * time.Millisecond)
		s := newFakeBackends(owner.Member{Name: "leaving", Until: until}, owner.Member{Name: "other"})
		s.down["leaving"] = true
		b, stop := s.startBalancer(t, t.TempDir())
		defer stop()
		settings := b.settings
		settings.Store.MinBackoff, settings.Store.MaxBackoff = time.Minute, time.Minute
		b.Configure(settings)
		for i := range uint64(20) {
			if err := b.Gate().Traces(t.Context(), newSpan(i, i)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Until(until) + 100*time.Millisecond)
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.spans) != 20 {
			t.Errorf("%d of 20 spans have arrived", len(s.spans))
		}
	})
}

// Both members are down when a node stops. Its peer delivers the spans, each to its member.
func TestStoppingNodeHandsItsQueuesToAPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeBackends(owner.Member{Name: "a"}, owner.Member{Name: "b"})
		s.down = map[string]bool{"a": true, "b": true}
		peer, stopPeer := s.startBalancer(t, t.TempDir())
		defer stopPeer()
		leaving, stopLeaving := s.startNode(t, t.TempDir(), &writer.Cluster{
			Self: "giver", Peers: func() []string { return []string{"taker"} }, HandoverTimeout: time.Minute,
			Send: func(_ string, message []byte) { peer.ReceiveMessage("giver", message) },
			Call: func(ctx context.Context, _ string, request []byte) error { return peer.ReceiveBacklog(ctx, request) },
		})
		const traces = 20
		for trace := range uint64(traces) {
			if err := errors.Join(leaving.Gate().Traces(t.Context(), newSpan(trace, 2*trace)), peer.Gate().Traces(t.Context(), newSpan(trace, 2*trace+1))); err != nil {
				t.Fatal(err)
			}
		}
		stopLeaving()
		s.mu.Lock()
		clear(s.down)
		s.mu.Unlock()
		time.Sleep(5 * time.Second)
		s.mu.Lock()
		defer s.mu.Unlock()
		for trace := range uint64(traces) {
			if s.spans[2*trace] != 1 || s.spans[2*trace+1] != 1 || len(s.nodes[trace]) != 1 {
				t.Errorf("trace %d: its spans have arrived %d and %d times, at %v", trace, s.spans[2*trace], s.spans[2*trace+1], s.nodes[trace])
			}
		}
	})
}
