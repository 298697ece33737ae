package post

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/http1"
)

// ErrUnusual means that the response is in a form that this package does not support.
var ErrUnusual = http1.ErrUnusual

// idleTimeout is how long a connection may be idle before it is closed.
const idleTimeout = 5 * time.Minute

// Dial connects to an address, like net.Dialer.DialContext.
type Dial func(ctx context.Context, network, addr string) (net.Conn, error)

// A Request is a POST request. The Client does not retain it.
type Request struct {
	Fields  string // header lines, each with its CRLF; without Host and Content-Length
	Body    []byte
	Timeout time.Duration // for the whole request, until the end of the response
	URI     string        // escaped; replaces path and query of the Client's URL unless it is empty
	TLS     *tls.Config   // for https; a connection is reused only with the same pointer

	// See is called for each response header that does not concern framing. The slices are valid
	// only during the call.
	See func(name, val []byte)
}

// An Answer is an HTTP response.
type Answer struct {
	Code int    // 200 to 299, or 400 and more
	Body []byte // the received prefix of the body: up to about 64 KiB

	// Repeated is true if the request was sent twice, because the server closed a kept connection.
	// The server may have processed both.
	Repeated bool
}

// A Client posts to one address. It is safe for concurrent use.
type Client struct {
	addr   string // host:port
	host   string // as in the header
	head   string // request line and Host header
	secure bool
	dial   Dial

	mu     sync.Mutex
	idle   []*conn // most recently used last
	closed bool    // no connection is kept any more
}

// New returns a client for u, which Supports must have accepted.
func New(u *url.URL, dial Dial) *Client {
	c := &Client{host: u.Host, secure: u.Scheme == "https", dial: dial}

	port := "80"
	if c.secure {
		port = "443"
	}
	c.addr = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
	c.head = c.formatHead(u.RequestURI())
	return c
}

func (c *Client) formatHead(uri string) string {
	return "POST " + uri + " HTTP/1.1\r\nHost: " + c.host + "\r\n"
}

// defaultTLS applies to requests for https without a configuration.
var defaultTLS = new(tls.Config)

// Supports reports whether a Client can post to u, whose parts it writes without escaping.
func Supports(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	if !isHTTP || u.User != nil || u.Opaque != "" {
		return false
	}

	needsEscape := func(r rune) bool { return r <= ' ' || r >= 0x7F || strings.ContainsRune(`%"<>\^{|}`+"`", r) }
	if u.Hostname() == "" || strings.ContainsFunc(u.Host, needsEscape) || strings.HasSuffix(u.Host, ":") {
		return false
	}

	isSpaceOrControl := func(r rune) bool { return r <= ' ' || r == 0x7F }
	return !strings.ContainsFunc(u.RequestURI(), isSpaceOrControl)
}

// Renew closes the idle connections, so that the next request makes a new one.
func (c *Client) Renew() {
	c.mu.Lock()
	idle := c.idle
	c.idle = nil
	c.mu.Unlock()

	closeAll(idle)
}

// Close closes the idle connections, and the others when they become idle. Post
// still works afterwards, with a new connection each time.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()

	c.Renew()
}

// Post sends r and waits for the response, for r.Timeout or until ctx is done. The error is
// ErrUnusual, context.DeadlineExceeded, the error of ctx, or a network error. With ErrUnusual, the
// Answer has a Code if the response could be read nevertheless; the request must not be sent again
// then.
func (c *Client) Post(ctx context.Context, r Request) (Answer, error) {
	deadline := time.Now().Add(r.Timeout)
	if c.secure {
		r.TLS = cmp.Or(r.TLS, defaultTLS)
	} else {
		r.TLS = nil
	}

	k := c.getIdle()
	if k != nil && k.config != r.TLS { // the certificates have changed
		_ = k.Close()
		c.Renew()
		k = nil
	}

	a, err := c.postOnce(ctx, &r, deadline, k)
	if errors.Is(err, errServerClosed) {
		a, err = c.postOnce(ctx, &r, deadline, nil)
		a.Repeated = true
	}

	switch {
	case err == nil:
	case ctx.Err() != nil:
		err = ctx.Err()
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = context.DeadlineExceeded
	}
	return a, err
}

// postOnce makes one attempt, over k or a new connection.
func (c *Client) postOnce(ctx context.Context, r *Request, deadline time.Time, k *conn) (a Answer, err error) {
	if k == nil {
		k, err = c.connect(ctx, deadline, r.TLS)
		if err != nil {
			return Answer{}, err
		}
	}

	_ = k.SetDeadline(deadline) // only fails on a closed connection, as does the write
	stop := context.AfterFunc(ctx, func() { _ = k.SetDeadline(time.Unix(1, 0)) })

	head := c.head
	if r.URI != "" {
		head = c.formatHead(r.URI)
	}
	a, keep, err := k.roundTrip(ctx, head, r)
	if errors.Is(err, os.ErrDeadlineExceeded) || ctx.Err() != nil {
		k.discardUnsent()
	}

	// After a cancellation, the expired deadline could fail the next request on the connection.
	isIntact := stop()
	if isIntact && keep {
		c.putIdle(k)
	} else {
		_ = k.Close() // err already has any relevant error
	}
	return a, err
}

// connect makes a new connection.
func (c *Client) connect(ctx context.Context, deadline time.Time, config *tls.Config) (*conn, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	nc, err := c.dial(ctx, "tcp", c.addr)
	if err != nil {
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		return nil, err
	}

	k := newConn(nc)
	if config != nil {
		err = k.startTLS(ctx, c.addr, config)
	}
	return k, err
}

// getIdle returns an idle connection, or nil.
func (c *Client) getIdle() *conn {
	c.mu.Lock()
	defer c.mu.Unlock()

	n := len(c.idle)
	if n == 0 || time.Since(c.idle[n-1].idleSince) >= idleTimeout {
		return nil
	}

	k := c.idle[n-1]
	c.idle[n-1] = nil
	c.idle = c.idle[:n-1]
	k.used = true
	return k
}

// putIdle keeps k for the next request, and closes connections that have exceeded idleTimeout.
func (c *Client) putIdle(k *conn) {
	k.idleSince = time.Now()

	c.mu.Lock()
	var old []*conn
	if c.closed {
		old = []*conn{k}
	} else {
		n := 0
		for n < len(c.idle) && k.idleSince.Sub(c.idle[n].idleSince) >= idleTimeout {
			n++
		}
		old = append(old, c.idle[:n]...)
		c.idle = append(c.idle[n:], k)
	}
	c.mu.Unlock()

	closeAll(old)
}

// closeAll closes idle connections and ignores errors.
func closeAll(list []*conn) {
	for _, k := range list {
		_ = k.Close()
	}
}
