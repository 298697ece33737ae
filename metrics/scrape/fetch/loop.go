package fetch

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/http1"
	"github.com/divvy-collector/divvy/base/supervise"
)

// pollDelays are the successive sleeps after sending requests or reading part of a response; the
// last one repeats. While requests are in flight, the loop sleeps and then reads all available
// data, since waking for each response costs more than the scrape. Meanwhile the kernel buffers the
// responses and records their arrival time: see Page.Waited. A response that exceeds the socket
// buffer would block the target, so the loop does not sleep while a bulky request is in flight.
//
// If most targets are slow, the short delays are skipped. The last delay is slightly more than half
// the tick interval of package schedule, so the loop polls once between two ticks and once at each
// tick.
var pollDelays = [...]time.Duration{minPollDelay, 22 * time.Millisecond, 130 * time.Millisecond}

const minPollDelay = 3 * time.Millisecond

// busyDelay is the wait in the queue from which the loop counts as busy. The timeout of a request then starts
// when it is sent, or healthy targets would be down. Shorter waits are usual, and must not move timestamps.
const busyDelay = 100 * time.Millisecond

// maxSlowScore bounds Loop.slowScore, so that about ten responses reverse hasFastTargets.
const maxSlowScore = 16

// maxEvents is the maximum number of connections returned by one poll.
const maxEvents = 128

// Dial connects to a target, like net.Dialer.DialContext.
type Dial func(ctx context.Context, network, addr string) (net.Conn, error)

// A Loop fetches pages. Get is safe for concurrent use.
type Loop struct {
	handshakeTurn sync.Mutex // see awaitProcessor

	pagePool *PagePool
	dial     Dial
	onIdle   func() // called by run when all responses have been delivered
	poll     poller
	running  supervise.Group // of run
	dials    supervise.Group // goroutines that connect

	mu      sync.Mutex // guards the fields below
	started bool       // run has been started
	waiting bool       // run is in poll.listReady, or about to be
	closed  bool       // new requests are rejected
	queue   []queuedRequest
	retired []*tls.Config           // whose connections run has to close
	idle    map[destination][]*conn // most recently used last

	// Used only by run:
	open       map[int32]*conn // by descriptor; includes idle connections
	inFlight   int             // requests awaiting a response
	bulky      int             // requests in flight whose response may be bulky
	delayIndex int             // next element of pollDelays
	slowScore  int             // up for a response slower than the short delays, down for others
	lastPoll   time.Time       // data that arrived earlier has been read
	responses  int             // since onIdle was called
	deadline   time.Time       // no request in flight has an earlier one
	lastSweep  time.Time       // last call of closeExpiredConns
	scratch    []byte
}

// A queuedRequest is a request and the connection to write it to.
type queuedRequest struct {
	r      *Request
	c      *conn
	reused bool // c has had a request before
	since  time.Time
}

// A conn is a connection. Only run modifies it once it has been passed to the loop.
type conn struct {
	socket
	idleSince time.Time

	r          *Request  // nil: it is idle
	sent       time.Time // when r was written
	reused     bool      // r is not its first request
	closeAfter bool      // it is closed after r
	buffer               // the response so far: head, body and undecoded data
	head       responseHead
	bodyStart  int   // offset in buf; 0: the head is incomplete
	bodyEnd    int   // offset in buf of the end so far
	arrived    int64 // time of the latest data, Unix ns; 0: unknown
	chunk      http1.Chunks
}

// New returns a Loop that uses buffers from pool. Its goroutine starts with the first connection,
// and calls onIdle whenever it has delivered the last outstanding response.
func New(pagePool *PagePool, dial Dial, onIdle func()) *Loop {
	return &Loop{
		pagePool:  pagePool,
		dial:      dial,
		onIdle:    onIdle,
		idle:      map[destination][]*conn{},
		open:      map[int32]*conn{},
		lastSweep: time.Now(),
	}
}

// Attach reports panics of the loop to the component that owns ctx.
func (l *Loop) Attach(ctx context.Context) {
	l.dials.Attach(ctx)
	l.running.Attach(ctx)
}

