package loki

import (
	"context"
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
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// decodeWriteArguments decodes the body of a loki.write block.
func decodeWriteArguments(t *testing.T, body string) (any, error) {
	t.Helper()
	file, err := parser.ParseFile(t.Name(), []byte(body))
	if err != nil {
		t.Fatalf("parse %q: %v", body, err)
	}
	v := reflect.New(Write().Arguments())
	err = vm.New(file).Evaluate(vm.NewScope(nil), v.Interface())
	return v.Elem().Interface(), err
}

// An appended line arrives with the configured headers, and is counted in the metrics that
// dashboards use.
func TestWriteDelivers(t *testing.T) {
	model, header := loki.New(loki.Config{}), make(chan http.Header, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header <- r.Header
		model.ServeHTTP(w, r)
	}))
	defer server.Close()
	a, err := decodeWriteArguments(t, `
		external_labels = { cluster = "eu" }
		endpoint {
			url        = "`+server.URL+`/loki/api/v1/push"
			tenant_id  = "team"
			batch_size = "100KB"
			headers    = { "X-Team" = "shop", "Content-Type" = "text/plain" }
			basic_auth { username = "u"
				password = "p" }
			queue_config { capacity = "1MiB" }
		}
		wal { enabled = true }`)
	if err != nil {
		t.Fatal(err)
	}
	registry, exports := prometheus.NewRegistry(), writeExports{}
	c, err := Write().Build(component.Env{
		ID: "loki.write.test", Log: slog.New(slog.DiscardHandler), Dir: t.TempDir(), Registry: registry,
		Export: func(v any) { exports = v.(writeExports) }, Self: "node", Drain: 10 * time.Second,
	}, a)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- c.Run(ctx) }()
	line := logs.Entry{Stream: &logs.Stream{Labels: labels.FromStrings("app", "shop")}, Time: time.Now().UnixNano(), Line: []byte("x")}
	if err := exports.Receiver.Sink.Append(ctx, []logs.Entry{line}); err != nil {
		t.Fatal(err)
	}
	h := <-header
	if h.Get("X-Scope-OrgID") != "team" || h.Get("X-Team") != "shop" || h.Get("Content-Type") != "application/x-protobuf" || !strings.HasPrefix(h.Get("Authorization"), "Basic ") {
		t.Errorf("headers %v", h)
	}
	cancel() // the request in flight finishes first
	if err := <-done; err != nil {
		t.Error(err)
	}
	if got := model.Lines(); len(got) != 1 || got[0].Labels != `{app="shop", cluster="eu"}` {
		t.Errorf("got %v", got)
	}
	page := scrapeRegistry(t, registry)
	for _, want := range []string{
		`loki_write_sent_entries_total{host="HOST",tenant="team"} 1`,
		`loki_write_dropped_entries_total{host="HOST",reason="line_too_long",tenant="team"} 0`,
		`loki_write_request_duration_seconds_count{host="HOST",status_code="204",tenant="team"} 1`,
		`loki_write_entry_propagation_latency_seconds_count{host="HOST",tenant="team"} 1`,
		`loki_write_request_size_bytes_count{host="HOST",tenant="team"} 1`,
		`loki_write_batch_retries_total{host="HOST",tenant="team"} 0`,
		`divvy_loki_write_backlog_lines{`,
	} {
		want = strings.ReplaceAll(want, "HOST", strings.TrimPrefix(server.URL, "http://"))
		if !strings.Contains(page, want) {
			t.Errorf("no %s in\n%s", want, page)
		}
	}
}

// scrapeRegistry returns the metrics of registry in the text format.
func scrapeRegistry(t *testing.T, registry *prometheus.Registry) string {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(&page, f); err != nil {
			t.Fatal(err)
		}
	}
	return page.String()
}

// Invalid arguments are rejected with a remedy.
func TestWriteArgumentsAreValidated(t *testing.T) {
	f := func(body, want string) {
		t.Helper()
		if _, err := decodeWriteArguments(t, body); (err == nil && want != "") || (err != nil && (want == "" || !strings.Contains(err.Error(), want))) {
			t.Errorf("%s: %v; want %q", body, err, want)
		}
	}
	f(`endpoint { url = "http://a/" }`, "")
	f(`endpoint { url = "http://a/" }`+"\n"+`endpoint { url = "http://a/"`+"\n"+`tenant_id = "b" }`, "")
	f(``, "add an endpoint block")
	f(`endpoint { url = "http://a/" }`+"\n"+`endpoint { url = "http://a/" }`, "is there twice")
	f(`endpoint { url = "http://a/"`+"\n"+`batch_size = "1 line" }`, "unknown unit")
	f(`endpoint { url = "http://a/"`+"\n"+`batch_wait = "-1s" }`, "batch_wait is -1s")
	f(`endpoint { url = "http://a/"`+"\n"+`tenant_id = "a\nb" }`, "tenant_id")
	f(`endpoint { url = "http://a/"`+"\n"+`queue_config { min_shards = -1 } }`, "min_shards")
	f(`endpoint { url = "http://a/" }`+"\n"+`wal { max_bytes = -1 }`, "max_bytes")
	f(`endpoint { url = "http://a/" }`+"\n"+`max_streams = -1`, "max_streams")
}

func TestWriteReportsEndpoints(t *testing.T) {
	a, err := decodeWriteArguments(t, `endpoint { url = "http://a/"`+"\n"+`name = "b" }`)
	if err != nil {
		t.Fatal(err)
	}
	c, err := newWrite(component.Env{ID: "loki.write.test", Dir: t.TempDir(), Export: func(any) {}}, a.(writeArguments))
	if err != nil {
		t.Fatal(err)
	}
	w := c.(*lokiWrite)
	got := w.Endpoints()
	if want := (status.Endpoint{Component: "loki.write.test", Name: "b", URL: "http://a/", Unit: "lines"}); len(got) != 1 || got[0].Component != want.Component || got[0].Name != want.Name || got[0].Unit != want.Unit {
		t.Errorf("got %+v; want %+v", got, want)
	}
	if d := w.DebugInfo().(writeDebug); len(d.Endpoints) != 1 || w.Primed() || w.History("b") != nil || w.Health().State != component.Healthy {
		t.Errorf("debug info %+v, health %v", d, w.Health())
	}
}
