package deliver

import (
	"context"
	"path"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
)

// The age at which a change of the senders cancels a request is twice the receiver's latency,
// within these bounds. A cancelled request may arrive twice. The start of a catch-up always uses the
// upper bound, which is the default timeout of loki.write.
const (
	minCancelAge = 3 * time.Second
	maxCancelAge = 10 * time.Second
)

// A senderControl runs one dispatcher at a time, and replaces it at the request of other goroutines.
type senderControl struct {
	cfg     *Config
	backlog *backlog
	client  *receiverClient
	sender  *batchSender

	// These belong to runSenders, which passes them to each dispatcher.
	skips      skipState
	lanesUntil time.Time

	suspensions chan suspension
	interrupts  chan struct{}
	finished    chan struct{} // closed when the senders have ended for good

	// keepRemainders calls that method of the last dispatcher, once. It is set before finished is closed.
	keepRemainders func()
}

func newSenderControl(cfg *Config, backlog *backlog, client *receiverClient, sender *batchSender) *senderControl {
	return &senderControl{
		cfg:     cfg,
		backlog: backlog,
		client:  client,
		sender:  sender,

		suspensions: make(chan suspension),
		interrupts:  make(chan struct{}, 1),
		finished:    make(chan struct{}),

		keepRemainders: func() {},
	}
}

// Suspend stops the delivery of the queue until resume is called. It returns when no request is
// in progress. Run must have been started, and only one suspension may exist at a time.
func (e *Endpoint) Suspend() (resume func()) { return e.control.suspend() }

// suspend implements Endpoint.Suspend.
func (c *senderControl) suspend() (resume func()) {
	s := suspension{stopped: make(chan struct{}), resumed: make(chan struct{})}
	select {
	case c.suspensions <- s:
		<-s.stopped
	case <-c.finished:
		c.keepRemainders()
	}
	return func() { close(s.resumed) }
}

// A suspension is a request to Run to stop the senders for a while.
type suspension struct{ stopped, resumed chan struct{} }

// Interrupt cancels the requests in progress and sends their records again at once.
func (e *Endpoint) Interrupt() { syncs.Notify(e.control.interrupts) }

// runSenders runs a dispatcher until ctx is done, and replaces it after each request on the channels
// of c.
func (c *senderControl) runSenders(ctx context.Context) {
	defer close(c.finished)

	for start := startRepeat; ctx.Err() == nil; {
		d := c.newDispatcher()
		stop := d.start(ctx, start)

		var s suspension
		mayRepeat := true
		start = startLanes
		select {
		case s = <-c.suspensions:
			c.client.gate.closeAndWait(c.findCancelAge())
		case start = <-d.restarts:
			if start == startLanes {
				c.lanesUntil = time.Now().Add(laneTrialTime)
			}
			haveEnded := c.finishRequests(start)
			mayRepeat = !haveEnded || c.client.load.retrying.Load() > 0
		case <-c.interrupts:
		case <-ctx.Done():
		}
		stop()

		if ctx.Err() != nil && s.stopped == nil {
			d.saveProgress() // the next process continues the windows
			c.keepRemainders = sync.OnceFunc(d.keepRemainders)
			return
		}

		d.keepRemainders()
		if s.stopped != nil {
			close(s.stopped)
			awaitClose(ctx, s.resumed)
		}
		c.client.gate.setClosed(false)

		// The receiver may have stored the records of a request that was cancelled or has failed.
		if list := c.backlog.pending.list(); mayRepeat && len(list) > 0 {
			sent, _ := c.backlog.sent.read()
			c.backlog.sent.recordRepeat(sent)
			c.backlog.markResent(list[len(list)-1].Seq + 1)
		}
	}
}

// newDispatcher returns a dispatcher that starts with the pending records.
func (c *senderControl) newDispatcher() *dispatcher {
	return &dispatcher{
		cfg:        c.cfg,
		backlog:    c.backlog,
		codec:      c.client.codec,
		client:     c.client,
		sender:     c.sender,
		windows:    windowStore{fs: c.cfg.FS, path: path.Join(c.cfg.Dir(c.cfg.Root), windowsFile)},
		restarts:   make(chan dispatchStart, 1),
		skips:      &c.skips,
		lanesUntil: c.lanesUntil,
		replay:     c.backlog.pending.list(),
		limiter:    newReadLimiter(c.cfg.MaxFlight, &c.client.load.isReaderBlocked),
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

// finishRequests closes the gate and waits for the requests in progress, before a dispatcher with
// the first step next starts. It reports whether all have ended in time.
func (c *senderControl) finishRequests(next dispatchStart) bool {
	// A catch-up begins when a healthy receiver has become slow. The known latency is then too low,
	// and the receiver would store the cancelled requests.
	if next == startCatchUp {
		return c.client.gate.closeAndWait(maxCancelAge)
	}
	return c.client.gate.closeAndWait(c.findCancelAge())
}

func (c *senderControl) findCancelAge() time.Duration {
	return min(max(2*c.client.latency(), minCancelAge), maxCancelAge)
}
