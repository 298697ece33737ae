package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/divvy-collector/divvy/base/http1"
)

// headroomBytes is added to the expected body size, for the head and for slight growth.
const headroomBytes = 1 << 10

// maxErrorBodyBytes bounds the body of a non-200 response, which is read for the error message and
// to keep the connection.
const maxErrorBodyBytes = 64 << 10

// readConn reads from c until it would block or the response is complete.
func (l *Loop) readConn(c *conn) {
	if c.r == nil {
		l.closeIdleConn(c) // an event on an idle connection means that it was closed
		return
	}

	for {
		if err := l.ensureBufferSpace(c); err != nil {
			l.failRequest(c, err)
			return
		}

		n, arrived, err := c.readResponse(c.buf[len(c.buf):cap(c.buf)])
		if errors.Is(err, errWouldBlock) {
			l.delayIndex = 0 // the rest will arrive soon
			return
		}
		if err != nil || n == 0 {
			l.failRequest(c, classifyConnError(c, err))
			return
		}
		c.buf = c.buf[:len(c.buf)+n]
		c.arrived = arrived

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

// classifyConnError returns the error for a connection that ended prematurely.
func classifyConnError(c *conn, err error) error {
	isFirst := c.tls != nil && !c.reused && c.bodyStart == 0
	isEOF := err == nil || errors.Is(err, io.EOF)

	switch {
	case isFirst && http1.IsAlert(err):
		return err
	case isFirst && http1.MayRequireHTTP2(c.tls):
		return ErrUnusual
	case len(c.buf) == 0 && isEOF:
		return errServerClosed
	case len(c.buf) == 0:
		return unansweredError{err}
	case err != nil:
		return fmt.Errorf("read response: %w", err)
	}
	return io.ErrUnexpectedEOF
}

// An unansweredError is the cause with which a connection has ended before any response. It also
// counts as errServerClosed, so a request on a reused connection is repeated.
type unansweredError struct{ cause error }

func (e unansweredError) Error() string   { return "read response: " + e.cause.Error() }
func (e unansweredError) Unwrap() []error { return []error{e.cause, errServerClosed} }

// ensureBufferSpace allocates or grows the buffer of c for the next read.
func (l *Loop) ensureBufferSpace(c *conn) error {
	if c.buf == nil {
		c.buffer = l.pagePool.newBuffer(c.r)
	}

	var end int64
	if c.bodyStart > 0 && c.head.Length > 0 {
		end = int64(c.bodyStart) + min(c.head.Length, c.r.Limit)
	}
	return l.pagePool.growBuffer(&c.buffer, c.chooseSize(end), c.r)
}

// parseResponse parses the data received so far, and reports whether the response is complete.
func (c *conn) parseResponse() (done bool, err error) {
	if c.bodyStart == 0 {
		c.head, c.bodyStart, err = parseHead(c.buf, c.r.Type)
		if c.bodyStart == 0 {
			return false, err
		}
		if c.tls != nil && http1.IsVersionRejected(c.head.Code) {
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
		var from int
		c.bodyEnd, from, err = c.chunk.Decode(c.buf, c.bodyEnd, c.bodyEnd)
		if err != nil {
			return false, err
		}
		rest := copy(c.buf[c.bodyEnd:], c.buf[from:]) // undecoded data directly follows the body
		c.buf = c.buf[:c.bodyEnd+rest]
		done = c.chunk.Done()
	}

	if int64(c.bodyEnd-c.bodyStart) >= limit {
		if !c.head.isOK() {
			return false, StatusError(c.head.Status)
		}
		return false, ErrBodyLimit
	}
	return done, nil
}

// timeSinceArrival returns the time since arrived (Unix ns), or 0 if that is unknown. The result is
// at most the time since the last poll.
func (l *Loop) timeSinceArrival(arrived int64) time.Duration {
	if arrived == 0 {
		return 0
	}
	now := time.Now()
	return min(max(0, time.Duration(now.UnixNano()-arrived)), now.Sub(l.lastPoll))
}

// observeLatency updates slowScore with the response time of c, excluding waited. It ignores
// responses without an arrival time, since the poll delay would make every target appear slow.
func (l *Loop) observeLatency(c *conn, waited time.Duration) {
	switch took := time.Since(c.sent) - waited; {
	case c.arrived == 0:
	case took > pollDelays[0]+pollDelays[1]:
		l.slowScore = min(l.slowScore+1, maxSlowScore)
	default:
		l.slowScore = max(l.slowScore-1, 0)
	}
}

// deliverResponse passes the response to Done, and keeps the connection if it is reusable.
func (l *Loop) deliverResponse(c *conn) {
	r := c.r
	h := c.head
	pg := Page{
		Body:        c.buf[c.bodyStart:c.bodyEnd:c.bodyEnd],
		Encoding:    h.encoding,
		ContentType: h.contentType,
		Waited:      l.timeSinceArrival(c.arrived),
		buffer:      c.buffer,
	}

	l.responses++
	l.observeLatency(c, pg.Waited)

	hasNoExtraBytes := c.bodyEnd == len(c.buf) && c.isDrained()
	isReusable := hasNoExtraBytes && !h.Last && !c.closeAfter
	c.buffer = buffer{} // pg owns it now
	if isReusable {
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
		l.pagePool.Discard(pg)
		pg = Page{}
	}
	r.Done(pg, err)
}
