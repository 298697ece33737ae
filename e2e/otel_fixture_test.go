package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/encoding/gzip" // divvy compresses

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// An otelFixture is a fixture with an OTLP backend, and a divvy that receives OTLP: gRPC on port 24317,
// HTTP on 24318.
type otelFixture struct {
	*fixture
	*divvy
	backend *otlpBackend
}

// newOtelFixture returns a fixture whose receiver listens. Its divvy does not run yet.
func newOtelFixture(t *testing.T) *otelFixture {
	t.Helper()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	o := &otelFixture{fixture: fx, divvy: fx.newDivvy(), backend: &otlpBackend{t: t, addr: fx.host + ":25317", names: map[string]int{}}}
	o.backend.listen()
	t.Cleanup(o.backend.close)
	return o
}

// formatExporter returns the component otelcol.exporter.otlp.inbox, which sends to the backend.
func (o *otelFixture) formatExporter() string {
	return fmt.Sprintf(`
otelcol.exporter.otlp "inbox" {
  client {
    endpoint = %q

    tls {
      insecure = true
    }
  }

  retry_on_failure {
    initial_interval = "50ms"
    max_interval     = "1s"
  }
}
`, o.backend.addr)
}

// formatReceiver returns the component otelcol.receiver.otlp.in, which forwards spans to next. more
// has extra arguments of its http block.
func (o *otelFixture) formatReceiver(more, next string) string {
	return fmt.Sprintf(`
otelcol.receiver.otlp "in" {
  grpc {
    endpoint = "%[1]s:24317"
  }

  http {
    endpoint = "%[1]s:24318"
    %[2]s
  }

  output {
    traces = [%[3]s.input]
  }
}
`, o.host, more, next)
}

// An otlpBackend is an OTLP server that records the names of the items it accepts.
type otlpBackend struct {
	t    *testing.T
	addr string

	mu     sync.Mutex
	names  map[string]int // number of arrivals
	hang   bool           // requests get no response
	server *grpc.Server
}

// listen starts the server.
func (b *otlpBackend) listen() {
	b.t.Helper()
	l, err := testbed.Listen(b.addr)
	if err != nil {
		b.t.Fatal(err)
	}
	server := grpc.NewServer()
	ptraceotlp.RegisterGRPCServer(server, &traceServer{b: b})
	pmetricotlp.RegisterGRPCServer(server, &metricServer{b: b})
	plogotlp.RegisterGRPCServer(server, &logServer{b: b})
	b.mu.Lock()
	b.server = server
	b.mu.Unlock()
	go func() { _ = server.Serve(l) }()
}

// close stops the server, so that connections are refused.
func (b *otlpBackend) close() {
	b.mu.Lock()
	server := b.server
	b.server = nil
	b.mu.Unlock()
	if server != nil {
		server.Stop()
	}
}

// setHanging sets whether new requests hang.
func (b *otlpBackend) setHanging(yes bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hang = yes
}

// recordNames counts names. If the backend hangs, it blocks until ctx is done instead.
func (b *otlpBackend) recordNames(ctx context.Context, names []string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.hang {
		b.mu.Unlock()
		<-ctx.Done()
		b.mu.Lock()
		return ctx.Err()
	}
	for _, name := range names {
		b.names[name]++
	}
	return nil
}

// listNames returns the distinct received names, sorted.
func (b *otlpBackend) listNames() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Sorted(maps.Keys(b.names))
}

// listMissing returns which of names have not arrived.
func (b *otlpBackend) listMissing(names []string) (list []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range names {
		if b.names[name] == 0 {
			list = append(list, name)
		}
	}
	return list
}

// awaitItems fails the test unless all of names arrive soon.
func (o *otelFixture) awaitItems(names []string) {
	o.fixture.t.Helper()
	var missing []string
	defer func() {
		if len(missing) > 0 {
			o.fixture.t.Errorf("%d of %d items did not arrive, the first: %q", len(missing), len(names), missing[0])
		}
	}()
	o.waitUntil(60*time.Second, "everything arrives", func() bool {
		missing = o.backend.listMissing(names)
		return len(missing) == 0
	})
}

type traceServer struct {
	ptraceotlp.UnimplementedGRPCServer
	b *otlpBackend
}

func (s *traceServer) Export(ctx context.Context, r ptraceotlp.ExportRequest) (ptraceotlp.ExportResponse, error) {
	var names []string
	for _, resource := range r.Traces().ResourceSpans().All() {
		for _, scope := range resource.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				names = append(names, span.Name())
			}
		}
	}
	return ptraceotlp.NewExportResponse(), s.b.recordNames(ctx, names)
}

