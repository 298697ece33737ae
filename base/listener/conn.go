package listener

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/memory"
)

const (
	smallHeaderBytes = 8 << 10   // covered by connectionBytes
	copiesPerByte    = 3         // that a server makes while its buffers grow
	closeBytes       = 256 << 10 // garbage from an incomplete message, and the error that quotes it
)

// A conn holds a slot of its Listener and memory until it is closed.
type conn struct {
	net.Conn
	slots    chan struct{}
	account  *memory.Account
	draining atomic.Bool
	inHeader atomic.Bool // net/http is waiting for the headers of a request

	mu          sync.Mutex
	closed      bool
	reserved    memory.Reservation
	headerBytes int // that have arrived
}

// Read throttles the server, because thousands of connections can become readable or end at once.
func (c *conn) Read(p []byte) (int, error) {
	if c.draining.Load() {
		_ = c.SetReadDeadline(time.Now().Add(drainTimeout))
	}

	n, err := c.Conn.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) { // net/http ends a read that way after each request
		return n, err
	}
	if err != nil {
		c.account.Throttle(closeBytes)
		return n, err
	}

	c.account.Throttle(copiesPerByte * n)
	if c.inHeader.Load() {
		if err := c.reserveHeader(n); err != nil {
			return 0, &net.OpError{Op: "read", Err: err} // net/http closes the connection
		}
	}
	return n, nil
}

// reserveHeader reserves the memory for n more bytes of headers.
func (c *conn) reserveHeader(n int) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	before := measureHeader(c.headerBytes)
	if growth := measureHeader(c.headerBytes+n) - before; growth > 0 && !c.closed {
		if err := c.reserved.Grow(growth); err != nil {
			return err
		}
	}
	c.headerBytes += n
	return nil
}

// measureHeader returns the memory for headers of the given length, beyond connectionBytes.
func measureHeader(length int) int {
	return copiesPerByte * max(0, min(length, maxHeaderBytes)-smallHeaderBytes)
}

// trackHeaders extends an http.Server.ConnState, which may be nil.
func trackHeaders(next func(net.Conn, http.ConnState)) func(net.Conn, http.ConnState) {
	return func(c net.Conn, state http.ConnState) {
		if next != nil {
			next(c, state)
		}

		if secure, ok := c.(*tls.Conn); ok {
			c = secure.NetConn()
		}
		c.(*conn).setState(state)
	}
}

// setState keeps the memory of headers reserved until the end of their response.
func (c *conn) setState(state http.ConnState) {
	c.inHeader.Store(state == http.StateNew || state == http.StateIdle)
	if state == http.StateIdle {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.reserved.Shrink(measureHeader(c.headerBytes))
		c.headerBytes = 0
	}
}

// drain makes reads fail as soon as the sender pauses.
func (c *conn) drain() {
	c.draining.Store(true)
	_ = c.SetReadDeadline(time.Now().Add(drainTimeout))
}

func (c *conn) Close() error {
	c.mu.Lock()
	if !c.closed {
		c.closed = true
		c.reserved.Release()
		<-c.slots
	}
	c.mu.Unlock()
	return c.Conn.Close()
}

// CloseWrite lets net/http finish a response before it closes a connection with unread data.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
