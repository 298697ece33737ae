package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/divvy-collector/divvy/internal/tlsclient"
)

// room is how much more than the expected body a buffer has: for the head, and
// for a body that has grown a little.
const room = 1 << 10

// maxRefusal bounds the body of an answer with another status than 200, which
// is read for nothing but to keep the connection.
const maxRefusal = 64 << 10

// read takes what has come for c, until nothing is left or the answer is
// complete.
func (l *Loop) read(c *conn) {
	if c.r == nil {
		l.forget(c) // an idle connection has nothing to say but that it ends
		return
	}
	for {
		if err := l.makeRoom(c); err != nil {
			if !errors.Is(err, errStalled) {
				l.fail(c, err)
			}
			return
		}
		n, came, err := c.readResponse(c.buf[len(c.buf):cap(c.buf)])
		if errors.Is(err, errWait) {
			l.pause = 0 // the rest is on its way
			return
		}
		if err != nil || n == 0 {
			l.fail(c, broken(c, err))
			return
		}
		c.buf, c.came = c.buf[:len(c.buf)+n], came
		done, err := c.take()
		if c.body == 0 && errors.Is(err, ErrUnusual) {
			l.detach(c)
			return
		}
		if err != nil {
			l.fail(c, err)
			return
		}
		if done {
			l.finish(c)
			return
		}
	}
}

// broken returns the error of a connection that ended in the middle.
func broken(c *conn, err error) error {
	isFirst := c.tls != nil && !c.used && c.body == 0
	switch {
	case isFirst && tlsclient.IsAlert(err):
		return err
	case isFirst && tlsclient.MayRequireHTTP2(c.tls):
		return ErrUnusual
	case len(c.buf) == 0:
		return errDead
	case err != nil:
		return fmt.Errorf("read answer: %w", err)
	}
	return io.ErrUnexpectedEOF
}

// errStalled says that there is no place for a large body now.
var errStalled = errors.New("large bodies wait for a place")

// makeRoom sees to it that something can be read into the buffer of c.
func (l *Loop) makeRoom(c *conn) error {
	if c.buf == nil {
		c.buffer = l.depot.newBuffer(c.r)
	}
	var end int64
	if c.body > 0 && c.head.Length > 0 {
		end = int64(c.body) + min(c.head.Length, c.r.Limit)
	}
	if c.needsPlace(c.chooseSize(end)) {
		select {
		case l.depot.Large <- struct{}{}:
			c.large = true
		default:
			l.stalled = append(l.stalled, c)
			return errStalled
		}
	}
	return l.depot.enlarge(&c.buffer, c.chooseSize(end), c.r)
}

// take reads the answer as far as it has come and reports whether it is
// complete.
func (c *conn) take() (done bool, err error) {
	if c.body == 0 {
		if c.head, c.body, err = parseHead(c.buf, c.r.Type); c.body == 0 {
			return false, err
		}
		if c.tls != nil && tlsclient.IsVersionRejected(c.head.Code) {
			return false, ErrUnusual
		}
		c.end = c.body
	}
	limit := c.r.Limit
	if !c.head.ok() {
		limit = maxRefusal
	}
	if c.head.Length >= 0 {
		c.end = min(len(c.buf), c.body+int(min(c.head.Length, limit)))
		done = int64(c.end-c.body) == c.head.Length
	} else {
		from := 0
		if c.end, from, err = c.chunk.Decode(c.buf, c.end, c.end); err != nil {
			return false, err
		}
		rest := copy(c.buf[c.end:], c.buf[from:]) // so that what is not decoded follows the body
		c.buf, done = c.buf[:c.end+rest], c.chunk.Done()
	}
	if int64(c.end-c.body) >= limit {
		if !c.head.ok() {
			return false, StatusError(c.head.Status)
		}
		return false, ErrBodyLimit
	}
	return done, nil
}

// waited returns for how long something has been here that came at the given
// time, Unix ns, or 0 if that is not known. It was not yet when it was looked last.
func (l *Loop) waited(came int64) time.Duration {
	if came == 0 {
		return 0
	}
	now := time.Now()
	return min(max(0, time.Duration(now.UnixNano()-came)), now.Sub(l.looked))
}

// learn notes how long the answer of c took, which has waited to be read. Where the
// kernel does not say when it came, our own pause would make every target slow.
func (l *Loop) learn(c *conn, waited time.Duration) {
	switch took := time.Since(c.sent) - waited; {
	case c.came == 0:
	case took > pauses[0]+pauses[1]:
		l.slow = min(l.slow+1, maxSlow)
	default:
		l.slow = max(l.slow-1, 0)
	}
}

// finish hands the answer over and keeps the connection if it can be used again.
func (l *Loop) finish(c *conn) {
	r, h := c.r, c.head
	pg := Page{
		Body: c.buf[c.body:c.end:c.end], Encoding: h.encoding, ContentType: h.contentType,
		Waited: l.waited(c.came),
		buffer: c.buffer,
	}
	l.answers++
	l.learn(c, pg.Waited)
	exact := c.end == len(c.buf) && c.isDrained()
	c.buffer = buffer{}
	if exact && !h.Last && !c.last {
		l.account(r)
		l.park(c)
	} else {
		l.drop(c)
	}
	var err error
	switch {
	case time.Now().Add(-pg.Waited).After(r.Deadline):
		err = context.DeadlineExceeded
	case !h.ok():
		err = NewStatusError(h.Status, pg.Body)
	}
	if err != nil {
		l.depot.Discard(pg)
		pg = Page{}
	}
	r.Done(pg, err)
}
