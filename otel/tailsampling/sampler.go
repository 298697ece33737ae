package tailsampling

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/loadbalance"
)

// Config describes the node of a Sampler.
type Config struct {
	Log      *slog.Logger
	Registry prometheus.Registerer
	Memory   *memory.Account // reserves the memory of received messages; may be nil

	// Send passes a message to Receive on another node. If it is nil, traces stay on this node and
	// the fields below are not used.
	Send            func(ctx context.Context, node string, message []byte) error
	OnSent          func(otel.Origin, []ptrace.Traces) // receives the spans that a peer has stored
	Self            string                             // the name of this node in View
	View            *cell.Cell[owner.View]             // the owners of traces
	ShutdownTimeout time.Duration                      // bounds the transfers at shutdown
}

// A Sampler holds the state that the successive processors of one component share for one tenant.
// It is safe for concurrent use.
type Sampler struct {
	cfg       Config
	origin    otel.Origin // of the tenant
	table     *table
	onStopped func() // called when the last processor has stopped
	transferCounters

	// replacing is held for reading while spans enter current, and for writing while it changes.
	replacing sync.RWMutex
	current   *runner // nil: no processor runs
}

type transferCounters struct{ sentSpans, receivedSpans, failures prometheus.Counter }

// newSampler returns a Sampler without an origin, and without a processor: see NewFactory.
func newSampler(cfg Config) *Sampler {
	if cfg.Send == nil {
		cfg.View = cell.New(owner.Alone(cfg.Self))
	}

	spans := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "divvy_tail_sampling_transferred_spans_total",
		Help: "Undecided spans that were sent to the owner of their trace, or received from another node.",
	}, []string{"direction"})
	s := &Sampler{cfg: cfg, onStopped: func() {}}
	s.sentSpans = spans.WithLabelValues("sent")
	s.receivedSpans = spans.WithLabelValues("received")
	s.failures = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "divvy_tail_sampling_transfer_failures_total",
		Help: "Requests with spans or decisions that the owner of their traces has not accepted.",
	})
	cfg.Registry.MustRegister(spans, s.failures)

	s.table = newTable(s.findPeer)
	return s
}

// findPeer returns the name of the other process that owns a trace now, or "" if there is none.
func (s *Sampler) findPeer(id pcommon.TraceID) string {
	m, ok := s.cfg.View.Load().Owner(loadbalance.TraceKey(id), time.Now())
	isSelf := m.Name == s.cfg.Self && !m.Peer
	if !ok || isSelf {
		return ""
	}
	return m.Name
}

// listTraces returns the distinct trace IDs of d.
func listTraces(d ptrace.Traces) (ids []pcommon.TraceID) {
	seen := map[pcommon.TraceID]bool{}
	for _, resource := range d.ResourceSpans().All() {
		for _, scope := range resource.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				if id := span.TraceID(); !seen[id] {
					seen[id] = true
					ids = append(ids, id)
				}
			}
		}
	}
	return ids
}
