package fetch

import (
	"context"
	"crypto/tls"
	"net"
	"runtime"
	"syscall"
	"time"

	"github.com/divvy-collector/divvy/base/http1"
)

// A destination identifies the connections that a request may use.
type destination struct {
	addr string
	tls  *tls.Config
}

// connect opens a connection for r, and passes both to the loop.
func (l *Loop) connect(r *Request) {
	if r.TLS != nil {
		l.awaitProcessor(r)
	}

	ctx, cancel := context.WithDeadline(context.Background(), r.Deadline)
	defer cancel()

	c, err := l.openConn(ctx, destination{r.Addr, r.TLS})
	switch {
	case err != nil && ctx.Err() != nil:
		r.Done(Page{}, context.DeadlineExceeded)
	case err != nil:
		r.Done(Page{}, err)
	case !l.tryAddConn(c, r):
		closeDescriptor(c.fd)
		r.Done(Page{}, ErrUnusual)
	}
}

// awaitProcessor lets the work that is ready run before another handshake begins, and moves the
// deadline of r by that time. Thousands of handshakes at once would all time out together. A target
// that stalls is not ready to run, so it delays no other.
func (l *Loop) awaitProcessor(r *Request) {
	start := time.Now()
	l.handshakeTurn.Lock()
	runtime.Gosched()
	l.handshakeTurn.Unlock()

	r.postpone(time.Since(start))
}

// openConn dials and completes the handshake. The result has its own descriptor, because the
// runtime's poller would wake up for each response on the original one.
func (l *Loop) openConn(ctx context.Context, to destination) (*conn, error) {
	nc, err := l.dial(ctx, "tcp", to.addr)
	if err != nil {
		return nil, err
	}
	defer nc.Close()

	fd, ok := duplicateSocket(nc)
	if !ok {
		return nil, ErrUnusual
	}

	c := &conn{fd: fd, to: to, connectedAt: time.Now().UnixNano()}
	if to.tls != nil {
		c.transport = &transport{Conn: nc, fd: fd}
		c.tls, err = http1.Handshake(ctx, c.transport, to.addr, to.tls)
		if err != nil {
			closeDescriptor(fd)
			return nil, err
		}
		c.transport.Conn = nil
	}
	return c, nil
}

// duplicateSocket returns a second descriptor of nc, or false if nc is not a socket.
func duplicateSocket(nc net.Conn) (fd int, ok bool) {
	sc, isSocket := nc.(syscall.Conn)
	if !isSocket {
		return 0, false
	}

	raw, err := sc.SyscallConn()
	if err != nil {
		return 0, false
	}

	var duplicateErr error
	err = raw.Control(func(old uintptr) { fd, duplicateErr = duplicateDescriptor(old) })
	if err != nil {
		return 0, false
	}
	return fd, duplicateErr == nil
}

// tryAddConn passes a new connection to run, and reports whether it succeeded. The first connection
// starts run.
func (l *Loop) tryAddConn(c *conn, r *Request) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed { // only after a panic, since Close waits for the dials
		return false
	}

	if !l.started {
		if err := l.poll.open(); err != nil {
			return false
		}
		l.started = true
		l.running.Go(l.run)
	}

	l.enqueueLocked(queuedRequest{r: r, c: c})
	return true
}
