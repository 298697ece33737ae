package web

import (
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

	"github.com/divvy-collector/divvy/internal/listener"
)

// A Listener accepts connections from the network and from this process, under
// settings that Apply replaces. Any number of goroutines may use it.
//
// Whether a connection speaks TLS is decided when it is accepted, whether a
// request needs a password when it is made. So turning TLS on does not close the
// port, and a new password counts at once, on old connections too.
type Listener struct {
	public  net.Listener
	memory  *memoryListener
	addr    string // that Dial takes for the memory listener
	peerCAs []byte // authorities that sign the certificates of peers, PEM; nil: peers show none
	access  atomic.Pointer[accessConfig]
}

// accessConfig is what the http block says, ready to use. It is replaced, never
// changed.
type accessConfig struct {
	opts    Options        // as applied, for Refresh
	tls     *tls.Config    // nil: plain HTTP
	userCAs *x509.CertPool // who signs the certificates of users; nil: TLS has seen to it
	basic   *BasicOptions
	filter  *FilterOptions // nil: everything needs authentication
}

// Listen binds addr (host:port, port 0 for a free one) and takes memoryAddr as
// the address that Dial connects to this listener without a network.
func Listen(addr, memoryAddr string) (*Listener, error) {
	l := &Listener{memory: newMemoryListener(memoryAddr), addr: memoryAddr}
	l.access.Store(&accessConfig{})
	// The connections are not charged to the memory budget, because peers must always get through.
	public, err := new(listener.Sockets).Listen(context.Background(), listener.Config{
		Address: listener.Address{Network: "tcp", Address: addr}, TLS: func() *tls.Config { return l.access.Load().tls },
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

// Addr returns the address that the network reaches.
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

// Apply makes opts, which are valid, the settings for connections and requests
// from now on. If a file cannot be used it returns an error and changes nothing.
func (l *Listener) Apply(opts Options) error {
	next := &accessConfig{opts: opts}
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
		next.basic, next.filter = opts.Auth.Basic, opts.Auth.Filter
	}
	l.access.Store(next)
	return nil
}

// Refresh reads the files of the settings again: a certificate may have been
// renewed under the same name. If one cannot be used it returns an error and
// changes nothing.
func (l *Listener) Refresh() error { return l.Apply(l.access.Load().opts) }

// authenticate lets requests through to next that need no authentication or
// have it, and divvy's own scrapes of its components.
func (l *Listener) authenticate(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a := l.access.Load()
		if isOwnScrape(r) {
			next.ServeHTTP(w, r)
			return
		}
		if !a.acceptsClientCert(r) {
			http.Error(w, "the http block does not accept this client certificate", http.StatusForbidden)
			return
		}
		if a.isAuthorised(r) {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="Restricted"`)
		http.Error(w, "Unauthorized", http.StatusUnauthorized)
	})
}

// isOwnScrape reports whether r is a scrape of a component by this process. Other clients in the
// process send no timeout, and may follow a redirect of a stranger.
func isOwnScrape(r *http.Request) bool {
	_, inMemory := r.Context().Value(http.LocalAddrContextKey).(memoryAddr)
	return inMemory && r.Header.Get("X-Prometheus-Scrape-Timeout-Seconds") != "" && strings.HasPrefix(path.Clean(r.URL.Path), componentPrefix)
}

// isTrustedClient reports whether the client of r is this process, or has the password.
func (l *Listener) isTrustedClient(r *http.Request) bool {
	a := l.access.Load()
	return isOwnScrape(r) || a.basic != nil && a.hasPassword(r)
}

// isAuthorised reports whether r may pass.
func (a *accessConfig) isAuthorised(r *http.Request) bool {
	return a.basic == nil || !a.filter.requiresAuth(r.URL.Path) || a.hasPassword(r)
}

func (a *accessConfig) hasPassword(r *http.Request) bool {
	name, password, ok := r.BasicAuth()
	// Both are compared, whatever the first says: time tells nothing.
	sameName := constantTimeEqual(name, a.basic.Username)
	samePassword := constantTimeEqual(password, string(a.basic.Password))
	return ok && sameName && samePassword
}

// constantTimeEqual compares in a time that does not depend on the texts.
func constantTimeEqual(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}

// requiresAuth reports whether urlPath needs authentication. The path is cleaned
// first, because the routes see it that way: /x/../metrics is /metrics. Where a
// path and its parent differ, as with the prefix "/-/" and the path "/-", it is
// taken to be inside.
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

// A memoryListener hands the far end of every dialled pipe to Accept. It has no
// backlog: a dial waits for Accept, and a write for a read.
type memoryListener struct {
	addr  memoryAddr
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

// A memoryAddr is an address inside the process.
type memoryAddr string

// Network names the kind of address.
func (memoryAddr) Network() string { return "memory" }

// String returns host:port.
func (a memoryAddr) String() string { return string(a) }

// A memoryConn is the server's end of a connection inside the process.
type memoryConn struct {
	net.Conn
	addr memoryAddr
}

// LocalAddr tells requests on this connection from those of the network.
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

// Close ends Accept and dial.
func (m *memoryListener) Close() error {
	m.once.Do(func() { close(m.done) })
	return nil
}

// Addr returns the address that was dialled.
func (m *memoryListener) Addr() net.Addr { return m.addr }
