package deliver

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/queue"
)

// A Signal is what differs between metrics, profiles and logs: how records are
// posted, what the answers mean, and how records are taken apart. Several
// goroutines use it at the same time.
type Signal interface {
	// Open checks a record that was read from the log, and returns how much of
	// a request's room it takes. An error says that nobody can send it.
	Open(rec queue.Record) (items int, err error)

	// Post sends recs, which are of one kind, in one request and says what came
	// of it.
	Post(ctx context.Context, recs []queue.Record, try Try) Answer

	// Cut takes recs apart, in order. A record that cannot be divided is one
	// Piece.
	Cut(recs []queue.Record) ([]Piece, error)

	// Join is the inverse of Cut, for any pieces that were ever set apart together.
	Join(pieces []Piece) queue.Record

	// Name says which series p is of, for people.
	Name(p Piece) string

	// Dropped is told of recs that are given up, for the metrics.
	Dropped(recs []queue.Record, reason string)
}

// A Try is one attempt to send something.
type Try struct {
	Before int       // attempts that were made before
	Since  time.Time // when the first one was
}

// A Piece is the least of a record that can be sent by itself, such as one
// sample of one series.
type Piece struct {
	Series uint64 // which series it is of; pieces of one arrive in order
	Time   int64  // Unix ms
	Of     any    // the content, as the Signal has it
	Group  uint64 // equal for series that move between writers together, such as a target's; 0: unknown
	Report bool   // the piece describes the group itself, as up does
	Canary bool   // two writers of the group never agree on this piece's value

	seq uint64 // of the record that it waits in, where its series is set apart
}

// Reasons of Dropped that are not an answer's.
const (
	TooOldReason     = "too_old"    // by Settings.MaxAge
	UnreadableReason = "unreadable" // the record is damaged, or of another program
	FullReason       = "log_full"   // of a series that is set apart
	KnownReason      = "known"      // nothing is lost: the receiver has had them before
)

// An Outcome says what an answer means for what was sent.
type Outcome uint8

const (
	Taken    Outcome = iota // the receiver has all of it
	Failed                  // the receiver, or the way to it, is at fault: send it again later
	Barred                  // the receiver does not let us in: the same, with longer pauses
	Refused                 // something in it is refused; the rest may be stored or not
	Stored                  // something in it is refused, and the rest is stored
	TooLarge                // send less at a time
	Rejected                // the request is refused, whatever is in it: never send it again
	Divide                  // send each piece in a request of its own; Cut must return several
	Kept                    // the Signal keeps it elsewhere, and sends it from there
)

// String names the outcome in tests and logs.
func (o Outcome) String() string {
	return [...]string{"taken", "failed", "barred", "refused", "stored", "too large", "rejected", "divide", "kept"}[o]
}

// A Blame is what a refusal is about, as far as the receiver tells. It makes a
// search shorter; it never decides about what was not in the request.
type Blame uint8

const (
	Unnamed    Blame = iota // the receiver does not say
	OfSeries                // a series as a whole: its labels, or there is no room for it
	OfValue                 // a single value, such as an exemplar or a duplicate
	OutOfOrder              // a value that is older than the newest one of its series
	TooOld                  // a value that is older than anything that the receiver takes
)

// An Answer is what came of one request.
type Answer struct {
	Outcome
	Blame      Blame         // of a refusal
	Code       string        // reason in metrics, e.g. http_400
	Text       string        // reason for people
	RetryAfter time.Duration // wait that the receiver asks for; 0: none
	Tries      int           // give up after so many answers like this one; 0: never
	Unheard    bool          // nobody answered
	Broken     bool          // the receiver itself has failed, not something on the way
	Throttled  bool          // a rate limit or quota has failed the request
	Conflict   bool          // a sample is a duplicate or out of order: its series may have another writer
	Partial    bool          // the receiver has stored the samples that are not in conflict
	Size       int           // bytes of the request before compression; 0: unknown
}