// Get requests a page without blocking. The caller must not modify r afterwards.
func (l *Loop) Get(r *Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		l.dials.Go(func() { r.Done(Page{}, net.ErrClosed) })
		return
	}

	c := l.popIdleConnLocked(r)
	if c != nil {
		l.enqueueLocked(queuedRequest{r: r, c: c, reused: true})
		return
	}
	l.dials.Go(func() { l.connect(r) })
}

// enqueueLocked queues a request and wakes run. The caller must hold mu.
func (l *Loop) enqueueLocked(s queuedRequest) {
	s.since = time.Now()
	l.queue = append(l.queue, s)
	l.wakeLocked()
}

// wakeLocked wakes run if it is waiting. The caller must hold mu.
func (l *Loop) wakeLocked() {
	if l.waiting {
		l.waiting = false
		l.poll.interrupt()
	}
}

// Close fails the requests in flight and closes all connections. It must be called once; Get must
// not be called after it.
func (l *Loop) Close() {
	l.dials.Wait()

	l.mu.Lock()
	l.closed = true
	l.wakeLocked()
	l.mu.Unlock()

	l.running.Wait()
}

// run is the goroutine of the loop.
func (l *Loop) run() {
	defer l.shutDown()

	var queue []queuedRequest
	for {
		l.mu.Lock()
		queue, l.queue = l.queue, queue[:0]
		closed := l.closed
		retired := l.retired
		l.retired = nil
		l.mu.Unlock()

		for i := range queue {
			l.startRequest(queue[i])
			queue[i] = queuedRequest{}
		}
		if closed {
			return
		}

		for _, config := range retired {
			l.closeConnections(config)
		}
		if len(queue) > 0 {
			l.pollAfterSend()
		}

		l.checkTimeouts(time.Now())
		if l.responses > 0 && l.inFlight == 0 {
			l.responses = 0
			l.onIdle()
		}
		l.awaitResponses()
	}
}

// pollAfterSend reads the immediate responses to the requests just sent.
func (l *Loop) pollAfterSend() {
	l.delayIndex = len(pollDelays) - 1
	if l.hasFastTargets() {
		l.lastPoll = time.Now() // no response has arrived earlier
		l.poll.sleep(minPollDelay)
		l.delayIndex = 1
	}
	l.readReadyConns(false)
}

// hasFastTargets reports whether most recent responses arrived within the short delays.
func (l *Loop) hasFastTargets() bool { return l.slowScore <= maxSlowScore/2 }

// awaitResponses waits and then reads the available data. It waits for the next poll delay while
// only small responses are outstanding, and otherwise until data arrives.
func (l *Loop) awaitResponses() {
	now := time.Now()
	sleeps := l.inFlight > 0 && l.bulky == 0
	var until time.Time
	switch {
	case l.inFlight == 0:
		until = now.Add(maxIdle)
	case !sleeps:
		until = l.deadline
	}

	l.mu.Lock()
	if len(l.queue) > 0 || l.closed || len(l.retired) > 0 {
		l.mu.Unlock()
		return
	}
	l.waiting = true
	l.poll.setDeadline(until)
	l.mu.Unlock()

	if sleeps {
		l.poll.waitForTimer(min(l.nextPollDelay(), l.deadline.Sub(now)))
	}
	l.readReadyConns(!sleeps)

	l.mu.Lock()
	l.waiting = false
	l.mu.Unlock()
}

func (l *Loop) nextPollDelay() time.Duration {
	d := pollDelays[l.delayIndex]
	l.delayIndex = min(l.delayIndex+1, len(pollDelays)-1)
	return d
}

// readReadyConns reads from all readable connections. If wait is set, it first waits for one.
func (l *Loop) readReadyConns(wait bool) {
	for ; ; wait = false {
		events := l.poll.listReady(wait)
		now := time.Now()
		for _, fd := range events {
			if c := l.open[fd]; c != nil {
				l.readConn(c)
			}
		}

		l.lastPoll = now
		if len(events) < maxEvents {
			return
		}
	}
}

