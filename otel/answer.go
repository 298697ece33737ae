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

// A receipt is the last request that the receiver has taken.
type receipt struct {
	at     time.Time
	origin origin
}

// judge says what to do with records that the receiver has not taken.
//
// What is joined shares no fate: each record is judged alone before it is given up or put
// aside. An internal error may be an outage or the request's fault, and no answer tells which.
// So such a request is never given up at once: it moves to Store.failing, and others go on.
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
	case a.Outcome == deliver.TooLarge, a.Outcome == deliver.Barred && b.takesOthers(e.origin):
		a.Outcome = deliver.Rejected
	case len(recs) == 1 && a.Broken && try.Before >= b.retries() && b.store.failing.append(ctx, recs[0]) == nil:
		b.asides.Add(1)
		a.Outcome = deliver.Kept
	}
	return a
}

// takesOthers reports whether the receiver lets other senders in than o. Then it is the tenant
// or the token of that sender that is wrong, which waiting does not mend.
func (b *backlog) takesOthers(o origin) bool {
	last := b.taken.Load()
	return o != "" && last != nil && last.origin != o && time.Since(last.at) < time.Minute
}

// retries returns how often a request is sent again after internal errors before it is put
// aside. That doubles while nothing is taken, so an outage changes the order of few metrics.
func (b *backlog) retries() int {
	doubled := 1<<min(b.asides.Load(), 6) - 1
	if b.signal != wire.Metrics {
		doubled = min(doubled, 2)
	}
	switch {
	case b == b.store.failing:
		return 3 // then it goes behind the others
	case b.store.failing.endpoint.Stats().Records > 0:
		return doubled // the receiver is known to fail on some
	}
	return 4 + doubled
}
