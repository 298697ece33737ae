package fetch

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"github.com/divvy-collector/divvy/base/http1"
)

// A socket is the part of a connection that outlives a request. Its methods never block.
type socket struct {
	fd          int
	to          destination
	connectedAt int64 // Unix ns

	tls       *tls.Conn // nil for plain HTTP
	transport *transport
}

// writeRequest writes all of b, or fails.
func (s *socket) writeRequest(b []byte) (err error) {
	if s.tls == nil {
		return writeAll(s.fd, b)
	}
	_, err = s.tls.Write(b)
	return err
}

// errLongRequest is the error for a request that does not fit into the buffer of its socket.
var errLongRequest = errors.New("request is too long for one write")

func writeAll(fd int, b []byte) error {
	n, err := writeRaw(fd, b)
	isShort := err == nil && n < len(b)
	if isShort || errors.Is(err, http1.ErrWouldBlock) {
		return errLongRequest
	}
	return err
}

// readResponse is like readTimestamped, and decrypts the bytes.
func (s *socket) readResponse(b []byte) (n int, arrived int64, err error) {
	if s.tls == nil {
		return readTimestamped(s.fd, b)
	}

	n, err = s.tls.Read(b)
	switch {
	case n > 0, errors.Is(err, io.EOF): // the next call repeats an error
		err = nil
	case errors.Is(err, http1.ErrWouldBlock):
		err = errWouldBlock
	}
	return n, s.transport.arrived, err
}

// isDrained reports whether TLS has buffered neither data nor the end of the connection. The
// poller would not report these.
func (s *socket) isDrained() bool {
	if s.tls == nil {
		return true
	}

	s.transport.paused = true
	_, err := s.tls.Read(s.transport.probe[:])
	s.transport.paused = false
	return errors.Is(err, http1.ErrWouldBlock)
}

func (s *socket) close() {
	if s.tls != nil {
		_ = s.tls.CloseWrite() // some servers log a missing close_notify
	}
	closeDescriptor(s.fd)
}

// A transport carries the records of a tls.Conn. It blocks only outside the loop.
type transport struct {
	net.Conn // nil while the loop has the connection

	fd      int
	arrived int64 // time of the latest data, Unix ns
	paused  bool  // Read leaves the socket alone
	probe   [1]byte
}

// Read returns http1.ErrWouldBlock if no data has arrived.
func (t *transport) Read(b []byte) (int, error) {
	if t.Conn != nil {
		return t.Conn.Read(b)
	}
	if t.paused {
		return 0, http1.ErrWouldBlock
	}

	n, arrived, err := readTimestamped(t.fd, b)
	switch {
	case n > 0:
		t.arrived = arrived
	case err == nil:
		err = io.EOF
	case errors.Is(err, errWouldBlock):
		err = http1.ErrWouldBlock
	}
	return n, err
}

// Write fails if the socket does not accept all of b.
func (t *transport) Write(b []byte) (int, error) {
	if t.Conn != nil {
		return t.Conn.Write(b)
	}

	if err := writeAll(t.fd, b); err != nil {
		return 0, err
	}
	return len(b), nil
}

// SetWriteDeadline does nothing. A tls.Conn calls it when it closes.
func (*transport) SetWriteDeadline(time.Time) error { return nil }