// startRequest writes a request to its connection.
func (l *Loop) startRequest(s queuedRequest) {
	r := s.r
	c := s.c
	if l.open[int32(c.fd)] == nil {
		if err := l.poll.addDescriptor(c.fd); err != nil {
			closeDescriptor(c.fd)
			r.Done(Page{}, err)
			return
		}
		l.open[int32(c.fd)] = c
	}

	c.r = r
	c.sent = time.Now()
	c.reused = s.reused
	if waited := c.sent.Sub(s.since); waited > busyDelay {
		r.postpone(waited)
	}

	if l.inFlight == 0 || r.Deadline.Before(l.deadline) {
		l.deadline = r.Deadline
	}
	l.inFlight++
	if r.isBulky() {
		l.bulky++
	}

	l.scratch = r.appendHead(l.scratch[:0])
	err := c.writeRequest(l.scratch)
	if errors.Is(err, errLongRequest) {
		l.failRequest(c, ErrUnusual)
	} else if err != nil {
		_, _, err = c.readResponse(l.scratch) // an alert may have the cause
		l.failRequest(c, classifyConnError(c, err))
	}
}

// errServerClosed indicates that a connection was closed before the response started.
var errServerClosed = errors.New("connection was closed by the server")

func (l *Loop) decrementInFlight(r *Request) {
	l.inFlight--
	if r.isBulky() {
		l.bulky--
	}
}

// closeConn closes a connection and returns its request in flight, if any.
func (l *Loop) closeConn(c *conn) *Request {
	// removeConn clears c.
	r := c.r
	s := c.socket
	l.removeConn(c)
	s.close()
	return r
}

// removeConn ends the loop's use of a connection, and leaves its socket open.
func (l *Loop) removeConn(c *conn) {
	if c.r != nil {
		l.decrementInFlight(c.r)
	}

	l.pagePool.Discard(Page{buffer: c.buffer})
	l.poll.removeDescriptor(c.fd)
	delete(l.open, int32(c.fd))
	*c = conn{fd: -1}
}

// failRequest fails the request of c. If the server had closed a reused connection, the request is
// retried once instead.
func (l *Loop) failRequest(c *conn, err error) {
	retry := errors.Is(err, errServerClosed) && c.reused && len(c.buf) == 0
	r := l.closeConn(c)
	if retry {
		r.isRetry = true
		l.Get(r)
		return
	}
	r.Done(Page{}, err)
}

// checkTimeouts fails overdue requests, and closes expired idle connections.
func (l *Loop) checkTimeouts(now time.Time) {
	if l.inFlight > 0 && !now.Before(l.deadline) {
		next := now.Add(time.Hour)
		for _, c := range l.open {
			switch {
			case c.r == nil:
			case !now.Before(c.r.Deadline):
				l.timeOutRequest(c)
			case c.r.Deadline.Before(next):
				next = c.r.Deadline
			}
		}
		l.deadline = next
	}

	if now.Sub(l.lastSweep) >= maxIdle/2 {
		l.lastSweep = now
		l.closeExpiredConns(now)
	}
}

// timeOutRequest fails the request of c, unless the response arrived in time while the loop was
// busy.
func (l *Loop) timeOutRequest(c *conn) {
	r := c.r
	l.readConn(c)
	if c.r == r {
		l.failRequest(c, context.DeadlineExceeded)
	}
}

// shutDown fails all requests and releases all resources.
func (l *Loop) shutDown() {
	l.mu.Lock()
	queue := l.queue
	l.queue = nil
	l.idle = map[destination][]*conn{}
	l.closed = true
	l.mu.Unlock()

	for _, s := range queue {
		if l.open[int32(s.c.fd)] == nil {
			closeDescriptor(s.c.fd)
		}
		s.r.Done(Page{}, net.ErrClosed)
	}

	for _, c := range l.open {
		if r := l.closeConn(c); r != nil {
			r.Done(Page{}, net.ErrClosed)
		}
	}

	l.dials.Wait() // for requests that fail meanwhile
	l.poll.close()
}
