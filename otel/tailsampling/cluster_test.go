package tailsampling

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	library "github.com/open-telemetry/opentelemetry-collector-contrib/processor/tailsamplingprocessor"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/otel/metric/noop"
	tracenoop "go.opentelemetry.io/otel/trace/noop"
	"go.uber.org/zap"
	"google.golang.org/grpc/metadata"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/loadbalance"
)

const decisionWait = 10 * time.Second

// A cluster has Samplers with the real processor, a network between them, and a receiver.
type cluster struct {
	t         *testing.T
	arguments map[string]any // replace the defaults of start

	mu             sync.Mutex
	nodes          map[string]*node
	view           owner.View
	received       map[string]int                  // by span name
	sent, accepted int                             // spans in transfers, as counted by each side
	fault          func(ctx context.Context) error // precedes each request; may be nil
}

type node struct {
	*Sampler
	processor processor.Traces
}

// newCluster returns a cluster whose members run. It must be stopped with stopAll.
func newCluster(t *testing.T, arguments map[string]any, members ...owner.Member) *cluster {
	c := &cluster{t: t, arguments: arguments, nodes: map[string]*node{}, received: map[string]int{}, view: owner.NewView(members...)}
	for _, m := range members {
		if c.getNode(m.Name) == nil {
			c.start(m.Name)
		}
	}
	return c
}

func (c *cluster) getNode(name string) *node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[name]
}

func (c *cluster) setView(view owner.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.view = view
	for _, n := range c.nodes {
		n.cfg.View.Set(view)
	}
}

func (c *cluster) setFault(fault func(context.Context) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fault = fault
}

func (c *cluster) start(name string) {
	n := &node{Sampler: newSampler(Config{
		Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(),
		Send: c.send, OnSent: c.countSent, Self: name, View: cell.New(c.view), ShutdownTimeout: time.Minute,
	})}
	n.processor = c.startProcessor(n, nil)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[name] = n
}

type emptyHost struct{}

func (emptyHost) GetExtensions() map[component.ID]component.Component { return nil }

// startProcessor starts a processor that keeps the traces with an error, unless arguments differ.
func (c *cluster) startProcessor(n *node, arguments map[string]any) processor.Traces {
	all := map[string]any{"decision_wait": decisionWait, "policies": []any{
		map[string]any{"name": "errors", "type": "status_code", "status_code": map[string]any{"status_codes": []any{"ERROR"}}},
	}}
	maps.Copy(all, c.arguments)
	maps.Copy(all, arguments)
	f := n.NewFactory().(processor.Factory)
	cfg := f.CreateDefaultConfig().(*library.Config)
	output, _ := consumer.NewTraces(c.receive)
	p, err := processor.Traces(nil), confmap.NewFromStringMap(all).Unmarshal(cfg)
	if err == nil {
		telemetry := component.TelemetrySettings{Logger: zap.NewNop(), MeterProvider: noop.NewMeterProvider(), TracerProvider: tracenoop.NewTracerProvider()}
		p, err = f.CreateTraces(c.t.Context(), processor.Settings{ID: component.NewID(f.Type()), TelemetrySettings: telemetry}, cfg, output)
	}
	if err == nil {
		err = p.Start(c.t.Context(), emptyHost{})
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return p
}

// reload replaces the processor of a node. Spans continue to enter through the first one.
func (c *cluster) reload(name string, arguments map[string]any) {
	n := c.getNode(name)
	previous := n.current
	c.startProcessor(n, arguments)
	if err := previous.Shutdown(c.t.Context()); err != nil {
		c.t.Error(err)
	}
}

func (c *cluster) stop(name string) {
	n := c.getNode(name)
	c.mu.Lock()
	delete(c.nodes, name)
	c.mu.Unlock()
	if err := n.current.Shutdown(c.t.Context()); err != nil {
		c.t.Error(err)
	}
	if len(n.table.traces)+len(n.table.dirty) > 0 {
		c.t.Errorf("%s has stopped with %d traces in its table", name, len(n.table.traces))
	}
}

func (c *cluster) stopAll() {
	for name := range maps.Clone(c.nodes) {
		c.stop(name)
	}
	if c.sent != c.accepted {
		c.t.Errorf("OnSent has reported %d spans, and peers have accepted %d", c.sent, c.accepted)
	}
}

func (c *cluster) send(ctx context.Context, name string, message []byte) error {
	c.mu.Lock()
	n, fault := c.nodes[name], c.fault
	c.mu.Unlock()
	if n == nil {
		return errors.New("connection refused")
	}
	if len(message) > 1<<20-1024 {
		return errors.New("request too large")
	}
	if fault != nil {
		if err := fault(ctx); err != nil {
			return err
		}
	}
	return n.Receive(ctx, message, func(ctx context.Context, d ptrace.Traces) error {
		c.mu.Lock()
		c.accepted += d.SpanCount()
		c.mu.Unlock()
		return n.processor.ConsumeTraces(ctx, d)
	})
}

func (c *cluster) countSent(_ otel.Origin, list []ptrace.Traces) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range list {
		c.sent += d.SpanCount()
	}
}

