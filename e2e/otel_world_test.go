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

	"github.com/divvy-collector/divvy/internal/testbed"
)

// An otelWorld is a world with a receiver of OTLP, and a divvy that takes OTLP: gRPC at
// port 4317, HTTP at 4318.
type otelWorld struct {
	*world
	*divvy
	inbox *inbox
}

// newOtelWorld returns a world whose receiver listens. Its divvy does not run yet.
func newOtelWorld(t *testing.T) *otelWorld {
	t.Helper()
	w := newWorld(t, testbed.FleetConfig{Targets: 1})
	o := &otelWorld{world: w, divvy: w.newDivvy(), inbox: &inbox{t: t, addr: w.host + ":5317", names: map[string]int{}}}
	o.inbox.listen()
	t.Cleanup(o.inbox.close)
	return o
}

// toInbox is the component otelcol.exporter.otlp.inbox, which sends to the receiver.
func (o *otelWorld) toInbox() string {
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
`, o.inbox.addr)
}

// takes is the component otelcol.receiver.otlp.in with more arguments of the block http,
// which sends spans to the component that is named.
func (o *otelWorld) takes(more, next string) string {
	return fmt.Sprintf(`
otelcol.receiver.otlp "in" {
  grpc {
    endpoint = "%[1]s:4317"
  }

  http {
    endpoint = "%[1]s:4318"
    %[2]s
  }

  output {
    traces = [%[3]s.input]
  }
}
`, o.host, more, next)
}

// An inbox is a receiver of OTLP that notes the names of what it has taken.
type inbox struct {
	t    *testing.T
	addr string

	mu     sync.Mutex
	names  map[string]int // how often each came
	hang   bool           // requests are not answered
	server *grpc.Server
}

// listen lets it listen.
func (b *inbox) listen() {
	b.t.Helper()
	l, err := testbed.Listen(b.addr)
	if err != nil {
		b.t.Fatal(err)
	}
	server := grpc.NewServer()
	ptraceotlp.RegisterGRPCServer(server, &spansTo{b: b})
	pmetricotlp.RegisterGRPCServer(server, &metricsTo{b: b})
	plogotlp.RegisterGRPCServer(server, &linesTo{b: b})
	b.mu.Lock()
	b.server = server
	b.mu.Unlock()
	go func() { _ = server.Serve(l) }()
}

// close lets connections be refused.
func (b *inbox) close() {
	b.mu.Lock()
	server := b.server
	b.server = nil
	b.mu.Unlock()
	if server != nil {
		server.Stop()
	}
}

// hangs says whether requests get no answer from now on.
func (b *inbox) hangs(yes bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hang = yes
}

// take notes names, unless it hangs.
func (b *inbox) take(ctx context.Context, names []string) error {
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

// list returns what has arrived, each once.
func (b *inbox) list() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Sorted(maps.Keys(b.names))
}

// missing returns which of names have not arrived.
func (b *inbox) missing(names []string) (list []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range names {
		if b.names[name] == 0 {
			list = append(list, name)
		}
	}
	return list
}

// has fails the test unless all of names arrive soon.
func (o *otelWorld) has(names []string) {
	o.world.t.Helper()
	var missing []string
	defer func() {
		if len(missing) > 0 {
			o.world.t.Errorf("%d of %d items did not arrive, the first: %q", len(missing), len(names), missing[0])
		}
	}()
	o.until(60*time.Second, "everything arrives", func() bool {
		missing = o.inbox.missing(names)
		return len(missing) == 0
	})
}

type spansTo struct {
	ptraceotlp.UnimplementedGRPCServer
	b *inbox
}

func (s *spansTo) Export(ctx context.Context, r ptraceotlp.ExportRequest) (ptraceotlp.ExportResponse, error) {
	var names []string
	for _, of := range r.Traces().ResourceSpans().All() {
		for _, scope := range of.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				names = append(names, span.Name())
			}
		}
	}
	return ptraceotlp.NewExportResponse(), s.b.take(ctx, names)
}

type metricsTo struct {
	pmetricotlp.UnimplementedGRPCServer
	b *inbox
}

func (s *metricsTo) Export(ctx context.Context, r pmetricotlp.ExportRequest) (pmetricotlp.ExportResponse, error) {
	var names []string
	for _, of := range r.Metrics().ResourceMetrics().All() {
		for _, scope := range of.ScopeMetrics().All() {
			for _, m := range scope.Metrics().All() {
				names = append(names, m.Name())
			}
		}
	}
	return pmetricotlp.NewExportResponse(), s.b.take(ctx, names)
}

type linesTo struct {
	plogotlp.UnimplementedGRPCServer
	b *inbox
}

func (s *linesTo) Export(ctx context.Context, r plogotlp.ExportRequest) (plogotlp.ExportResponse, error) {
	var names []string
	for _, of := range r.Logs().ResourceLogs().All() {
		for _, scope := range of.ScopeLogs().All() {
			for _, l := range scope.LogRecords().All() {
				names = append(names, l.Body().AsString())
			}
		}
	}
	return plogotlp.NewExportResponse(), s.b.take(ctx, names)
}

// A sender is a program that sends spans, one a request. What is not taken it sends again.
type sender struct {
	name string
	post func(context.Context, ptraceotlp.ExportRequest) error

	taken   []string
	took    []time.Duration // each request that was taken
	refused time.Duration   // the longest time from a refusal until a request was taken
	last    error           // that it met
}

// spans returns a request with one span.
func spans(name string) ptraceotlp.ExportRequest {
	d := ptrace.NewTraces()
	s := d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	s.SetName(name)
	s.SetTraceID([16]byte{1})
	s.SetSpanID([8]byte{1})
	return ptraceotlp.NewExportRequestFromTraces(d)
}

// overGRPC returns a sender that uses gRPC as the SDKs do.
func (o *otelWorld) overGRPC(name string) *sender {
	o.world.t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+o.host+":4317", grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		o.world.t.Fatal(err)
	}
	o.world.t.Cleanup(func() { conn.Close() })
	client := ptraceotlp.NewGRPCClient(conn)
	return &sender{name: name, post: func(ctx context.Context, r ptraceotlp.ExportRequest) error {
		_, err := client.Export(ctx, r)
		return err
	}}
}

// overHTTP returns a sender that uses HTTP, with a connection that it keeps.
func (o *otelWorld) overHTTP(name string) *sender {
	transport := &http.Transport{}
	o.world.t.Cleanup(transport.CloseIdleConnections)
	return &sender{name: name, post: func(ctx context.Context, r ptraceotlp.ExportRequest) error {
		body, err := r.MarshalProto()
		if err != nil {
			return err
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+o.host+":4318/v1/traces", bytes.NewReader(body))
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

// send sends one more span until it is taken, or ctx is done.
func (s *sender) send(ctx context.Context) {
	name := fmt.Sprintf("%s %d", s.name, len(s.taken))
	var refused time.Time
	for ctx.Err() == nil {
		begin := time.Now()
		limited, cancel := context.WithTimeout(ctx, 10*time.Second)
		err := s.post(limited, spans(name))
		cancel()
		if err == nil {
			s.taken, s.took = append(s.taken, name), append(s.took, time.Since(begin))
			if !refused.IsZero() {
				s.refused = max(s.refused, time.Since(refused))
			}
			return
		}
		if ctx.Err() == nil {
			s.last = err
		}
		if refused.IsZero() {
			refused = begin
		}
		rest(ctx, 2*time.Millisecond)
	}
}

// meets sends a span to a divvy that has just started, and may not listen yet.
func (s *sender) meets(ctx context.Context) {
	s.send(ctx)
	s.refused, s.last = 0, nil
}

// flow sends all the time until ctx is done.
func (s *sender) flow(ctx context.Context) {
	for ctx.Err() == nil {
		s.send(ctx)
		rest(ctx, 5*time.Millisecond)
	}
}

// rest lets d pass, or less if ctx is done.
func rest(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
