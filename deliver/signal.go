package deliver

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A Signal implements the parts that differ between metrics, profiles and logs: posting records,
// interpreting responses and splitting records. It must be safe for concurrent use.
type Signal interface {
	// Open validates a record that was read from the queue, and returns the number of items that it
	// adds to a request. An error means that the record can never be sent.
	Open(rec queue.Record) (items int, err error)

	// Post sends recs, which are of one kind, in one request and returns the result.
	Post(ctx context.Context, recs []queue.Record, try Try) Answer

	// Cut splits recs into pieces, in order. A record that cannot be divided is one Piece.
	Cut(recs []queue.Record) ([]Piece, error)

	// Join is the inverse of Cut. It gets pieces of one tenant.
	Join(pieces []Piece) queue.Record

	// Name returns a human-readable name of the series of p.
	Name(p Piece) string

	// Dropped counts dropped records in the signal's metrics.
	Dropped(recs []queue.Record, reason string)
}

// A Try describes one attempt to send a request.
type Try struct {
	Before int       // number of earlier attempts
	Since  time.Time // time of the first attempt
	Resent bool      // an earlier request, process or node may have delivered the items

	// The position of the request among the queues of a cluster, for a Router that moves it to
	// another queue. Both are Unix ms, or 0 if they are unknown.
	Written, Barrier int64
}

// A Piece is the smallest part of a record that can be sent alone, such as one sample of one
// series.
type Piece struct {
	Series uint64 // identifies the series; pieces of a series arrive in order
	Time   int64  // Unix ms
	Of     any    // the content, in the Signal's representation
	Group  uint64 // equal for series that move between writers together, such as a target's; 0: unknown
	Family uint64 // equal for series with the same metric name; 0: unknown
	Report bool   // the piece describes the group itself, as up does
	Canary bool   // has no effect
	Tenant string // for Join; Series must differ between tenants

	index int // in its batch
}

// Reasons for Dropped that do not come from a response.
const (
	TooOldReason     = "too_old"    // by Settings.MaxAge
	UnreadableReason = "unreadable" // the record is damaged, or of another program
	FullReason       = "log_full"   // a queue has reached its size limit
	KnownReason      = "known"      // no longer used; see DoubledReason
)

// DoubledReason is the Answer.Code of a conflict that does not count as a loss, because this node or a peer
// may have sent the samples before.
const DoubledReason = "doubled"

// An Outcome classifies the result of a request.
type Outcome uint8

const (
	Taken    Outcome = iota // the receiver has accepted all items
	Failed                  // the receiver or the network has failed: retry later
	Barred                  // the receiver denies access: retry with a longer backoff
	Refused                 // some items are rejected; the rest may or may not be stored
	Stored                  // some items are rejected, and the rest is stored
	TooLarge                // send less at a time
	Rejected                // the request is rejected regardless of its content: never retry
	Divide                  // send each piece in a request of its own; Cut must return several
	Kept                    // the Signal keeps it elsewhere, and sends it from there
)

// String names the outcome in tests and logs.
func (o Outcome) String() string {
	return [...]string{"taken", "failed", "barred", "refused", "stored", "too large", "rejected", "divide", "kept"}[o]
}

// isAccepted reports whether the receiver has stored the request, or all its valid items.
func (o Outcome) isAccepted() bool { return o == Taken || o == Stored }

// isFailure reports whether the request has failed without a decision about its items.
func (o Outcome) isFailure() bool { return o == Failed || o == Barred }

// A Blame is the cause of a rejection, as reported by the receiver. It shortens a search.
type Blame uint8

const (
	Unnamed    Blame = iota // the receiver gives no cause
	OfSeries                // a series as a whole: its labels, or a series limit
	OfValue                 // a single value, such as an exemplar or a duplicate
	OutOfOrder              // a value that is older than the newest one of its series
	TooOld                  // a value that is older than the receiver's time window
)

// An Answer is the result of one request.
type Answer struct {
	Outcome
	Blame      Blame             // cause of a rejection
	Code       string            // reason in metrics, e.g. http_400
	Text       string            // human-readable reason
	Failure    condition.Failure // Text as a value; zero: Text is its Detail
	RetryAfter time.Duration     // delay that the receiver requests; 0: none
	Tries      int               // drop the request after this many such responses; 0: never
	Unheard    bool              // there was no response
	TimedOut   bool              // the client or a proxy has given up waiting
	Repeated   bool              // see Reply
	Broken     bool              // the receiver itself has failed, not a proxy or the network
	Throttled  bool              // a rate limit or quota has failed the request
	Limited    uint64            // the Piece.Series to which that rate limit applies; 0: it applies to the tenant
	Conflict   bool              // the rejection may be due to other samples of the series, as from another writer
	Partial    bool              // has no effect; see Stored
	Size       int               // bytes of the request before compression; 0: unknown
	Tenant     string            // of the request, as users name it; empty: its data has none of its own
	IsMetadata bool              // the request has no items, so its result says nothing about the tenant
}
