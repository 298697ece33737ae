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

// A Reply is what came of an encoded request. Its Outcome is Taken, Failed, Barred, TooLarge
// or Rejected.
type Reply struct {
	deliver.Answer
	Rejected   int    // items that the receiver has dropped of a request that it took
	DropReason string // of these items, as a label value; empty: "partial_success"

	// Stored says what a receiver that has rejected the request has kept of it.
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

// convertError returns what the error of a component means for a request.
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

// maxBarredAge is how old a request must be to be put aside because its origin is not let in.
const maxBarredAge = 10 * time.Minute

// handleFailure says what to do with records that the receiver has not taken.
//
// An internal error may be an outage or the request's fault, and a refused login an outage or a
// sender's expired token. No response tells which, so each such record is sent alone and then put
// aside: it is kept, and others continue.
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

// mayRepeatParts reports whether the records of a rejected request are sent again one by one.
// OTLP forbids a repetition, since the receiver may have stored the valid items. It is allowed
// where it doubles nothing, and where divvy has joined requests that the user has not batched.
func (b *backlog) mayRepeatParts(stored Extent) bool {
	if stored != StoredUnknown {
		return stored == StoredNothing
	}
	return b.signal == wire.Metrics || !b.batched.Load()
}

// shouldQuarantine reports whether a record has been in the way of others for long enough.
func (b *backlog) shouldQuarantine(rec queue.Record, o origin, try deliver.Try, a deliver.Answer) bool {
	switch {
	case b.isQuarantine():
		return (a.Broken || a.Outcome == deliver.Barred) && try.Before >= 3 // it goes behind the others
	case a.Outcome == deliver.Barred:
		return o != "" && time.Since(time.UnixMilli(rec.MinTime)) > maxBarredAge
	}
	return a.Broken && try.Before >= b.maxRetries()
}

// maxRetries returns how often a request is sent again after internal errors before it is put
// aside. That doubles while nothing is taken, so an outage changes the order of few metrics.
func (b *backlog) maxRetries() int {
	doubled := 1<<min(b.quarantined.Load(), 6) - 1
	if b.signal != wire.Metrics {
		doubled = min(doubled, 2)
	}
	if b.store.countQuarantined() > 0 {
		return doubled // the receiver is known to fail on some
	}
	return 4 + doubled
}
