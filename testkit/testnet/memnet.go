// Package testnet reserves ports for tests, and has an in-memory network for those in synctest
// bubbles. Its connections have addresses and no latency, and are refused if the address has no
// listener. The network can be partitioned.
//
// As with TCP, writes across a partition are lost without an error. Unlike TCP, a connection that
// has lost bytes stays dead after the partition heals, and its user has to detect that.
package testnet

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A Net is a network. It is safe for concurrent use.
type Net struct {
	mu        sync.Mutex
	listeners map[string]*listener // by host:port
	lastPort  uint16
	cut       func(from, to string) bool
}

// New returns a network without listeners.
func New() *Net {
	return &Net{listeners: map[string]*listener{}, cut: func(string, string) bool { return false }}
}

// Cut partitions the network: traffic from one host to another is dropped if f returns true. A nil
// f heals the partition.
func (n *Net) Cut(f func(from, to string) bool) {
	if f == nil {
		f = func(string, string) bool { return false }
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = f
}

func (n *Net) isPartitioned(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cut(from, to)
}

// Listen returns a listener at host:port. It replaces any earlier listener at that address.
func (n *Net) Listen(addr string) net.Listener {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &listener{net: n, addr: tcpAddr(addr), accept: make(chan net.Conn), done: make(chan struct{})}
	n.listeners[addr] = l
	return l
}

// Dialer returns a function that dials from a host.
func (n *Net) Dialer(host string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, _, addr string) (net.Conn, error) { return n.dial(ctx, host, addr) }
}

func (n *Net) dial(ctx context.Context, host, addr string) (net.Conn, error) {
	parsed, err := netip.ParseAddrPort(addr)
	if err != nil { // host names are not resolved
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	to := net.TCPAddrFromAddrPort(parsed)
	n.mu.Lock()
	l, cut := n.listeners[addr], n.cut(host, to.IP.String()) || n.cut(to.IP.String(), host)
	n.lastPort++
	local := &net.TCPAddr{IP: net.ParseIP(host), Port: int(n.lastPort)}
	n.mu.Unlock()
	refused := &net.OpError{Op: "dial", Net: "tcp", Addr: to, Err: syscall.ECONNREFUSED}
	switch {
	case cut:
		<-ctx.Done()
		return nil, ctx.Err()
	case l == nil:
		return nil, refused
	}
	a, b := net.Pipe()
	dead := &atomic.Bool{}
	client := &conn{Conn: a, net: n, local: local, remote: to, dead: dead}
	server := &conn{Conn: b, net: n, local: to, remote: local, dead: dead}
	select {
	case l.accept <- server:
		return client, nil
	case <-l.done:
		return nil, refused
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func tcpAddr(addr string) *net.TCPAddr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr))
}

// A listener implements net.Listener.
type listener struct {
	net    *Net
	addr   *net.TCPAddr
	accept chan net.Conn
	done   chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accept:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Close() error {
	l.once.Do(func() {
		l.net.mu.Lock()
		defer l.net.mu.Unlock()
		if l.net.listeners[l.addr.String()] == l {
			delete(l.net.listeners, l.addr.String())
		}
		close(l.done)
	})
	return nil
}

// A conn is one end of a connection.
type conn struct {
	net.Conn
	net           *Net
	local, remote *net.TCPAddr
	dead          *atomic.Bool // bytes were lost; shared by both ends
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// Write discards p during a partition, or if the connection has lost bytes before.
func (c *conn) Write(p []byte) (int, error) {
	if c.net.isPartitioned(c.local.IP.String(), c.remote.IP.String()) {
		c.dead.Store(true)
	}
	if c.dead.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// Close closes this end. The peer reads EOF, unless the connection is partitioned or dead.
func (c *conn) Close() error {
	if c.dead.Load() || c.net.isPartitioned(c.local.IP.String(), c.remote.IP.String()) {
		c.dead.Store(true)
		return c.SetDeadline(time.Unix(1, 0)) // unblocks only this end; the peer keeps waiting
	}
	return c.Conn.Close()
}
