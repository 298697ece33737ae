package fetch

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/plainhttp"
)

// While requests are on their way, the loop sleeps and then reads all that has
// come, since waking for each answer costs more than the scrape. These are the
// times for which it sleeps after the requests, or after a part of an answer; the
// last of them is repeated. What waits does so in the buffers of the kernel, which
// knows when it came: see Page.Waited. Where they may be too small for an answer,
// the target would have to wait as well; so nothing sleeps while there is a request
// for a bulky one.
//
// Where most targets take their time, the short pauses find nothing and are left
// out. The last one is a little more than half of the time between the ticks of
// schedule: so there is one look between two of them, and the other is theirs.
var pollDelays = [...]time.Duration{minPollDelay, 22 * time.Millisecond, 130 * time.Millisecond}

const minPollDelay = 3 * time.Millisecond

// maxSlowScore bounds Loop.slow, so that some ten answers change its mind.
const maxSlowScore = 16

// maxIdle is how long a connection may be idle before it is closed.
const maxIdle = 5 * time.Minute

// maxEvents is how many connections are looked at in one go.
const maxEvents = 128

// Dial connects to a target, like net.Dialer.DialContext.
type Dial func(ctx context.Context, network, addr string) (net.Conn, error)

// A Loop gets pages. Any number of goroutines may call Get.
type Loop struct {
	depot   *Depot
	dial    Dial
	onIdle  func() // told by run that all answers have been handed over
	poll    poller
	running supervise.Group // of run
	dials   supervise.Group // goroutines that connect

	mu      sync.Mutex // guards what follows
	started bool       // run is, or was
	waiting bool       // run is in poll.ready, or about to be
	closed  bool       // nothing is taken any more
	queue   []queuedRequest
	retired []*tls.Config           // whose connections run has to close
	idle    map[destination][]*conn // the one used last at the end

	// Of run alone:
	open       map[int32]*conn // by descriptor; with idle ones
	inFlight   int             // connections with a request on its way
	bulky      int             // those whose answer may be a bulky one
	delayIndex int             // which of pauses comes next
	slowScore  int             // up for an answer that took longer than the short pauses, down for others
	lastPoll   time.Time       // when something was looked for that has been read since
	responses  int             // since quiet was called
	stalled    []*conn         // those that wait for a place for a large body
	deadline   time.Time       // no request on its way has an earlier one
	lastSweep  time.Time       // when idle connections were looked at
	scratch    []byte
}

// A queuedRequest is a request with the connection to write it to.
type queuedRequest struct {
	r      *Request
	c      *conn
	reused bool // c has had a request before
}

// A conn is one connection. Only run uses it, but for since, while it is idle.
type conn struct {
	socket
	idleSince time.Time // when it became idle

	r          *Request  // nil: it is idle
	sent       time.Time // when r was written
	reused     bool      // r is not its first request
	closeAfter bool      // it is closed after r
	buffer               // of the answer so far: head, body, and what is not decoded yet
	head       responseHead
	bodyStart  int   // where the body begins in buf; 0: the head is not complete
	bodyEnd    int   // where the body ends so far
	arrived    int64 // when the last of it arrived, Unix ns; 0: unknown
	chunk      plainhttp.Chunks
}

// New returns a Loop to which depot lends buffers. Its goroutine starts with
// the first connection; it calls quiet each time that it has handed over the
// last answer that was awaited.
func New(depot *Depot, dial Dial, onIdle func()) *Loop {
	return &Loop{
		depot: depot, dial: dial, onIdle: onIdle,
		idle: map[destination][]*conn{}, open: map[int32]*conn{}, lastSweep: time.Now(),
	}
}

// Attach has the panics of the loop reported to the component whose context ctx is.
func (l *Loop) Attach(ctx context.Context) {
	l.dials.Attach(ctx)
	l.running.Attach(ctx)
}

// Get asks for a page. It returns at once; r must not be changed any more.
func (l *Loop) Get(r *Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		l.dials.Go(func() { r.Done(Page{}, net.ErrClosed) })
		return
	}
	to := destination{r.Addr, r.TLS}
	list := l.idle[to]
	if n := len(list); n > 0 && !r.isRetry && (r.Since.IsZero() || list[n-1].connectedAt >= r.Since.UnixNano()) {
		l.idle[to] = list[:n-1]
		l.enqueueLocked(queuedRequest{r: r, c: list[n-1], reused: true})
		return
	}
	l.dials.Go(func() { l.connect(r) })
}

// enqueueLocked hands something to run and wakes it.
func (l *Loop) enqueueLocked(s queuedRequest) {
	l.queue = append(l.queue, s)
	l.wakeLocked()
}

// wakeLocked ends the wait of run, if it waits.
func (l *Loop) wakeLocked() {
	if l.waiting {
		l.waiting = false
		l.poll.interrupt()
	}
}

// Close fails what is on its way, and closes everything. It must be called once;
// Get must not be called after it.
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
		closed, retired := l.closed, l.retired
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

// pollAfterSend reads the answers to what was just sent, as far as they come at once.
func (l *Loop) pollAfterSend() {
	if l.delayIndex = len(pollDelays) - 1; l.hasFastTargets() {
		l.lastPoll = time.Now() // nothing has come before
		l.poll.sleep(minPollDelay)
		l.delayIndex = 1
	}
	l.readReadyConns(false)
}

// hasFastTargets reports whether most answers have come at once lately.
func (l *Loop) hasFastTargets() bool { return l.slowScore <= maxSlowScore/2 }

