package pyroscope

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
	"github.com/prometheus/common/expfmt"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/receivers/pyroscope"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// waitTimeout bounds each wait. A passing test never reaches it.
const waitTimeout = 20 * time.Second

// decodeArguments decodes the body of a component block, which may refer to vars.
func decodeArguments(t *testing.T, kind component.Kind, body string, vars map[string]any) (any, error) {
	t.Helper()
	file, err := parser.ParseFile(t.Name(), []byte(body))
	if err != nil {
		t.Fatalf("parse %q: %v", body, err)
	}
	v := reflect.New(kind.Arguments())
	err = vm.New(file).Evaluate(vm.NewScope(vars), v.Interface())
	return v.Elem().Interface(), err
}

// A testComponent is a component under test.
type testComponent struct {
	component.Running
	registry *prometheus.Registry
	exports  any // the latest value
}

// startComponent builds a component and runs it until the test ends.
func startComponent(t *testing.T, kind component.Kind, body string, vars map[string]any) *testComponent {
	t.Helper()
	a, err := decodeArguments(t, kind, body, vars)
	if err != nil {
		t.Fatal(err)
	}
	c := &testComponent{registry: prometheus.NewRegistry()}
	c.Running, err = kind.Build(component.Env{
		ID: kind.Name + ".test", Log: slog.New(slog.DiscardHandler), Dir: t.TempDir(), Registry: c.registry,
		Export: func(v any) { c.exports = v }, Self: "node", Drain: time.Second,
	}, a)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return c
}

// waitFor polls ok every millisecond until it returns true.
func waitFor(t *testing.T, description string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(waitTimeout); !ok(); <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("%s: not within %s", description, waitTimeout)
		}
	}
}

// gatherMetrics returns the component's metrics in the text format.
func (c *testComponent) gatherMetrics(t *testing.T) string {
	t.Helper()
	all, err := c.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for _, f := range all {
		if _, err := expfmt.MetricFamilyToText(&b, f); err != nil {
			t.Fatal(err)
		}
	}
	return b.String()
}

// A profile passes through pyroscope.receive_http, pyroscope.relabel and pyroscope.write to the
// server, and each component counts it.
func TestProfilesPassFromEndToEnd(t *testing.T) {
	server := pyroscope.New()
	srv := httptest.NewServer(server)
	defer srv.Close()
	out := startComponent(t, Write(), fmt.Sprintf("external_labels = {cluster = \"eu\"}\nendpoint {\n url = %q\n}", srv.URL), nil)
	rules := startComponent(t, Relabel(), `forward_to = [out]
rule {
	source_labels = ["zone"]
	regex = "test"
	action = "drop"
}
rule {
	target_label = "via"
	replacement = "divvy"
}`, map[string]any{"out": out.exports.(writeExports).Receiver})
	port := testnet.ReservePort(t)
	in := startComponent(t, ReceiveHTTP(), fmt.Sprintf("forward_to = [rules]\nhttp {\n listen_address = \"127.0.0.1\"\n listen_port = %d\n}", port),
		map[string]any{"rules": rules.exports.(relabelExports).Receiver})
	waitFor(t, "the server listens", func() bool { h, _ := in.Health(); return h.State == component.Healthy })
	waitFor(t, "the queue is open", out.Primed)

	transport := &http.Transport{DisableKeepAlives: true}
	for _, name := range []string{"shop", "shop{zone=test}"} {
		req, err := http.NewRequest(http.MethodPost, fmt.Sprintf("http://127.0.0.1:%d/ingest?from=1&name=%s", port, name), strings.NewReader("a;b 1\n"))
		if err != nil {
			t.Fatal(err)
		}
		resp, err := (&http.Client{Transport: transport}).Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Errorf("%s: status %d", name, resp.StatusCode)
		}
	}
	waitFor(t, "the profile arrives", func() bool { return len(server.Pushes()) == 1 })
	if got := server.Pushes()[0].URL; got != "/ingest?from=1&name=shop%7Bcluster%3Deu%2Cservice_name%3Dshop%2Cvia%3Ddivvy%7D" {
		t.Errorf("pushed to %s", got)
	}
	waitFor(t, "it is counted", func() bool { return out.DebugInfo().(writeDebug).Endpoints[0].Sent == 1 })
	expectMetric := func(c *testComponent, want string) {
		t.Helper()
		if text := c.gatherMetrics(t); !strings.Contains(text, want+"\n") {
			t.Errorf("%q is not in:\n%s", want, text)
		}
	}
	expectMetric(out, fmt.Sprintf("pyroscope_write_sent_profiles_total{endpoint=%q} 1", srv.URL))
	expectMetric(rules, "pyroscope_relabel_profiles_dropped 1")
	expectMetric(in, `pyroscope_receive_http_request_duration_seconds_count{method="POST",route="ingest",status_code="200",ws="false"} 2`)
	if d, ok := out.Running.As[component.Deliverer](); !ok || d.Endpoints()[0].Units() != "profiles" {
		t.Error("the endpoint is not on the page of endpoints")
	}
}

// The error for an invalid configuration states the reason.
func TestInvalidArgumentsAreRejected(t *testing.T) {
	f := func(kind component.Kind, body, want string) {
		t.Helper()
		if _, err := decodeArguments(t, kind, body, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %q gives %v; want %q", kind.Name, body, err, want)
		}
	}
	f(Write(), "endpoint {\n url = \"http://a\"\n}\nendpoint {\n url = \"http://a\"\n}", "is there twice")
	f(Write(), "endpoint {\n url = \"http://a\"\n min_backoff_period = \"-1ms\"\n}", "min_backoff_period")
	f(Write(), `wal { max_bytes = -1 }`, "max_bytes must not be negative")
	f(Write(), `external_labels = {a = "\xff"}`, "external_labels")
	f(Relabel(), "forward_to = []\nmax_cache_size = 0", "max_cache_size")
	f(ReceiveHTTP(), "forward_to = []\ngraceful_shutdown_timeout = \"-1s\"", "graceful_shutdown_timeout")
	f(ReceiveHTTP(), "forward_to = []\nhttp { listen_port = 70000 }", "listen_port")
}
