package runner

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/otel"
)

// A Schedule describes a receiver that polls, and sends metrics after each collection, even an empty
// one. Such receivers cannot cancel a collection that hangs, so the Runner replaces them. The zero
// value describes any other component.
type Schedule struct {
	Delay    time.Duration // before the first collection
	Interval time.Duration
}

const (
	// minGracePeriod is the time that any collection may take: three times the timeout of a scrape.
	minGracePeriod = 30 * time.Second

	// maxGracePeriod is reached by doubling after each replacement that has not helped, because a
	// collection that never ends keeps its thread.
	maxGracePeriod = time.Hour
)

// errOverdue is the status of a new instance until its first collection.
var errOverdue = errors.New("a collection has not ended in time, so the receiver was replaced")

// A watchdog detects that the collection of one instance is overdue. The time that the next
// component takes does not count.
type watchdog struct {
	schedule Schedule
	grace    time.Duration
	status   *instanceStatus

	timer        *time.Timer   // set by watchOutput
	overdue      chan struct{} // signalled by timer
	hasCollected atomic.Bool
}

// newWatchdog returns the watchdog of an instance whose predecessors were overdue that many times in a row.
func newWatchdog(s Schedule, status *instanceStatus, replacements int) *watchdog {
	grace := max(s.Interval, backoff.Delay(minGracePeriod, maxGracePeriod, replacements))
	if replacements > 0 {
		status.last = errOverdue
	}
	return &watchdog{schedule: s, grace: grace, status: status, overdue: make(chan struct{}, 1)}
}

// watchOutput returns next with a function for metrics that records the collections.
func (w *watchdog) watchOutput(next otel.Input) otel.Input {
	send := next.Metrics
	if send == nil || w.schedule.Interval <= 0 {
		return next
	}

	w.timer = time.AfterFunc(w.schedule.Delay+w.schedule.Interval+w.grace, func() { syncs.Notify(w.overdue) })
	next.Metrics = func(ctx context.Context, d pmetric.Metrics) error {
		w.timer.Stop()
		defer w.timer.Reset(w.schedule.Interval + w.grace)

		if !w.hasCollected.Swap(true) {
			w.status.clear(errOverdue)
		}
		if d.ResourceMetrics().Len() == 0 { // the result of a failed collection
			return nil
		}
		return send(ctx, d)
	}
	return next
}
