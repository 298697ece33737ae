package deliver

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// The age at which a change of the senders cancels a request is twice the receiver's latency,
// within these bounds. A cancelled request may arrive twice.
const (
	minCancelAge = 3 * time.Second
	maxCancelAge = 10 * time.Second
)

// A senderControl has the requests of other goroutines to the senders.
type senderControl struct {
	retries     *cell.Cell[struct{}] // set by RetryNow
	suspensions chan suspension
	interrupts  chan struct{}
	behind      chan struct{} // signal: the lanes are too slow
	stuck       chan struct{} // signal: a part of a catch-up keeps failing
	finished    chan struct{} // closed when the senders have ended for good

	// keepRemainders calls that method of the last dispatcher, once. It is set before finished is closed.
	keepRemainders func()
}

func (c *senderControl) init() {
	*c = senderControl{
		retries:     cell.New(struct{}{}),
		suspensions: make(chan suspension),
		interrupts:  make(chan struct{}, 1),
		behind:      make(chan struct{}, 1),
		stuck:       make(chan struct{}, 1),
		finished:    make(chan struct{}),

		keepRemainders: func() {},
	}
}

// Suspend stops the delivery of the queue until resume is called. It returns when no request is
// in progress. Run must have been started, and only one suspension may exist at a time.
func (e *Endpoint) Suspend() (resume func()) {
	s := suspension{stopped: make(chan struct{}), resumed: make(chan struct{})}
	select {
	case e.control.suspensions <- s:
		<-s.stopped
	case <-e.control.finished:
		e.control.keepRemainders()
	}
	return func() { close(s.resumed) }
}

// A suspension is a request to Run to stop the senders for a while.
type suspension struct{ stopped, resumed chan struct{} }

// Interrupt cancels the requests in progress and sends their records again at once.
func (e *Endpoint) Interrupt() { notify(e.control.interrupts) }

// runSenders runs a dispatcher until ctx is done, and replaces it after each request of the
// senderControl.
func (e *Endpoint) runSenders(ctx context.Context) {
	defer close(e.control.finished)
	var lanesUntil time.Time
	for start := startRepeat; ctx.Err() == nil; {
		d := e.newDispatcher(lanesUntil)
		stop := d.start(ctx, start)

		var s suspension
		mayRepeat := true
		start = startLanes
		select {
		case s = <-e.control.suspensions:
			e.finishRequests()
		case <-e.control.behind:
			start = startCatchUp
			mayRepeat = !e.finishRequests() || e.load.retrying.Load() > 0
		case <-e.control.stuck:
			lanesUntil = time.Now().Add(laneTrialTime)
			e.finishRequests()
		case <-e.control.interrupts:
		case <-ctx.Done():
		}
		stop()
		if ctx.Err() != nil && s.stopped == nil {
			d.saveProgress() // the next process continues the windows
			e.control.keepRemainders = sync.OnceFunc(d.keepRemainders)
			return
		}

		d.keepRemainders()
		if s.stopped != nil {
			close(s.stopped)
			awaitClose(ctx, s.resumed)
		}
		e.gate.setClosed(false)
		if list := e.pending.list(); mayRepeat && len(list) > 0 {
			e.resentBelow = max(e.resentBelow, list[len(list)-1].Seq+1)
		}
	}
}

// start runs d in a goroutine. stop cancels its requests and waits for it.
func (d *dispatcher) start(ctx context.Context, start dispatchStart) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	running := supervise.NewGroup(ctx)
	running.Go(func() { d.dispatch(ctx, start) })
	return func() {
		cancel()
		running.Wait()
	}
}

// finishRequests closes the gate and waits for the requests in progress. It reports whether all
// have ended in time.
func (e *Endpoint) finishRequests() bool {
	latency := time.Duration(e.load.latency.Load())
	return e.gate.closeAndWait(min(max(2*latency, minCancelAge), maxCancelAge))
}
