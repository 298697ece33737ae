package admission

import (
	"maps"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/internal/memory"
)

// The memory in a sampler, without the encoded size.
const (
	spanBytes  = 512
	traceBytes = 1024
)

// Traces admits the spans that a sampler holds until its decision. It is safe for concurrent use.
type Traces struct{ known keySet }

// NewTraces returns a Traces that knows no trace.
func NewTraces(account *memory.Account) *Traces {
	t := &Traces{}
	t.known.useAccount(account)
	return t
}

// Admit charges spans that stay in memory for the time hold. If they do not fit and any belongs to
// a new trace, it returns an error and the sender should retry: memory is freed by each decision.
func (t *Traces) Admit(data ptrace.Traces, hold time.Duration) error {
	known := &t.known
	if known.account == nil {
		return nil
	}
	bytes := data.SpanCount()*spanBytes + 3*new(ptrace.ProtoMarshaler).TracesSize(data)
	known.mu.Lock()
	defer known.mu.Unlock()
	known.retention = hold
	known.expire()
	added := map[uint64]int32{}
	for _, r := range data.ResourceSpans().All() {
		for _, s := range r.ScopeSpans().All() {
			for _, span := range s.Spans().All() {
				if key := combine(0, span.TraceID()); !known.touch(key) {
					added[key] = 0
				}
			}
		}
	}
	if len(added) == 0 {
		_ = known.account.Charge(bytes) // the receiver's limit bounds the growth of known traces
		return nil
	}
	if err := known.account.AdmitSeries(bytes + len(added)*traceBytes); err != nil {
		return err
	}
	maps.Copy(known.young, added)
	return nil
}
