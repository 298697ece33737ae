package memorylimit

import (
	"maps"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/otel"
)

// The memory in a sampler, without the encoded size.
const (
	spanBytes  = 512
	traceBytes = 640
)

// Traces admits the spans that a sampler holds until its decision. It is safe for concurrent use.
type Traces struct{ known keySet }

// NewTraces returns an empty Traces that charges account.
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
	known.expireKeys()

	added := map[uint64]int32{}
	for _, r := range data.ResourceSpans().All() {
		for _, s := range r.ScopeSpans().All() {
			traces := map[uint64]bool{}
			for _, span := range s.Spans().All() {
				key := combineHash(0, span.TraceID())
				traces[key] = true
				if !known.touch(key) {
					added[key] = 0
				}
			}
			bytes += len(traces) * measureCopy(r.Resource(), s.Scope()) // the sampler copies them for each trace
		}
	}

	if maxBytes := known.account.Limit() / 2; int64(bytes) > maxBytes {
		return otel.ConvertRequestError(&memory.Error{Needed: int64(bytes), Free: maxBytes, TooLarge: true}).Err()
	}

	if len(added) == 0 {
		// Spans of known traces need only fit into the share of requests.
		return Expand(known.account, func() int { return bytes }, func() error { return nil })
	}

	if err := known.account.AdmitSeries(bytes + len(added)*traceBytes); err != nil {
		return err
	}
	maps.Copy(known.young, added)
	return nil
}
