package web

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/divvy-collector/divvy/base/filewatch"
	"github.com/divvy-collector/divvy/base/listener"
)

// A Listener accepts connections from the network and from this process, with settings that Apply
// replaces. It is safe for concurrent use.
//
// TLS settings apply when a connection is accepted, and authentication settings to each request.
// Enabling TLS therefore does not close the port, and a new password takes effect immediately, also
// on open connections.
type Listener struct {
	public net.Listener
	memory *memoryListener
	addr   string // the address that Dial maps to the memory listener
	access atomic.Pointer[accessConfig]

	mu      sync.Mutex // serialises the changes of access
	peerCAs []byte     // PEM; nil if peers present no certificates
}

// An accessConfig is the loaded form of the http block. It is immutable.
type accessConfig struct {
	opts    Options           // as applied, for Refresh
	files   filewatch.Version // of opts
	peerCAs []byte
	tls     *tls.Config    // nil: plain HTTP
	userCAs *x509.CertPool // nil: the TLS handshake alone verifies users' certificates
	basic   *BasicOptions
	filter  *FilterOptions // nil: all paths require authentication
}

// Listen binds addr (host:port, port 0 for a free one). Dial connects to this listener in memory
// when it is called with memoryAddr.
func Listen(addr, memoryAddr string) (*Listener, error) {
	l := &Listener{memory: newMemoryListener(memoryAddr), addr: memoryAddr}
	l.access.Store(&accessConfig{})

	// The connections are not charged to the memory budget, because peers must always get through.
	public, err := new(listener.Sockets).Listen(context.Background(), listener.Config{
		Address: listener.Address{Network: "tcp", Address: addr},
		TLS:     func() *tls.Config { return l.access.Load().tls },
	})
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("listen on %s: the port is in use by another program; "+
			"stop it, or choose a port with --server.http.listen-addr", addr)
	}
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", addr, err)
	}

	l.public = public
	return l, nil
}

// Addr returns the network address of the listener.
func (l *Listener) Addr() string { return l.public.Addr().String() }

// Close stops accepting. Connections that are open stay open. It may be called
// again.
func (l *Listener) Close() error {
	return errors.Join(l.public.Close(), l.memory.Close())
}

// Dial connects like net.Dialer.DialContext, and to this listener for its memory
// address.
func (l *Listener) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if addr == l.addr {
		return l.memory.dial(ctx)
	}

	var d net.Dialer
	return d.DialContext(ctx, network, addr)
}

// Apply uses opts, which must be valid, for future connections and requests. If a file cannot be
// loaded, it returns an error and keeps the previous settings.
func (l *Listener) Apply(opts Options) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.applyLocked(opts)
}

// applyLocked implements Apply. The caller must hold mu.
func (l *Listener) applyLocked(opts Options) error {
	next := &accessConfig{opts: opts, files: filewatch.StatArguments(opts), peerCAs: l.peerCAs}
	if opts.TLS != nil {
		cfg, err := opts.TLS.loadConfig()
		if err != nil {
			return err
		}
		next.tls = cfg
	}

	if l.peerCAs != nil {
		if err := next.admitPeers(l.peerCAs); err != nil {
			return err
		}
	}

	if opts.Auth != nil {
		next.basic = opts.Auth.Basic
		next.filter = opts.Auth.Filter
	}

	l.access.Store(next)
	return nil
}

// Refresh rereads the TLS files, since a certificate may have been renewed in place. If a file
// cannot be loaded, it returns an error and keeps the previous settings.
func (l *Listener) Refresh() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.applyLocked(l.access.Load().opts)
}

// IsOutdated reports whether the TLS files or the peers' authorities have changed since they were applied.
func (l *Listener) IsOutdated() bool {
	a := l.access.Load()
	files := filewatch.StatArguments(a.opts)

	l.mu.Lock()
	defer l.mu.Unlock()
	return files != a.files || !bytes.Equal(l.peerCAs, a.peerCAs)
}

// HasPassword reports whether the http block sets a password.
func (l *Listener) HasPassword() bool { return l.access.Load().basic != nil }

// isTrustedClient reports whether the client of r is this process, or has the password.
func (l *Listener) isTrustedClient(r *http.Request) bool {
	a := l.access.Load()
	if isOwnScrape(r) {
		return true
	}
	return a.basic != nil && a.hasPassword(r)
}

func (a *accessConfig) hasPassword(r *http.Request) bool {
	name, password, ok := r.BasicAuth()
	// Always compare both, so that timing does not reveal which one is wrong.
	sameName := constantTimeEqual(name, a.basic.Username)
	samePassword := constantTimeEqual(password, string(a.basic.Password))
	return ok && sameName && samePassword
}

// constantTimeEqual compares two strings without leaking their content through timing.
func constantTimeEqual(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}

// requiresAuth reports whether urlPath needs authentication. The path is cleaned first, as the
// router does: /x/../metrics is /metrics. A path also matches a prefix that only adds a trailing
// slash, so "/-" matches "/-/".
func (f *FilterOptions) requiresAuth(urlPath string) bool {
	if f == nil {
		return true
	}

	clean := path.Clean("/" + urlPath)
	for _, prefix := range f.Paths {
		if strings.HasPrefix(clean, prefix) || strings.HasPrefix(clean+"/", prefix) {
			return f.AuthenticateMatching
		}
	}
	return !f.AuthenticateMatching
}

// A memoryListener passes the server's end of every dialled pipe to Accept. It has no backlog: a
// dial waits for Accept, and a write for a read.
type memoryListener struct {
	addr  memoryAddr
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

// A memoryAddr is an address inside the process.
type memoryAddr string

// Network implements net.Addr.
func (memoryAddr) Network() string { return "memory" }

// String returns host:port.
func (a memoryAddr) String() string { return string(a) }

// A memoryConn is the server's end of a connection inside the process.
type memoryConn struct {
	net.Conn
	addr memoryAddr
}

// LocalAddr returns a memoryAddr, which distinguishes in-process requests from network requests.
func (c memoryConn) LocalAddr() net.Addr { return c.addr }

func newMemoryListener(addr string) *memoryListener {
	return &memoryListener{addr: memoryAddr(addr), conns: make(chan net.Conn), done: make(chan struct{})}
}

// dial returns once the connection was accepted.
func (m *memoryListener) dial(ctx context.Context) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case m.conns <- memoryConn{server, m.addr}:
		return client, nil
	case <-m.done:
		return nil, fmt.Errorf("dial %s: %w", m.addr, net.ErrClosed)
	case <-ctx.Done():
		return nil, fmt.Errorf("dial %s: %w", m.addr, ctx.Err())
	}
}

// Accept returns the next dialled connection, or net.ErrClosed.
func (m *memoryListener) Accept() (net.Conn, error) {
	select {
	case conn := <-m.conns:
		return conn, nil
	case <-m.done:
		return nil, net.ErrClosed
	}
}

// Close unblocks Accept and dial.
func (m *memoryListener) Close() error {
	m.once.Do(func() { close(m.done) })
	return nil
}

// Addr returns the address that was dialled.
func (m *memoryListener) Addr() net.Addr { return m.addr }
