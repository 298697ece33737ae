package otlpfarm

import (
	"context"
	"encoding/binary"
	"sync"

	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"
)

// An itemCounter records which items have arrived. It is safe for concurrent use.
type itemCounter struct {
	mu                      sync.Mutex
	arrived, doubled, bytes int64
	seen                    []uint64 // a bit for each item
}

// report returns the numbers of distinct items, duplicates and request bytes received.
func (c *itemCounter) report() (arrived, doubled, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.arrived, c.doubled, c.bytes
}

// countItemLocked counts an item. The caller must hold mu.
func (c *itemCounter) countItemLocked(n uint64) {
	for uint64(len(c.seen)) <= n/64 {
		c.seen = append(c.seen, 0)
	}
	if bit := uint64(1) << (n % 64); c.seen[n/64]&bit == 0 {
		c.seen[n/64] |= bit
		c.arrived++
	} else {
		c.doubled++
	}
}

// registerServers registers OTLP services on s that count the received items.
func (c *itemCounter) registerServers(s *grpc.Server) {
	ptraceotlp.RegisterGRPCServer(s, &traceServer{counter: c})
	pmetricotlp.RegisterGRPCServer(s, &metricsServer{counter: c})
}

type traceServer struct {
	ptraceotlp.UnimplementedGRPCServer
	counter *itemCounter
}

// Export counts spans.
func (s *traceServer) Export(_ context.Context, r ptraceotlp.ExportRequest) (ptraceotlp.ExportResponse, error) {
	s.counter.mu.Lock()
	defer s.counter.mu.Unlock()
	for _, resource := range r.Traces().ResourceSpans().All() {
		for _, scope := range resource.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				id := span.SpanID()
				s.counter.countItemLocked(binary.BigEndian.Uint64(id[:]) - 1)
			}
		}
	}
	return ptraceotlp.NewExportResponse(), nil
}

type metricsServer struct {
	pmetricotlp.UnimplementedGRPCServer
	counter *itemCounter
}

// Export counts data points.
func (s *metricsServer) Export(_ context.Context, r pmetricotlp.ExportRequest) (pmetricotlp.ExportResponse, error) {
	s.counter.mu.Lock()
	defer s.counter.mu.Unlock()
	for _, resource := range r.Metrics().ResourceMetrics().All() {
		for _, scope := range resource.ScopeMetrics().All() {
			for _, m := range scope.Metrics().All() {
				for _, p := range m.Sum().DataPoints().All() {
					s.counter.countItemLocked(uint64(p.IntValue()))
				}
			}
		}
	}
	return pmetricotlp.NewExportResponse(), nil
}

// HandleRPC counts the compressed bytes of requests.
func (c *itemCounter) HandleRPC(_ context.Context, s stats.RPCStats) {
	if in, ok := s.(*stats.InPayload); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.bytes += int64(in.CompressedLength)
	}
}

// TagRPC returns ctx.
func (*itemCounter) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }

// TagConn returns ctx.
func (*itemCounter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

// HandleConn is a no-op.
func (*itemCounter) HandleConn(context.Context, stats.ConnStats) {}
