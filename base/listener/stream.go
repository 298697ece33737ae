package listener

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"reflect"
	"sync/atomic"
	"time"
)

// This file moves connections from a server to its successor on the same socket. A sender that gets
// no responses would lose the first line that it writes to a closed connection.

// ErrReplaced is returned once by a connection of ServeConnections, when its server has been
// replaced. The server should then call PassOn and return.
var ErrReplaced = errors.New("the server has been replaced")

// A stream is a connection of ServeConnections.
type stream struct {
	net.Conn // raw, or TLS on top of it
	raw      *conn
	security any // the Config.Security with which it was accepted

	isReplaced atomic.Bool // Read has yet to return ErrReplaced

	// Only the goroutine that serves the stream uses these fields.
	unread      []byte
	wasReplaced bool // Read has returned ErrReplaced
	isPassedOn  bool
}

func (s *stream) Read(p []byte) (int, error) {
	if len(s.unread) > 0 {
		n := copy(p, s.unread)
		s.unread = s.unread[n:]
		return n, nil
	}

	if !s.isReplaced.Load() {
		n, err := s.Conn.Read(p)
		if err == nil || !s.isReplaced.Load() {
			return n, err
		}
		if n > 0 {
			return n, nil
		}
	}

	s.isReplaced.Store(false)
	s.wasReplaced = true
	return 0, ErrReplaced
}

// interrupt makes the current or the next Read return ErrReplaced.
func (s *stream) interrupt() {
	s.isReplaced.Store(true)
	_ = s.SetReadDeadline(time.Now())
}

// drain makes reads fail as soon as the sender pauses.
func (s *stream) drain(isOneWay bool) {
	s.raw.drain()
	if isOneWay { // the sender notices it, and its last lines are still read
		_ = s.raw.CloseWrite()
	}
}

// PassOn leaves c to the next server, which reads rest first. c must have returned ErrReplaced.
func PassOn(c net.Conn, rest []byte) {
	s := c.(*stream)
	s.unread = bytes.Clone(rest)
	s.isPassedOn = true
}

// PassOnLines wraps the split function of a bufio.Scanner that reads c, so that it calls PassOn.
func PassOnLines(c net.Conn, split bufio.SplitFunc) bufio.SplitFunc {
	return func(data []byte, atEOF bool) (int, []byte, error) {
		if s, ok := c.(*stream); ok && atEOF && s.wasReplaced {
			PassOn(c, data)
			return 0, nil, nil
		}
		return split(data, atEOF)
	}
}

// Handshake completes the TLS handshake of a connection of ServeConnections, if it has TLS.
func Handshake(ctx context.Context, c net.Conn) error {
	if secure, ok := c.(*stream).Conn.(*tls.Conn); ok {
		return secure.HandshakeContext(ctx)
	}
	return nil
}

// isAdmitted reports whether l has the settings of TLS with which s was accepted.
func (l *Listener) isAdmitted(s *stream) bool { return reflect.DeepEqual(s.security, l.cfg.Security) }

// leaveStream keeps s for the next server of the socket. It returns false if the socket is closed.
func (r *socketRef) leaveStream(s *stream) bool {
	s.isReplaced.Store(false)
	s.wasReplaced = false
	s.isPassedOn = false
	_ = s.SetDeadline(time.Time{})

	r.sockets.mu.Lock()
	defer r.sockets.mu.Unlock()

	open := r.sockets.open[r.address]
	if open == nil {
		return false
	}
	open.left = append(open.left, s)
	close(open.hasLeft)
	open.hasLeft = make(chan struct{})
	return true
}

// takeStreams removes the streams that earlier servers have left. more is closed when there are others.
func (r *socketRef) takeStreams() (list []*stream, more <-chan struct{}) {
	r.sockets.mu.Lock()
	defer r.sockets.mu.Unlock()

	open := r.sockets.open[r.address]
	if open == nil {
		return nil, nil
	}
	list = open.left
	open.left = nil
	return list, open.hasLeft
}
