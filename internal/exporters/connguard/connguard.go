// Package connguard validates the responses of a server before a client library reads them.
//
// The libraries allocate by the lengths and counts that a response declares, so a few bytes from
// another kind of server can cost gigabytes. A guarded connection returns a frame only after all
// of its bytes have arrived and its counts are plausible. An invalid frame fails the connection.
package connguard

import (
	"bufio"
	"io"
	"net"
	"sync/atomic"

	"github.com/divvy-collector/divvy/internal/runtime/memory"
)

// A protocol is the state of one connection. Its methods may be called concurrently.
type protocol interface {
	// readFrame reads and validates one frame. A frame returned with an error is the last one.
	readFrame(r *bufio.Reader) ([]byte, error)
}

// A requestObserver is a protocol whose responses depend on the requests.
type requestObserver interface {
	// observeRequest receives each write of the client. It returns false if the rest of the
	// stream is encrypted.
	observeRequest(request []byte) (readable bool)
}

type guardedConn struct {
	net.Conn
	protocol protocol
	opaque   atomic.Bool // the stream cannot be validated

	reader  *bufio.Reader
	pending []byte // the unread part of a valid frame
	err     error  // follows pending
}

func newConn(c net.Conn, p protocol) net.Conn {
	return &guardedConn{Conn: c, protocol: p, reader: bufio.NewReader(c)}
}

func (c *guardedConn) Write(request []byte) (int, error) {
	if o, ok := c.protocol.(requestObserver); ok && !c.opaque.Load() && !o.observeRequest(request) {
		c.opaque.Store(true)
	}
	return c.Conn.Write(request)
}

func (c *guardedConn) Read(p []byte) (int, error) {
	if len(c.pending) == 0 && c.err == nil {
		if c.opaque.Load() {
			return c.reader.Read(p)
		}
		c.pending, c.err = c.protocol.readFrame(c.reader)
	}
	if len(c.pending) == 0 {
		return 0, c.err
	}
	n := copy(p, c.pending)
	if c.pending = c.pending[n:]; len(c.pending) == 0 {
		c.pending = nil // an idle connection must not keep a large frame
	}
	return n, nil
}

// newReadError returns err as a network error, after which the drivers discard the connection.
func newReadError(err error) error { return &net.OpError{Op: "read", Err: err} }

// readBytes reads n bytes. It allocates in proportion to the bytes that have arrived.
func readBytes(r io.Reader, n int) ([]byte, error) {
	if err := memory.CheckMessage(n); err != nil {
		return nil, newReadError(err)
	}
	b := make([]byte, min(n, 64<<10))
	_, err := io.ReadFull(r, b)
	for err == nil && len(b) < n {
		start := len(b)
		b = append(b, make([]byte, min(start, n-start))...)
		_, err = io.ReadFull(r, b[start:])
	}
	if err != nil {
		return nil, err
	}
	return b, nil
}