type metricServer struct {
	pmetricotlp.UnimplementedGRPCServer
	b *otlpBackend
}

func (s *metricServer) Export(ctx context.Context, r pmetricotlp.ExportRequest) (pmetricotlp.ExportResponse, error) {
	var names []string
	for _, resource := range r.Metrics().ResourceMetrics().All() {
		for _, scope := range resource.ScopeMetrics().All() {
			for _, m := range scope.Metrics().All() {
				names = append(names, m.Name())
			}
		}
	}
	return pmetricotlp.NewExportResponse(), s.b.recordNames(ctx, names)
}

type logServer struct {
	plogotlp.UnimplementedGRPCServer
	b *otlpBackend
}

func (s *logServer) Export(ctx context.Context, r plogotlp.ExportRequest) (plogotlp.ExportResponse, error) {
	var names []string
	for _, resource := range r.Logs().ResourceLogs().All() {
		for _, scope := range resource.ScopeLogs().All() {
			for _, l := range scope.LogRecords().All() {
				names = append(names, l.Body().AsString())
			}
		}
	}
	return plogotlp.NewExportResponse(), s.b.recordNames(ctx, names)
}

// A spanSender is a client that sends one span per request, and retries failed requests.
type spanSender struct {
	name string
	post func(context.Context, ptraceotlp.ExportRequest) error

	accepted     []string
	latencies    []time.Duration // of the accepted requests
	maxRetryTime time.Duration   // the longest time from a failure to the next success
	lastErr      error
}

// newSpanRequest returns a request with one span.
func newSpanRequest(name string) ptraceotlp.ExportRequest {
	d := ptrace.NewTraces()
	s := d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	s.SetName(name)
	s.SetTraceID([16]byte{1})
	s.SetSpanID([8]byte{1})
	return ptraceotlp.NewExportRequestFromTraces(d)
}

// newGRPCSender returns a sender that uses gRPC as the SDKs do.
func (o *otelFixture) newGRPCSender(name string) *spanSender {
	o.fixture.t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+o.host+":24317", grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		o.fixture.t.Fatal(err)
	}
	o.fixture.t.Cleanup(func() { conn.Close() })
	client := ptraceotlp.NewGRPCClient(conn)
	return &spanSender{name: name, post: func(ctx context.Context, r ptraceotlp.ExportRequest) error {
		_, err := client.Export(ctx, r)
		return err
	}}
}

// newHTTPSender returns a sender that uses a persistent HTTP connection.
func (o *otelFixture) newHTTPSender(name string) *spanSender {
	transport := &http.Transport{}
	o.fixture.t.Cleanup(transport.CloseIdleConnections)
	return &spanSender{name: name, post: func(ctx context.Context, r ptraceotlp.ExportRequest) error {
		body, err := r.MarshalProto()
		if err != nil {
			return err
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+o.host+":24318/v1/traces", bytes.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/x-protobuf")
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err == nil && resp.StatusCode != http.StatusOK {
			err = errors.New(resp.Status + ": " + string(text))
		}
		return err
	}}
}

// send sends the next span, retrying until it is accepted or ctx is done.
func (s *spanSender) send(ctx context.Context) {
	name := fmt.Sprintf("%s %d", s.name, len(s.accepted))
	var rejected time.Time
	for ctx.Err() == nil {
		begin := time.Now()
		limited, cancel := context.WithTimeout(ctx, 10*time.Second)
		err := s.post(limited, newSpanRequest(name))
		cancel()
		if err == nil {
			s.accepted, s.latencies = append(s.accepted, name), append(s.latencies, time.Since(begin))
			if !rejected.IsZero() {
				s.maxRetryTime = max(s.maxRetryTime, time.Since(rejected))
			}
			return
		}
		if ctx.Err() == nil {
			s.lastErr = err
		}
		if rejected.IsZero() {
			rejected = begin
		}
		sleepContext(ctx, 2*time.Millisecond)
	}
}

// sendFirstSpan sends a span to a divvy that may not be listening yet, and discards the errors.
func (s *spanSender) sendFirstSpan(ctx context.Context) {
	s.send(ctx)
	s.maxRetryTime, s.lastErr = 0, nil
}

// sendContinuously sends spans until ctx is done.
func (s *spanSender) sendContinuously(ctx context.Context) {
	for ctx.Err() == nil {
		s.send(ctx)
		sleepContext(ctx, 5*time.Millisecond)
	}
}

// sleepContext sleeps for d, or until ctx is done.
func sleepContext(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
