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
	Rejected int // items that the receiver has dropped of a request that it took
}

// replyOf returns what the error of a component means for a request.
func replyOf(err error) Reply {
	if err == nil {
		return Reply{}
	}
	a := deliver.Answer{Outcome: deliver.Failed, Code: "otlp_Unknown", Text: status.HidePasswords(err.Error()), Unheard: true}
	if consumererror.IsPermanent(err) {
		a.Outcome, a.Unheard = deliver.Rejected, false
	}
	return Reply{Answer: a}
}

// barredFor is how old a request must be to be put aside because its origin is not let in.
const barredFor = 10 * time.Minute

// judge says what to do with records that the receiver has not taken.
//
// Each record is sent alone before it is given up or put aside. An internal error may be an
// outage or the request's fault, and a refused login an outage or a sender's expired token. No
// answer tells which, so such a request is put aside: it is kept, and others go on.
func (b *backlog) judge(ctx context.Context, recs []queue.Record, try deliver.Try, a deliver.Answer) deliver.Answer {
	e, _ := entryOf(recs[0])
	switch {
	case len(recs) > 1 && a.Outcome == deliver.TooLarge:
		b.bytes.Store(min(b.bytes.Load(), int64(len(joined(recs).Body)/2+1)))
		a.Outcome = deliver.Divide
	case len(recs) > 1 && (a.Outcome == deliver.Rejected || a.Broken && try.Before > 0):
		a.Outcome = deliver.Divide
	case a.Outcome == deliver.TooLarge && len(e.Halve()) > 1:
		a.Outcome = deliver.Divide
	case a.Outcome == deliver.TooLarge:
		a.Outcome = deliver.Rejected
	case len(recs) == 1 && b.holdsUp(recs[0], e.origin, try, a) && b.store.backlog(asideFolder).append(ctx, recs[0]) == nil:
		b.asides.Add(1)
		a.Outcome = deliver.Kept
	}
	return a
}

// holdsUp reports whether a record has been in the way of others for long enough.
func (b *backlog) holdsUp(rec queue.Record, o origin, try deliver.Try, a deliver.Answer) bool {
	switch {
	case b.isAside():
		return (a.Broken || a.Outcome == deliver.Barred) && try.Before >= 3 // it goes behind the others
	case a.Outcome == deliver.Barred:
		return o != "" && time.Since(time.UnixMilli(rec.MinTime)) > barredFor
	}
	return a.Broken && try.Before >= b.retries()
}

// retries returns how often a request is sent again after internal errors before it is put
// aside. That doubles while nothing is taken, so an outage changes the order of few metrics.
func (b *backlog) retries() int {
	doubled := 1<<min(b.asides.Load(), 6) - 1
	if b.signal != wire.Metrics {
		doubled = min(doubled, 2)
	}
	if b.store.aside() > 0 {
		return doubled // the receiver is known to fail on some
	}
	return 4 + doubled
}
