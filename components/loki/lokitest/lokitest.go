// Package lokitest runs loki.* components in tests, and records their lines.
package lokitest

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// WaitTimeout limits the wait for an event that must occur.
const WaitTimeout = 20 * time.Second

// DecodeArguments decodes the body of a component block, which may refer to vars.
func DecodeArguments(t *testing.T, kind component.Kind, body string, vars map[string]any) (any, error) {
	t.Helper()
	file, err := parser.ParseFile(t.Name(), []byte(body))
	if err != nil {
		t.Fatalf("parse %q: %v", body, err)
	}
	v := reflect.New(kind.Arguments())
	err = vm.New(file).Evaluate(vm.NewScope(vars), v.Interface())
	return v.Elem().Interface(), err
}

// CheckGoroutineLeaks fails a test that leaks goroutines. Call it first.
func CheckGoroutineLeaks(t *testing.T) {
	before := goleak.IgnoreCurrent()

	// After a request whose body it has not read to the end, net/http sleeps for 500 ms, which is longer
	// than goleak waits. The handler has returned by then, and the goroutine ends by itself.
	lingering := goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait")
	t.Cleanup(func() { goleak.VerifyNone(t, before, lingering) })
}

// A Component is a component under test.
type Component struct {
	component.Running
	t        *testing.T
	kind     component.Kind
	registry *prometheus.Registry
	Exports  any // the latest value
	Stop     func()
}

// StartComponent builds a component and runs it until the test ends, or Stop is called.
func StartComponent(t *testing.T, kind component.Kind, body string, vars map[string]any) *Component {
	t.Helper()
	a, err := DecodeArguments(t, kind, body, vars)
	if err != nil {
		t.Fatal(err)
	}
	c := &Component{t: t, kind: kind, registry: prometheus.NewRegistry()}
	c.Running, err = kind.Build(component.Env{
		ID: kind.Name + ".test", Log: slog.New(slog.DiscardHandler), Dir: t.TempDir(), Registry: c.registry,
		Export: func(v any) { c.Exports = v }, Self: "node", Drain: time.Second,
	}, a)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	c.Stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(c.Stop)
	return c
}

// Update changes the arguments.
func (c *Component) Update(body string, vars map[string]any) {
	c.t.Helper()
	a, err := DecodeArguments(c.t, c.kind, body, vars)
	if err == nil {
		err = c.Running.Update(a)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// WaitFor polls ok every millisecond until it returns true.
func WaitFor(t *testing.T, description string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(WaitTimeout); !ok(); <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("%s: not within %s", description, WaitTimeout)
		}
	}
}

// AwaitHealthy returns c once it is healthy.
func (c *Component) AwaitHealthy() *Component {
	c.t.Helper()
	WaitFor(c.t, "the server listens", func() bool { h, _ := c.Health(); return h.State == component.Healthy })
	return c
}

// HasMetric reports whether the component's metrics contain the line.
func (c *Component) HasMetric(line string) bool {
	all, err := c.registry.Gather()
	if err != nil {
		c.t.Fatal(err)
	}
	var b strings.Builder
	for _, f := range all {
		if _, err := expfmt.MetricFamilyToText(&b, f); err != nil {
			c.t.Fatal(err)
		}
	}
	return strings.Contains(b.String(), line+"\n")
}

// A TextSink records lines as text.
type TextSink struct {
	mu  sync.Mutex
	got []string
}

// Append implements logs.Sink.
func (s *TextSink) Append(_ context.Context, list []logs.Entry) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range list {
		s.got = append(s.got, fmt.Sprintf("%s %s", e.Stream.Labels, e.Line))
	}
	return nil
}

// Lines returns the lines so far.
func (s *TextSink) Lines() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.got...)
}

// AwaitForwarded waits until the ledger has n forwarded lines and no other counts.
func AwaitForwarded(t *testing.T, flow *live.Flow, n int) {
	t.Helper()
	WaitFor(t, "the balance is right", func() bool { return flow.Ledger().CountAdded(accounting.Lines) == accounting.Counts{Out: int64(n)} })
}

// A Recorder is a sink that records lines.
type Recorder struct {
	mu    sync.Mutex
	Lines []string
}

// Append implements logs.Sink.
func (r *Recorder) Append(_ context.Context, list []logs.Entry) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range list {
		r.Lines = append(r.Lines, e.Stream.Labels.String()+" "+string(e.Line))
	}
	return nil
}

// DecodeBlock returns the arguments in body, and the diagnostics as "line: message".
func DecodeBlock(t *testing.T, kind component.Kind, body string, vars map[string]any) (any, []string) {
	t.Helper()
	file, err := parser.ParseFile("x", []byte("x \"y\" {\n"+body+"\n}\n"))
	if err != nil {
		t.Fatal(err)
	}
	v, ds := graph.Decode(file.Body[0].(*ast.BlockStmt), kind.Arguments(), vars)
	var out []string
	for _, d := range ds {
		out = append(out, fmt.Sprintf("%d: %s", d.StartPos.Line-1, d.Message))
	}
	return v, out
}

// A NotifyingSink records lines with their labels and signals each Append.
type NotifyingSink struct {
	Mu       sync.Mutex
	Got      []string
	Appended chan struct{}
}

// Append implements logs.Sink.
func (s *NotifyingSink) Append(_ context.Context, list []logs.Entry) error {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for _, e := range list {
		s.Got = append(s.Got, e.Stream.Labels.String()+" "+string(e.Line))
	}
	syncs.Notify(s.Appended)
	return nil
}
