package otlpfarm

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

// perRequest is the number of items in a request. It equals the SDKs' batch size for spans.
const perRequest = 512

// A loadGenerator holds the state shared by all senders.
type loadGenerator struct {
	Config
	next atomic.Uint64 // number of the next request
	sent atomic.Int64  // accepted items

	mu     sync.RWMutex // read-locked while a request is in flight
	paused bool
}

// pause stops the senders. When it returns, no request is in flight.
func (g *loadGenerator) pause() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.paused = true
}

// runSender sends requests at a steady rate until the generator is paused.
func (g *loadGenerator) runSender(sender int) error {
	conn, err := grpc.NewClient("passthrough:///"+g.To, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	if err != nil {
		return err
	}
	defer conn.Close()
	export := g.newExportFunc(conn, sender)
	tick := time.NewTicker(time.Duration(float64(perRequest*g.Senders) / float64(g.Rate) * float64(time.Second)))
	defer tick.Stop()
	for range tick.C {
		if done, err := g.sendRequest(export); done || err != nil {
			return err
		}
	}
	return nil
}

// sendRequest sends one request, and retries temporary errors until it is accepted. done is true if
// the generator is paused.
func (g *loadGenerator) sendRequest(export func(first uint64) error) (done bool, err error) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if g.paused {
		return true, nil
	}
	first := (g.next.Add(1) - 1) * perRequest
	for {
		switch err := export(first); status.Code(err) {
		case codes.OK:
			g.sent.Add(perRequest)
			return false, nil
		case codes.Unavailable, codes.ResourceExhausted:
			time.Sleep(10 * time.Millisecond)
		default:
			return false, fmt.Errorf("send a request: %w", err)
		}
	}
}

// newExportFunc returns a function that sends a request whose items are numbered from first.
func (g *loadGenerator) newExportFunc(conn *grpc.ClientConn, sender int) func(first uint64) error {
	r := rand.New(rand.NewPCG(1, uint64(sender)))
	if g.Kind == "points" {
		data, client := generatePoints(r, sender), pmetricotlp.NewGRPCClient(conn)
		web := &http.Client{Transport: new(http.Transport)}
		return func(first uint64) error {
			numberPoints(data, first)
			if strings.HasPrefix(g.To, "http://") {
				return postPoints(web, g.To, data)
			}
			_, err := client.Export(context.Background(), pmetricotlp.NewExportRequestFromMetrics(data))
			return err
		}
	}
	data, client := generateSpans(r, sender), ptraceotlp.NewGRPCClient(conn)
	return func(first uint64) error {
		numberSpans(data, first)
		_, err := client.Export(context.Background(), ptraceotlp.NewExportRequestFromTraces(data))
		return err
	}
}

// fillResource sets the attributes that SDKs and an operator typically add.
func fillResource(r pcommon.Resource, sender int) {
	a := r.Attributes()
	a.PutStr("service.name", fmt.Sprintf("checkout-%d", sender))
	a.PutStr("service.namespace", "shop")
	a.PutStr("service.version", "4.12.1")
	a.PutStr("service.instance.id", fmt.Sprintf("627cc493-f310-47de-96bd-71410b7d%04x", sender))
	a.PutStr("telemetry.sdk.language", "go")
	a.PutStr("telemetry.sdk.name", "opentelemetry")
	a.PutStr("telemetry.sdk.version", "1.44.0")
	a.PutStr("k8s.pod.name", fmt.Sprintf("checkout-7d4b9c6f5-%05d", sender))
	a.PutStr("k8s.namespace.name", "production")
}

// generateSpans returns a request with the spans of an HTTP service.
func generateSpans(r *rand.Rand, sender int) ptrace.Traces {
	data := ptrace.NewTraces()
	resource := data.ResourceSpans().AppendEmpty()
	fillResource(resource.Resource(), sender)
	scope := resource.ScopeSpans().AppendEmpty()
	scope.Scope().SetName("go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp")
	scope.Scope().SetVersion("0.69.0")
	for range perRequest {
		s := scope.Spans().AppendEmpty()
		route := fmt.Sprintf("/api/v1/%s/{id}", []string{"orders", "carts", "users", "payments"}[r.IntN(4)])
		s.SetName("GET " + route)
		s.SetKind(ptrace.SpanKindServer)
		a := s.Attributes()
		a.PutStr("http.request.method", "GET")
		a.PutStr("http.route", route)
		a.PutStr("url.path", fmt.Sprintf("%s%d", route[:len(route)-4], r.IntN(1e6)))
		a.PutStr("url.scheme", "https")
		a.PutStr("server.address", "shop.example.com")
		a.PutStr("client.address", fmt.Sprintf("10.%d.%d.%d", r.IntN(4), r.IntN(256), r.IntN(256)))
		a.PutStr("user_agent.original", "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0")
		a.PutInt("http.response.status_code", []int64{200, 200, 200, 404, 500}[r.IntN(5)])
		a.PutInt("http.response.body.size", r.Int64N(50_000))
	}
	return data
}

// numberSpans assigns new span IDs, trace IDs and timestamps.
func numberSpans(data ptrace.Traces, first uint64) {
	now := time.Now()
	for i, s := range data.ResourceSpans().At(0).ScopeSpans().At(0).Spans().All() {
		var trace [16]byte
		var span [8]byte
		n := first + uint64(i)
		binary.BigEndian.PutUint64(span[:], n+1) // a zero ID is invalid
		binary.BigEndian.PutUint64(trace[:], n*0x9e3779b97f4a7c15)
		binary.BigEndian.PutUint64(trace[8:], n*0xbf58476d1ce4e5b9+1)
		s.SetTraceID(trace)
		s.SetSpanID(span)
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(now.Add(-time.Duration(n%1e6) * time.Microsecond)))
		s.SetEndTimestamp(pcommon.NewTimestampFromTime(now))
	}
}

// generatePoints returns a request with counters of an HTTP service, eight series each.
func generatePoints(r *rand.Rand, sender int) pmetric.Metrics {
	data := pmetric.NewMetrics()
	resource := data.ResourceMetrics().AppendEmpty()
	fillResource(resource.Resource(), sender)
	scope := resource.ScopeMetrics().AppendEmpty()
	scope.Scope().SetName("go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp")
	for i := range perRequest / 8 {
		m := scope.Metrics().AppendEmpty()
		m.SetName(fmt.Sprintf("http.server.request.%d", i))
		m.SetDescription("Requests that the server has answered.")
		m.SetUnit("{request}")
		sum := m.SetEmptySum()
		sum.SetIsMonotonic(true)
		sum.SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
		for range 8 {
			a := sum.DataPoints().AppendEmpty().Attributes()
			a.PutStr("http.request.method", "GET")
			a.PutStr("http.route", fmt.Sprintf("/api/v1/orders/%d", r.IntN(1e6)))
			a.PutInt("http.response.status_code", []int64{200, 404, 500}[r.IntN(3)])
			a.PutStr("server.address", "shop.example.com")
		}
	}
	return data
}

// numberPoints sets the value of each point to its number, and updates the timestamps.
func numberPoints(data pmetric.Metrics, first uint64) {
	now := pcommon.NewTimestampFromTime(time.Now())
	for _, m := range data.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics().All() {
		for _, p := range m.Sum().DataPoints().All() {
			p.SetIntValue(int64(first))
			p.SetStartTimestamp(1.7e18)
			p.SetTimestamp(now)
			first++
		}
	}
}