func (c *cluster) receive(_ context.Context, d ptrace.Traces) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d.SpanCount() == 0 {
		c.t.Error("the output has received a request without spans")
	}
	for _, resource := range d.ResourceSpans().All() {
		for _, scope := range resource.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				c.received[span.Name()]++
			}
		}
	}
	return nil
}

func makeTraceID(n int) (id pcommon.TraceID) {
	binary.BigEndian.PutUint64(id[8:], uint64(n)+1)
	return id
}

// makeSpan returns a span, which has an error if its name ends with "!".
func makeSpan(trace int, name string) (ptrace.Traces, ptrace.Span) {
	d := ptrace.NewTraces()
	span := d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	span.SetTraceID(makeTraceID(trace))
	span.SetName(name)
	if strings.HasSuffix(name, "!") {
		span.Status().SetCode(ptrace.StatusCodeError)
	}
	return d, span
}

// route passes spans to a node as the cluster's load balancer does.
func (c *cluster) route(name string, d ptrace.Traces) {
	ctx := metadata.NewIncomingContext(c.t.Context(), metadata.Pairs(loadbalance.RoutingHeader, string(loadbalance.ByTrace)))
	if err := c.getNode(name).processor.ConsumeTraces(ctx, d); err != nil {
		c.t.Error(err)
	}
}

// routeSpans passes spans of a trace to a node, one per request.
func (c *cluster) routeSpans(name string, trace int, spans ...string) {
	for _, span := range spans {
		d, _ := makeSpan(trace, span)
		c.route(name, d)
	}
}

// requireReceived fails the test unless the receiver has exactly these spans, each once.
func (c *cluster) requireReceived(names ...string) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	want := map[string]int{}
	for _, name := range names {
		want[name]++
	}
	if !maps.Equal(c.received, want) {
		c.t.Errorf("the receiver has %.500s, want %.500s", fmt.Sprint(c.received), fmt.Sprint(want))
	}
}

// requireNoTraces fails the test if a node has state about an undecided trace.
func (c *cluster) requireNoTraces() {
	c.t.Helper()
	for name, n := range c.nodes {
		n.table.mu.Lock()
		if t := n.table; len(t.traces)+len(t.dirty)+len(t.pinned)+len(t.unsent) > 0 {
			c.t.Errorf("%s has %d traces, %d dirty, %d pinned, %d unsent decisions", name, len(t.traces), len(t.dirty), len(t.pinned), len(t.unsent))
		}
		n.table.mu.Unlock()
	}
}

// listSuccessiveOwners returns members that own all traces one after the other, and change after the intervals.
func listSuccessiveOwners(names string, intervals ...time.Duration) (members []owner.Member) {
	var from time.Time
	at := time.Now()
	for i, name := range strings.Fields(names) {
		m := owner.Member{Name: name, From: from}
		if i < len(intervals) {
			at = at.Add(intervals[i])
			m.Until, from = at, at
		}
		members = append(members, m)
	}
	return members
}
