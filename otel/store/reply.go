package store

import (
	"cmp"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// maxBarredAge is the age at which a request is quarantined if the receiver denies access to its
// origin.
const maxBarredAge = 10 * time.Minute

// handleFailure decides whether records that the receiver has not accepted are retried, split or dropped.
// After an internal error each is sent alone, so that package writer can quarantine the cause.
func (q *signalQueue) handleFailure(recs []queue.Record, r otel.Reply) deliver.Answer {
	e, _ := decodeEntry(recs[0])
	r = r.NarrowLimit()
	a := r.Answer

	isJoined := len(recs) > 1
	switch {
	case a.Outcome == deliver.Rejected && r.Stored == otel.StoredValid && r.Rejected > 0:
		r.DropReason = cmp.Or(r.DropReason, r.Code, "partial_success")
		q.shared.counters.addSent(joinRecords(recs).Request, r)
		a.Outcome = deliver.Stored
		a.Code = r.DropReason
	case isJoined && a.Outcome == deliver.TooLarge:
		q.byteLimit.Store(min(q.byteLimit.Load(), int64(len(joinRecords(recs).Body)/2+1)))
		a.Outcome = deliver.Divide
	case isJoined && a.Outcome == deliver.Rejected && q.mayRepeatParts(r.Stored),
		isJoined && (a.Broken || a.Limited != 0):
		a.Outcome = deliver.Divide
	case a.Outcome == deliver.Rejected && r.Stored == otel.StoredNothing && e.Items > 1 && hasSeveralTargets(e.Request),
		a.Outcome == deliver.TooLarge && len(e.Halve()) > 1:
		a.Outcome = deliver.Divide
	case a.Outcome == deliver.TooLarge:
		a.Outcome = deliver.Rejected
	}
	return a
}

// hasSeveralTargets reports whether a request has the metrics of several service instances.
func hasSeveralTargets(r wire.Request) bool {
	instances := map[string]bool{}
	for instance := range r.ByInstance() {
		instances[instance] = true
	}
	return r.Signal == wire.Metrics && len(instances) > 1
}

// mayRepeatParts reports whether the records of a rejected request are sent again one by one. OTLP
// forbids a retry, since the receiver may have stored the valid items. It is allowed where it
// causes no duplicates, and where divvy has joined requests that the user has not batched.
func (q *signalQueue) mayRepeatParts(stored otel.Extent) bool {
	if stored != otel.StoredUnknown {
		return stored == otel.StoredNothing
	}
	if q.shared.cfg.HasFinalRejections {
		return false
	}
	return q.signal == wire.Metrics || !q.batched.Load()
}
