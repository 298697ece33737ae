// Package componenttest runs a single component in a test, without a pipeline.
package componenttest

import (
	"context"
	"log/slog"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
)

// Timeout limits each wait. A passing test never reaches it.
const Timeout = 20 * time.Second

// Evaluate decodes the body of a block into v. The body may refer to vars, and to sink, a receiver
// that discards all samples.
func Evaluate(t *testing.T, body string, v any, vars map[string]any) error {
	t.Helper()
	file, err := parser.ParseFile(t.Name(), []byte(body))
	if err != nil {
		t.Fatalf("parse %q: %v", body, err)
	}

	scope := map[string]any{"sink": args.Receiver{Sink: telemetry.Fanout(nil)}}
	maps.Copy(scope, vars)
	return vm.New(file).Evaluate(vm.NewScope(scope), v)
}

// A Fixture is a component under test, with arguments of type A.
type Fixture[A any] struct {
	T        *testing.T
	Instance component.Instance[A]
	Registry *prometheus.Registry
	Exports  chan any
	vars     map[string]any
}

// NewEnv returns a component environment, its registry and the channel that receives its exports.
func NewEnv(t *testing.T) (component.Env, *prometheus.Registry, chan any) {
	reg := prometheus.NewRegistry()
	exports := make(chan any, 1024)
	return component.Env{
		ID:         "kind.test.default",
		Log:        slog.New(slog.DiscardHandler),
		Dir:        t.TempDir(),
		Registry:   reg,
		Gatherer:   reg,
		Export:     func(v any) { exports <- v },
		Self:       "node",
		MemoryAddr: "divvy.internal:12345",
		HTTPPath:   "/api/v0/component/kind.test.default/",
	}, reg, exports
}

// Start builds a component and runs it until the test ends. The test fails if it does not stop
// then.
func Start[A any](
	t *testing.T, build func(component.Env, A) (component.Instance[A], error), body string, vars map[string]any,
) *Fixture[A] {
	t.Helper()

	e, reg, exports := NewEnv(t)
	f := &Fixture[A]{T: t, Registry: reg, Exports: exports, vars: vars}
	var err error
	if f.Instance, err = build(e, f.decode(body)); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- f.Instance.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		select {
		case err := <-done:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(Timeout):
			t.Error("Run does not return when its context is cancelled")
		}
	})
	return f
}

func (f *Fixture[A]) decode(body string) A {
	f.T.Helper()
	var a A
	if err := Evaluate(f.T, body, &a, f.vars); err != nil {
		f.T.Fatal(err)
	}
	return a
}

// Update changes the arguments.
func (f *Fixture[A]) Update(body string) error {
	f.T.Helper()
	return f.Instance.Update(f.decode(body))
}

// AwaitExport returns the first matching export.
func AwaitExport[X, A any](f *Fixture[A], matches func(X) bool) X {
	f.T.Helper()
	timeout := time.After(Timeout)
	for {
		select {
		case v := <-f.Exports:
			if x := v.(X); matches(x) {
				return x
			}
		case <-timeout:
			f.T.Fatal("timeout while waiting for a matching export")
		}
	}
}

// AwaitHealth polls until the component has this state and its health message contains message.
func AwaitHealth[A any](f *Fixture[A], state component.HealthState, message string) {
	f.T.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()

	deadline := time.Now().Add(Timeout)
	for range tick.C {
		h := f.Instance.(component.Healther).Health()
		if h.State == state && strings.Contains(h.Message, message) {
			return
		}
		if time.Now().After(deadline) {
			f.T.Fatalf("health is %s %q; want %s %q", h.State, h.Message, state, message)
		}
	}
}

// ReadGauge returns the value of a metric without labels, or -1.
func (f *Fixture[A]) ReadGauge(name string) float64 {
	f.T.Helper()
	families, err := f.Registry.Gather()
	if err != nil {
		f.T.Fatal(err)
	}

	for _, family := range families {
		if family.GetName() == name {
			return family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	return -1
}

// Secret is a secret value for use in arguments.
const Secret = alloytypes.Secret("hush")

// HasContent returns a predicate that matches an export with this content.
func HasContent(text string, secret bool) func(adapter.ContentExport) bool {
	return func(x adapter.ContentExport) bool {
		return x.Content == alloytypes.OptionalSecret{IsSecret: secret, Value: text}
	}
}

// WriteFile creates or replaces a file.
func WriteFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
