package otel

import (
	"context"
	"time"

	"go.opentelemetry.io/collector/consumer/consumererror"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Reply is the result of sending an encoded request. Its Outcome is Taken, Failed, Barred,
// TooLarge or Rejected.
type Reply struct {
	deliver.Answer
	Rejected   int    // items that the receiver has dropped from an accepted request
	DropReason string // of these items, as a label value; empty: "partial_success"

	// Stored is the part of a rejected request that the receiver has kept.
	Stored Extent
}

// An Extent is how much of a rejected request a receiver has stored.
type Extent uint8

// The extents.
const (
	StoredUnknown Extent = iota
	StoredNothing        // it could not decode the request
	StoredValid          // all valid items, as Loki and Mimir do
)

// convertError converts the error of a component, which may be nil, to a Reply.
func convertError(err error) Reply {
	if err == nil {
		return Reply{}
	}
	a := deliver.Answer{Outcome: deliver.Failed, Code: "otlp_Unknown", Text: status.HidePasswords(err.Error()), Unheard: true}
	if consumererror.IsPermanent(err) {
		a.Outcome, a.Unheard = deliver.Rejected, false
	}
	return Reply{Answer: a}
}

// maxBarredAge is the age at which a request is quarantined if the receiver denies access to its
// origin.
const maxBarredAge = 10 * time.Minute

// handleFailure decides whether records that the receiver has not accepted are retried, split,
// dropped or quarantined.
//
// An internal error may be caused by an outage or by the request, and an authentication failure by
// an outage or by a sender's expired token. Responses do not distinguish these, so each such record
// is sent alone and then quarantined: it is kept, and the other records continue.
func (b *backlog) handleFailure(ctx context.Context, recs []queue.Record, try deliver.Try, r Reply) deliver.Answer {
	e, _ := decodeEntry(recs[0])
	a := r.Answer
	switch {
	case a.Outcome == deliver.Rejected && r.Stored == StoredValid && r.Rejected > 0:
		b.store.counters.addSent(joinRecords(recs).Request, r)
		a.Outcome = deliver.Stored
	case len(recs) > 1 && a.Outcome == deliver.TooLarge:
		b.byteLimit.Store(min(b.byteLimit.Load(), int64(len(joinRecords(recs).Body)/2+1)))
		a.Outcome = deliver.Divide
	case len(recs) > 1 && (a.Outcome == deliver.Rejected && b.mayRepeatParts(r.Stored) || a.Broken && try.Before > 0):
		a.Outcome = deliver.Divide
	case a.Outcome == deliver.TooLarge && len(e.Halve()) > 1:
		a.Outcome = deliver.Divide
	case a.Outcome == deliver.TooLarge:
		a.Outcome = deliver.Rejected
	case len(recs) == 1 && b.shouldQuarantine(recs[0], e.origin, try, a) && b.store.ensureBacklog(quarantineDir).endpoint.Append(ctx, recs[0]) == nil:
		b.quarantined.Add(1)
		a.Outcome = deliver.Kept
	}
	return a
}

// mayRepeatParts reports whether the records of a rejected request are sent again one by one. OTLP
// forbids a retry, since the receiver may have stored the valid items. It is allowed where it
// causes no duplicates, and where divvy has joined requests that the user has not batched.
func (b *backlog) mayRepeatParts(stored Extent) bool {
	if stored != StoredUnknown {
		return stored == StoredNothing
	}
	return b.signal == wire.Metrics || !b.batched.Load()
}

// shouldQuarantine reports whether a record has blocked the queue for too long.
func (b *backlog) shouldQuarantine(rec queue.Record, o origin, try deliver.Try, a deliver.Answer) bool {
	switch {
	case b.isQuarantine():
		return (a.Broken || a.Outcome == deliver.Barred) && try.Before >= 3 // it moves to the end of the quarantine
	case a.Outcome == deliver.Barred:
		return o != "" && time.Since(time.UnixMilli(rec.MinTime)) > maxBarredAge
	}
	return a.Broken && try.Before >= b.maxRetries()
}

// maxRetries returns how often a request is retried after internal errors before it is quarantined.
// The number doubles until a request is accepted, so an outage reorders only a few metrics.
func (b *backlog) maxRetries() int {
	doubled := 1<<min(b.quarantined.Load(), 6) - 1
	if b.signal != wire.Metrics {
		doubled = min(doubled, 2)
	}
	if b.store.countQuarantined() > 0 {
		return doubled // the receiver is known to fail on some requests
	}
	return 4 + doubled
}
