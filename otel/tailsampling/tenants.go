package tailsampling

import (
	"maps"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/otel"
)

// Tenants holds a Sampler for each tenant, so that equal trace IDs of two tenants are two traces. It
// is safe for concurrent use.
//
// The messages of a tenant begin with its origin: see otel.Origin.Prepend. Version 0.6.0 rejects
// them, so their traces stay on a node that knows their tenant.
type Tenants struct {
	main *Sampler // of the spans without an origin

	mu     sync.Mutex
	others map[otel.Origin]*Sampler
}

// NewTenants returns Tenants whose Samplers have the configuration cfg.
func NewTenants(cfg Config) *Tenants {
	return &Tenants{main: newSampler(cfg), others: map[otel.Origin]*Sampler{}}
}

// Ensure returns the Sampler of a tenant, and adds it if it is new. It is removed when its last
// processor has stopped.
func (t *Tenants) Ensure(o otel.Origin) *Sampler {
	if o == "" {
		return t.main
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.others[o]; s != nil {
		return s
	}

	s := &Sampler{cfg: t.main.cfg, transferCounters: t.main.transferCounters, origin: o}
	s.table = newTable(s.findPeer)
	s.onStopped = func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.others, o)
	}

	t.others[o] = s
	return s
}

func (t *Tenants) listSamplers() []*Sampler {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.AppendSeq([]*Sampler{t.main}, maps.Values(t.others))
}

// NoteReplayed must precede spans that are replayed after a crash. Their traces are decided on this
// node, because another node may have rejected the rest of them for lack of these spans.
func (t *Tenants) NoteReplayed(o otel.Origin, d ptrace.Traces) {
	t.Ensure(o).table.pinTraces(listTraces(d)...)
}

// FindOldest returns the arrival time of the oldest undecided span, or the current time.
func (t *Tenants) FindOldest() time.Time {
	oldest := time.Now()
	for _, s := range t.listSamplers() {
		if arrival := s.table.findOldest(); arrival.Before(oldest) {
			oldest = arrival
		}
	}
	return oldest
}

// CountUndecided returns the number of spans that wait for a decision.
func (t *Tenants) CountUndecided() (spans int) {
	for _, s := range t.listSamplers() {
		spans += s.table.countSpans()
	}
	return spans
}
