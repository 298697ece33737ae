package backlog

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/otel/record"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/queue"
)

// A Reply is the result of sending a request. It has the fields of otel.Reply.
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

// MaxBarredAge is the age at which a request is quarantined if the receiver denies access to its
// origin.
const MaxBarredAge = 10 * time.Minute

// handleFailure decides whether records that the receiver has not accepted are retried, split,
// dropped or quarantined.
//
// An internal error may be caused by an outage or by the request, and an authentication failure by
// an outage or by a sender's expired token. Responses do not distinguish these, so each such record
// is sent alone and then quarantined: it is kept, and the other records continue.
func (q *signalQueue) handleFailure(ctx context.Context, recs []queue.Record, try deliver.Try, r Reply) deliver.Answer {
	e, _ := record.Decode(recs[0])
	a := r.Answer

	isJoined := len(recs) > 1
	switch {
	case a.Outcome == deliver.Rejected && r.Stored == StoredValid && r.Rejected > 0:
		q.shared.counters.addSent(record.Join(recs).Request, r)
		a.Outcome = deliver.Stored
	case isJoined && a.Outcome == deliver.TooLarge:
		q.byteLimit.Store(min(q.byteLimit.Load(), int64(len(record.Join(recs).Body)/2+1)))
		a.Outcome = deliver.Divide
	case isJoined && a.Outcome == deliver.Rejected && q.mayRepeatParts(r.Stored),
		isJoined && a.Broken && try.Before > 0:
		a.Outcome = deliver.Divide
	case a.Outcome == deliver.TooLarge && len(e.Halve()) > 1:
		a.Outcome = deliver.Divide
	case a.Outcome == deliver.TooLarge:
		a.Outcome = deliver.Rejected
	case len(recs) == 1 && q.shouldQuarantine(recs[0], e.Origin, try, a):
		if err := q.quarantine.quarantineRecord(ctx, recs[0]); err == nil {
			q.quarantined.Add(1)
			a.Outcome = deliver.Kept
		}
	}
	return a
}

// mayRepeatParts reports whether the records of a rejected request are sent again one by one. OTLP
// forbids a retry, since the receiver may have stored the valid items. It is allowed where it
// causes no duplicates, and where divvy has joined requests that the user has not batched.
func (q *signalQueue) mayRepeatParts(stored Extent) bool {
	if stored != StoredUnknown {
		return stored == StoredNothing
	}
	return q.signal == wire.Metrics || !q.batched.Load()
}

// shouldQuarantine reports whether a record has blocked the queue for too long.
func (q *signalQueue) shouldQuarantine(rec queue.Record, o record.Origin, try deliver.Try, a deliver.Answer) bool {
	switch {
	case q.isQuarantine():
		isFailing := a.Broken || a.Outcome == deliver.Barred
		return isFailing && try.Before >= 3 // it moves to the end of the quarantine
	case a.Outcome == deliver.Barred:
		return o != "" && time.Since(time.UnixMilli(rec.MinTime)) > MaxBarredAge
	}
	return a.Broken && try.Before >= q.maxRetries()
}

// maxRetries returns how often a request is retried after internal errors before it is quarantined.
// The number doubles until a request is accepted, so an outage reorders only a few metrics.
func (q *signalQueue) maxRetries() int {
	doubled := 1<<min(q.quarantined.Load(), 6) - 1
	if q.signal != wire.Metrics {
		doubled = min(doubled, 2)
	}

	if q.quarantine.countQuarantined() > 0 {
		return doubled // the receiver is known to fail on some requests
	}
	return 4 + doubled
}
