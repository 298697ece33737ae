package receivers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// newSpan returns traces with one span.
func newSpan(name string) ptrace.Traces {
	d := ptrace.NewTraces()
	d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty().SetName(name)
	return d
}

func firstSpanName(d ptrace.Traces) string {
	return d.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).Name()
}

// startReceiver runs an OTLP/HTTP receiver until the test ends, and returns its URL. The name of a
// span selects the error in errs with which it is rejected.
func startReceiver(t *testing.T, factory func() component.Factory, errs map[string]error) string {
	t.Helper()
	addr := testnet.ReserveAddr(t)
	cfg := factory().CreateDefaultConfig()
	if err := confmap.NewFromStringMap(map[string]any{"protocols": map[string]any{"http": map[string]any{"endpoint": addr}}}).Unmarshal(cfg); err != nil {
		t.Fatal(err)
	}
	next, gate := &otel.Outlet{}, otel.NewGate("end")
	gate.Open(otel.Input{Traces: func(_ context.Context, d ptrace.Traces) error { return errs[firstSpanName(d)] }})
	next.Set(otel.Targets{Traces: []*otel.Gate{gate}})
	running := make(chan error, 10)
	r := runner.New(runner.Config{
		Name: "in", Factory: factory, Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(), Next: next,
		Report: func(err error) { running <- err },
	}, runner.Blueprint{Config: cfg})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		<-done
	})
	if err := <-running; err != nil {
		t.Fatal(err)
	}
	return "http://" + addr
}

func TestResponsesMatchUpstreamReceiver(t *testing.T) {
	errs := map[string]error{
		"later": errors.New("not now"), "never": consumererror.NewPermanent(errors.New("no")),
		"full": status.Error(codes.ResourceExhausted, "too much"), "wrong": status.Error(codes.InvalidArgument, "wrong"),
		"barred": status.Error(codes.PermissionDenied, "you"), "late": context.DeadlineExceeded,
	}
	ours := startReceiver(t, func() component.Factory { return OTLP() }, errs)
	theirs := startReceiver(t, func() component.Factory { return otlpreceiver.NewFactory() }, errs)
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	send := func(url, method, path, format, body string) string {
		req, err := http.NewRequest(method, url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", format)
		resp, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		compact := strings.Join(strings.Fields(string(text)), "") // protojson writes spaces at random
		return fmt.Sprintf("%s %s %q", resp.Status, strings.TrimSuffix(resp.Header.Get("Content-Type"), "; charset=utf-8"), compact)
	}
	f := func(method, path, format, body string) {
		t.Helper()
		got, want := send(ours, method, path, format, body), send(theirs, method, path, format, body)
		// The library sets an empty partial success, which OTLP forbids after a full success.
		if strings.HasPrefix(want, "200 ") {
			want = strings.NewReplacer(`\"partialSuccess\":{}`, "", `\x00`, "").Replace(want)
		}
		if got != want {
			t.Errorf("%s %s %s %.60q:\n got %s\nwant %s", method, path, format, body, got, want)
		}
	}
	for _, name := range []string{"taken", "later", "never", "full", "wrong", "barred", "late"} {
		text := fmt.Sprintf(`{"resourceSpans": [{"scopeSpans": [{"spans": [{"name": %q}]}]}]}`, name)
		f("POST", "/v1/traces", "application/json", text)
		payload, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(newSpan(name))
		if err != nil {
			t.Fatal(err)
		}
		f("POST", "/v1/traces", "application/x-protobuf", string(payload))
	}
	f("POST", "/v1/traces", "application/json; charset=utf-8", "{}")
	f("POST", "/v1/traces", "application/json", "{")
	f("POST", "/v1/traces", "application/x-protobuf", "\xff\xff")
	f("POST", "/v1/traces", "text/plain", "")
	f("GET", "/v1/traces", "", "")

	// The library's 404 gives no reason.
	if got := send(ours, "POST", "/v1/logs", "application/json", "{}"); !strings.HasPrefix(got, "404 ") || !strings.Contains(got, "nologs") {
		t.Errorf("a signal without an output: %s", got)
	}

	// The library responds with 400, after which senders drop the data instead of splitting it.
	if got := send(ours, "POST", "/v1/traces", "application/x-protobuf", strings.Repeat("x", 20<<20+1)); !strings.HasPrefix(got, "413 ") {
		t.Errorf("a body above the limit: %.200s; want 413", got)
	}
}
