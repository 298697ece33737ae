package exporter

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/exporters/connguard"
	"github.com/divvy-collector/divvy/pipeline/component"
)

func TestMain(m *testing.M) {
	connguard.ReplaceDrivers() // as cmd/divvy does
	httpauth.ConfigureLibraries()

	goleak.VerifyTestMain(m,
		// Third-party exporters leave connections open until their idle timeout.
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"),
		// cAdvisor leaks these goroutines.
		goleak.IgnoreAnyFunction("github.com/google/cadvisor/utils/oomparser.(*OomParser).StreamOoms"),
		goleak.IgnoreAnyFunction("github.com/divvy-collector/divvy/exporters/cadvisor.countKills"),
		goleak.IgnoreAnyFunction("github.com/euank/go-kmsg-parser/kmsgparser.(*parser).Parse.func1"),
		goleak.IgnoreAnyFunction("k8s.io/utils/inotify.(*Watcher).readEvents"),
	)
}

// testTimeout bounds every wait; a passing test never reaches it.
const testTimeout = time.Minute

// A testExporter is a running component under test.
type testExporter struct {
	component.Running
	t       testing.TB
	kind    component.Kind
	targets []map[string]string // the latest export
}

// decodeArguments returns the arguments in the body of a block.
func decodeArguments(t testing.TB, kind component.Kind, body string) (any, error) {
	t.Helper()
	file, err := parser.ParseFile(t.Name(), []byte(body))
	if err != nil {
		t.Fatalf("parse %q: %v", body, err)
	}
	v := reflect.New(kind.Arguments())
	err = vm.New(file).Evaluate(vm.NewScope(nil), v.Interface())
	return v.Elem().Interface(), err
}

func newTestEnv(t testing.TB) component.Env {
	return component.Env{
		Log:        slog.New(slog.NewTextHandler(t.Output(), nil)),
		Dir:        t.TempDir(),
		Gatherer:   prometheus.NewRegistry(),
		MemoryAddr: "divvy.internal:12345",
		Export:     func(any) {},
	}
}

// startExporter builds a component and runs it until the test ends; then it must stop.
func startExporter(t testing.TB, kind component.Kind, body string) *testExporter {
	t.Helper()
	return startExporterWithLog(t, kind, body, slog.New(slog.NewTextHandler(t.Output(), nil)))
}

func startExporterWithLog(t testing.TB, kind component.Kind, body string, log *slog.Logger) *testExporter {
	t.Helper()
	a, err := decodeArguments(t, kind, body)
	if err != nil {
		t.Fatal(err)
	}
	e := &testExporter{t: t, kind: kind}
	env := newTestEnv(t)
	env.Log = log
	env.ID, env.HTTPPath = kind.Name+".a", "/api/v0/component/"+kind.Name+".a/"
	env.Export = func(x any) {
		e.targets = nil
		for _, target := range x.(Exports).Targets {
			e.targets = append(e.targets, target.Target.Map())
		}
	}
	if e.Running, err = kind.Build(env, a); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- e.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		select {
		case err := <-done:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(testTimeout):
			t.Error("Run does not return when its context is cancelled")
		}
	})
	return e
}

// update changes the arguments.
func (e *testExporter) update(body string) {
	e.t.Helper()
	a, err := decodeArguments(e.t, e.kind, body)
	if err == nil {
		err = e.Update(a)
	}
	if err != nil {
		e.t.Fatal(err)
	}
}

// get returns the response to a scrape with the given query string.
func (e *testExporter) get(query string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r := httptest.NewRequest(http.MethodGet, "/metrics"+query, nil)
	r.Header.Set("X-Prometheus-Scrape-Timeout-Seconds", fmt.Sprint(testTimeout.Seconds()))
	e.Handler().ServeHTTP(w, r)
	return w
}

// scrape returns the response body, and checks that each of lines is the prefix of a line in it.
func (e *testExporter) scrape(query string, lines ...string) string {
	e.t.Helper()
	w := e.get(query)
	page := "\n" + w.Body.String()
	for _, line := range lines {
		if !strings.Contains(page, "\n"+line) {
			e.t.Errorf("status %d, no line begins with %q", w.Code, line)
		}
	}
	return page
}
