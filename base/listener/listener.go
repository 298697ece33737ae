package listener

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/syncs"
)

const (
	defaultMaxConnections = 10_000
	maxRequests           = 10_000   // at a time; a connection of HTTP/2 may have many
	minConnections        = 64       // are accepted without free memory, so that senders get responses
	connectionBytes       = 32 << 10 // reserved for the stack and first buffers of a connection
	acceptBackoff         = 20 * time.Millisecond

	// drainTimeout is how long a stopping server waits for bytes in flight.
	drainTimeout = 200 * time.Millisecond
)

// Config describes a listener for connections.
type Config struct {
	Address        Address
	MaxConnections int                // further ones wait in the kernel; 0: 10,000
	OneWay         bool               // the protocol has no responses, so a server that stops closes its direction at once
	Memory         *memory.Account    // connections wait while the budget is exhausted; may be nil
	TLS            func() *tls.Config // called for each connection; nil, or a nil result: no TLS
	PassesOn       bool               // the function of ServeConnections handles ErrReplaced
	Security       any                // the settings behind TLS; a change ends the connections of ServeConnections
	Report         func(error)        // gets errors of Accept that are retried, and then nil; may be nil
}

// A Listener is a net.Listener with limits. Its Accept fails only after Close.
type Listener struct {
	socket   net.Listener
	ref      *socketRef
	cfg      Config
	slots    chan struct{}
	requests atomic.Int64
	accepted syncs.AtomicTime // time of the last connection

	open   context.Context // done after Close
	cancel context.CancelFunc
}

// Listen returns a Listener for an address, whose socket may be open already.
func (s *Sockets) Listen(ctx context.Context, cfg Config) (*Listener, error) {
	a := cfg.Address
	open := func() (net.Listener, error) { return new(net.ListenConfig).Listen(ctx, a.Network, a.Address) }
	socket, ref, err := acquireSocket(s, a, open, net.FileListener)
	if err != nil {
		return nil, err
	}

	if cfg.Report == nil {
		cfg.Report = func(error) {}
	}
	l := &Listener{
		socket: socket,
		ref:    ref,
		cfg:    cfg,
		slots:  make(chan struct{}, cmp.Or(cfg.MaxConnections, defaultMaxConnections)),
	}
	l.open, l.cancel = context.WithCancel(context.Background())
	return l, nil
}

// Addr returns the address of the socket.
func (l *Listener) Addr() net.Addr { return l.socket.Addr() }

// ErrBusy is returned when a Listener has too many concurrent requests.
var ErrBusy = errors.New("too many requests at a time; retry later")

// AdmitRequest returns the error of serve, or ErrBusy without calling it.
func (l *Listener) AdmitRequest(serve func() error) error {
	defer l.requests.Add(-1)
	if l.requests.Add(1) > maxRequests {
		return ErrBusy
	}
	return serve()
}

// Close ends Accept, and leaves the connections open. It may be called again.
func (l *Listener) Close() error {
	l.cancel()
	l.socket.Close()
	l.ref.release()
	return nil
}

// Accept returns the next connection. The TLS handshake happens in its first read, so that a slow
// client delays no other.
func (l *Listener) Accept() (net.Conn, error) {
	c, err := l.accept()
	if err != nil {
		return nil, err
	}
	return l.addTLS(c), nil
}

func (l *Listener) addTLS(c *conn) net.Conn {
	if l.cfg.TLS != nil {
		if cfg := l.cfg.TLS(); cfg != nil {
			return tls.Server(c, cfg)
		}
	}
	return c
}

func (l *Listener) accept() (*conn, error) {
	select {
	case l.slots <- struct{}{}:
	case <-l.open.Done():
		return nil, net.ErrClosed
	}

	raw, err := l.acceptWithRetry()
	if err != nil {
		<-l.slots
		return nil, err
	}
	l.accepted.Store(time.Now())

	c := &conn{Conn: raw, slots: l.slots, account: l.cfg.Memory, reserved: l.cfg.Memory.ReserveForConnection()}
	if len(l.slots) <= minConnections {
		c.reserved.Force(connectionBytes)
	} else if c.reserved.Wait(l.open, connectionBytes) != nil {
		c.Close()
		return nil, net.ErrClosed
	}
	return c, nil
}

// acceptWithRetry retries errors such as a lack of descriptors.
func (l *Listener) acceptWithRetry() (net.Conn, error) {
	for failed := false; ; failed = true {
		c, err := l.socket.Accept()
		switch {
		case err == nil:
			if failed {
				l.cfg.Report(nil)
			}
			return c, nil
		case errors.Is(err, net.ErrClosed), errors.Is(err, os.ErrDeadlineExceeded):
			return nil, net.ErrClosed
		}

		l.cfg.Report(err)
		backoff.Sleep(l.open, acceptBackoff)
	}
}