// awaitResponses waits and reads what came: until the next pause is over while small
// answers are on their way, else until something comes.
func (l *Loop) awaitResponses() {
	now := time.Now()
	sleeps, until := l.inFlight > 0 && l.bulky == 0, time.Time{}
	switch {
	case len(l.stalled) > 0:
		sleeps = true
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

// nextPollDelay returns for how long to sleep now.
func (l *Loop) nextPollDelay() time.Duration {
	if len(l.stalled) > 0 {
		return minPollDelay
	}
	d := pollDelays[l.delayIndex]
	l.delayIndex = min(l.delayIndex+1, len(pollDelays)-1)
	return d
}

// readReadyConns reads what has come. If wait is set it waits for something first.
func (l *Loop) readReadyConns(wait bool) {
	for ; ; wait = false {
		events, now := l.poll.ready(wait), time.Now()
		for _, fd := range events {
			if c := l.open[fd]; c != nil {
				l.readConn(c)
			}
		}
		l.lastPoll = now // what was there then has been read
		if len(events) < maxEvents {
			return
		}
	}
}

// startRequest writes a request to its connection.
func (l *Loop) startRequest(s queuedRequest) {
	r, c := s.r, s.c
	if l.open[int32(c.fd)] == nil {
		if err := l.poll.add(c.fd); err != nil {
			closeDescriptor(c.fd)
			r.Done(Page{}, err)
			return
		}
		l.open[int32(c.fd)] = c
	}
	c.r, c.sent, c.reused = r, time.Now(), s.reused
	if l.inFlight == 0 || r.Deadline.Before(l.deadline) {
		l.deadline = r.Deadline
	}
	l.inFlight++
	if r.isBulky() {
		l.bulky++
	}
	l.scratch = r.appendHead(l.scratch[:0])
	if err := c.writeRequest(l.scratch); errors.Is(err, errLongRequest) {
		l.failRequest(c, ErrUnusual)
	} else if err != nil {
		_, _, err = c.readResponse(l.scratch) // an alert may have the cause
		l.failRequest(c, classifyConnError(c, err))
	}
}

// errServerClosed says that a connection ended before an answer began.
var errServerClosed = errors.New("connection was closed by the server")

// decrementInFlight takes a request off the books: it is not on its way any more.
func (l *Loop) decrementInFlight(r *Request) {
	l.inFlight--
	if r.isBulky() {
		l.bulky--
	}
}

// closeConn closes a connection and returns the request that was on its way.
func (l *Loop) closeConn(c *conn) *Request {
	r, s := c.r, c.socket
	l.removeConn(c)
	s.close()
	return r
}

// removeConn ends the loop's use of a connection, and leaves its socket open.
func (l *Loop) removeConn(c *conn) {
	if c.r != nil {
		l.decrementInFlight(c.r)
	}
	l.depot.Discard(Page{buffer: c.buffer})
	l.poll.remove(c.fd)
	delete(l.open, int32(c.fd))
	*c = conn{socket: socket{fd: -1}}
}

// failRequest ends the request of c without a page. A request that met a connection
// which the server had closed meanwhile is made once more.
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

// checkTimeouts fails requests whose time is over, and closes connections that have
// been idle for long.
func (l *Loop) checkTimeouts(now time.Time) {
	for _, c := range l.takeStalled() {
		if c.r != nil {
			l.readConn(c)
		}
	}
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

// timeOutRequest fails the request of c, unless its answer has come in time: then others
// have kept it from being read.
func (l *Loop) timeOutRequest(c *conn) {
	r := c.r
	if l.readConn(c); c.r == r {
		l.failRequest(c, context.DeadlineExceeded)
	}
}

// takeStalled empties the list of those that wait for a place.
func (l *Loop) takeStalled() []*conn {
	list := l.stalled
	l.stalled = nil
	return list
}

// closeExpiredConns closes connections that have been idle for long.
func (l *Loop) closeExpiredConns(now time.Time) {
	var old []*conn
	l.mu.Lock()
	for to, list := range l.idle {
		n := 0
		for n < len(list) && now.Sub(list[n].idleSince) >= maxIdle {
			n++
		}
		old = append(old, list[:n]...)
		if l.idle[to] = list[n:]; n == len(list) {
			delete(l.idle, to)
		}
	}
	l.mu.Unlock()
	for _, c := range old {
		l.closeConn(c)
	}
}

// Retire closes the connections of a TLS configuration, each after its current request. It does not wait.
func (l *Loop) Retire(config *tls.Config) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.started {
		l.retired = append(l.retired, config)
		l.wakeLocked()
	}
}

func (l *Loop) closeConnections(config *tls.Config) {
	for _, c := range l.open {
		if c.to.tls != config {
			continue
		}
		if c.closeAfter = true; c.r == nil {
			l.closeIdleConn(c)
		}
	}
}

// putIdleConn makes c idle.
func (l *Loop) putIdleConn(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	*c = conn{socket: c.socket, idleSince: time.Now()}
	l.idle[c.to] = append(l.idle[c.to], c)
}

// closeIdleConn takes an idle connection, which the server has closed, from the list.
// It is not there if a request has just been given to it.
func (l *Loop) closeIdleConn(c *conn) {
	l.mu.Lock()
	list := l.idle[c.to]
	at := -1
	for i, other := range list {
		if other == c {
			at = i
		}
	}
	if at >= 0 {
		l.idle[c.to] = append(list[:at], list[at+1:]...)
	}
	l.mu.Unlock()
	if at >= 0 {
		l.closeConn(c)
	}
}

// shutDown fails everything and gives everything back.
func (l *Loop) shutDown() {
	l.mu.Lock()
	queue := l.queue
	l.queue, l.idle, l.closed = nil, map[destination][]*conn{}, true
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
	l.dials.Wait() // for those that fail meanwhile
	l.poll.close()
}
