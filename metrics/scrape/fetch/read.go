package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/divvy-collector/divvy/internal/tlsclient"
)

// headroomBytes is how much more than the expected body a buffer has: for the head, and
// for a body that has grown a little.
const headroomBytes = 1 << 10

// maxErrorBodyBytes bounds the body of an answer with another status than 200, which
// is read for nothing but to keep the connection.
const maxErrorBodyBytes = 64 << 10

// readConn takes what has come for c, until nothing is left or the answer is
// complete.
func (l *Loop) readConn(c *conn) {
	if c.r == nil {
		l.closeIdleConn(c) // an idle connection has nothing to say but that it ends
		return
	}
	for {
		if err := l.ensureBufferSpace(c); err != nil {
			if !errors.Is(err, errStalled) {
				l.failRequest(c, err)
			}
			return
		}
		n, arrived, err := c.readResponse(c.buf[len(c.buf):cap(c.buf)])
		if errors.Is(err, errWouldBlock) {
			l.delayIndex = 0 // the rest is on its way
			return
		}
		if err != nil || n == 0 {
			l.failRequest(c, classifyConnError(c, err))
			return
		}
		c.buf, c.arrived = c.buf[:len(c.buf)+n], arrived
		done, err := c.parseResponse()
		if c.bodyStart == 0 && errors.Is(err, ErrUnusual) {
			l.detachConn(c)
			return
		}
		if err != nil {
			l.failRequest(c, err)
			return
		}
		if done {
			l.deliverResponse(c)
			return
		}
	}
}

// classifyConnError returns the error of a connection that ended in the middle.
func classifyConnError(c *conn, err error) error {
	isFirst := c.tls != nil && !c.reused && c.bodyStart == 0
	switch {
	case isFirst && tlsclient.IsAlert(err):
		return err
	case isFirst && tlsclient.MayRequireHTTP2(c.tls):
		return ErrUnusual
	case len(c.buf) == 0:
		return errServerClosed
	case err != nil:
		return fmt.Errorf("read answer: %w", err)
	}
	return io.ErrUnexpectedEOF
}

// errStalled says that there is no place for a large body now.
var errStalled = errors.New("large bodies wait for a place")

// ensureBufferSpace sees to it that something can be read into the buffer of c.
func (l *Loop) ensureBufferSpace(c *conn) error {
	if c.buf == nil {
		c.buffer = l.depot.newBuffer(c.r)
	}
	var end int64
	if c.bodyStart > 0 && c.head.Length > 0 {
		end = int64(c.bodyStart) + min(c.head.Length, c.r.Limit)
	}
	if c.needsPermit(c.chooseSize(end)) {
		select {
		case l.depot.Large <- struct{}{}:
			c.large = true
		default:
			l.stalled = append(l.stalled, c)
			return errStalled
		}
	}
	return l.depot.growBuffer(&c.buffer, c.chooseSize(end), c.r)
}

// parseResponse reads the answer as far as it has come and reports whether it is
// complete.
func (c *conn) parseResponse() (done bool, err error) {
	if c.bodyStart == 0 {
		if c.head, c.bodyStart, err = parseHead(c.buf, c.r.Type); c.bodyStart == 0 {
			return false, err
		}
		if c.tls != nil && tlsclient.IsVersionRejected(c.head.Code) {
			return false, ErrUnusual
		}
		c.bodyEnd = c.bodyStart
	}
	limit := c.r.Limit
	if !c.head.isOK() {
		limit = maxErrorBodyBytes
	}
	if c.head.Length >= 0 {
		c.bodyEnd = min(len(c.buf), c.bodyStart+int(min(c.head.Length, limit)))
		done = int64(c.bodyEnd-c.bodyStart) == c.head.Length
	} else {
		from := 0
		if c.bodyEnd, from, err = c.chunk.Decode(c.buf, c.bodyEnd, c.bodyEnd); err != nil {
			return false, err
		}
		rest := copy(c.buf[c.bodyEnd:], c.buf[from:]) // so that what is not decoded follows the body
		c.buf, done = c.buf[:c.bodyEnd+rest], c.chunk.Done()
	}
	if int64(c.bodyEnd-c.bodyStart) >= limit {
		if !c.head.isOK() {
			return false, StatusError(c.head.Status)
		}
		return false, ErrBodyLimit
	}
	return done, nil
}

// timeSinceArrival returns for how long something has been here that came at the given
// time, Unix ns, or 0 if that is not known. It was not yet when it was looked last.
func (l *Loop) timeSinceArrival(arrived int64) time.Duration {
	if arrived == 0 {
		return 0
	}
	now := time.Now()
	return min(max(0, time.Duration(now.UnixNano()-arrived)), now.Sub(l.lastPoll))
}

// observeLatency notes how long the answer of c took, which has waited to be read. Where the
// kernel does not say when it came, our own pause would make every target slow.
func (l *Loop) observeLatency(c *conn, waited time.Duration) {
	switch took := time.Since(c.sent) - waited; {
	case c.arrived == 0:
	case took > pollDelays[0]+pollDelays[1]:
		l.slowScore = min(l.slowScore+1, maxSlowScore)
	default:
		l.slowScore = max(l.slowScore-1, 0)
	}
}

// deliverResponse hands the answer over and keeps the connection if it can be used again.
func (l *Loop) deliverResponse(c *conn) {
	r, h := c.r, c.head
	pg := Page{
		Body: c.buf[c.bodyStart:c.bodyEnd:c.bodyEnd], Encoding: h.encoding, ContentType: h.contentType,
		Waited: l.timeSinceArrival(c.arrived),
		buffer: c.buffer,
	}
	l.responses++
	l.observeLatency(c, pg.Waited)
	exact := c.bodyEnd == len(c.buf) && c.isDrained()
	c.buffer = buffer{}
	if exact && !h.Last && !c.closeAfter {
		l.decrementInFlight(r)
		l.putIdleConn(c)
	} else {
		l.closeConn(c)
	}
	var err error
	switch {
	case time.Now().Add(-pg.Waited).After(r.Deadline):
		err = context.DeadlineExceeded
	case !h.isOK():
		err = NewStatusError(h.Status, pg.Body)
	}
	if err != nil {
		l.depot.Discard(pg)
		pg = Page{}
	}
	r.Done(pg, err)
}
