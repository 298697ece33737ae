package writer

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
)

const (
	// repeatAfter is half the time by which a failure may delay other data.
	repeatAfter = 5 * time.Second

	// An early repeat is paid for with that many accepted requests. A receiver that has become slow for all
	// thus gets at most a tenth more, and none once its new latency is known.
	repeatCost = 10

	// maxRepeatDebt allows three repeats in close succession.
	maxRepeatDebt = 2 * repeatCost
)

// postOrRepeat sends recs, and does so again if the request takes far longer than usual. Ordered data would
// otherwise wait behind it until the timeout, as it does without Settings.IsIdempotent.
//
// start is that of the last request. Otherwise a hang would count as the usual latency, and delay the next repeat.
func (s queueSender) postOrRepeat(ctx context.Context, recs []queue.Record, try deliver.Try) (a deliver.Answer, start time.Time) {
	start = time.Now()
	route := &s.set.route
	usual := route.loadAccepted()
	if !s.set.settings.Load().IsIdempotent || try.Before > 0 || usual.start.IsZero() {
		return s.Signal.Post(ctx, recs, try), start
	}

	first, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(max(repeatAfter, hangFactor*usual.latency), func() {
		if route.tryPayRepeat() {
			cancel()
		}
	})

	a = s.Signal.Post(first, recs, try)
	timer.Stop()
	if !a.Unheard || first.Err() == nil || ctx.Err() != nil {
		return a, start
	}

	start = time.Now()
	try.Resent = true
	a = s.Signal.Post(ctx, recs, try)
	a.Repeated = true
	return a, start
}

// tryPayRepeat reports whether a request may be repeated early.
func (r *route) tryPayRepeat() bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.repeatDebt > maxRepeatDebt {
		return false
	}
	r.repeatDebt += repeatCost
	return true
}
