// Package httpsend is the HTTP client with which metrics, logs and profiles are delivered.
//
// A Client uses package post where the endpoint needs no more than HTTP/1.1, TLS and headers,
// which takes half the CPU time, and net/http otherwise. Both send the same requests.
// Connections are renewed regularly and after failures, so that a changed DNS entry is noticed.
package httpsend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/deliver"
)

// A DialFunc connects like net.Dialer.DialContext.
type DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// Config describes an endpoint. Configs that are deeply equal give equivalent Clients.
type Config struct {
	Name          string // of the client in the library's errors
	URL           string
	Timeout       time.Duration     // of one request
	Headers       map[string]string // of every request
	HTTP          config.HTTPClientConfig
	Signer        Signer // may be nil
	RoundRobinDNS bool   // connect to a random address of the host
	PreferHTTP2   bool   // use it also if the receiver supports HTTP/1.1

	// Replaceable names a field of HTTP.HTTPHeaders that Request.Header replaces. It may be empty.
	Replaceable string

	AllowDefects bool // a missing or invalid certificate fails the requests instead of New
}

// A Signer adds credentials to requests.
type Signer interface {
	WrapTransport(http.RoundTripper) (http.RoundTripper, error)
}

// A Request is one POST.
type Request struct {
	Path, Query string  // appended to the path and query of the URL
	Header      []Field // replaces fields of the same names in Config.Headers
	Body        []byte
	Buffer      *Buffer // replaces Body if it is not nil
	Attempt     int     // number of earlier attempts with this content

	// OnHeader receives each field of the response. The slices are valid during the call. It may be nil.
	OnHeader func(name, value []byte)
}

// A Field is a line of a header. Its Name is in canonical form.
type Field struct{ Name, Value string }

func (r *Request) body() []byte {
	if r.Buffer != nil {
		return r.Buffer.Bytes
	}
	return r.Body
}

// A Client sends requests to one endpoint. It is safe for concurrent use.
type Client struct {
	cfg     Config
	url     *url.URL     // nil: it is unusable
	header  http.Header  // of every request
	library *http.Client // with the Signer
	pool    *http.Client // without the Signer, which does not forward CloseIdleConnections
	plain   *plainClient // nil: the endpoint needs net/http
	renewal Renewal

	replacing *Client // for requests with the field Config.Replaceable; nil: they need no other client
}

// New returns a Client. It reads the files that cfg names. An unusable URL fails each request.
// dial may be nil.
func New(cfg Config, dial DialFunc) (*Client, error) {
	if dial == nil {
		dial = (&net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}).DialContext
	}
	if cfg.RoundRobinDNS {
		dial = dialRandomAddress(dial)
	}

	if !(deliver.Place{URL: cfg.URL}).HasUsableURL() {
		return &Client{cfg: cfg, pool: &http.Client{Transport: new(http.Transport)}}, nil
	}

	u, _ := url.Parse(cfg.URL)
	pool, err := newLibraryClient(cfg, dial)
	if err != nil {
		return nil, err
	}

	library := *pool
	if cfg.HTTP.FollowRedirects {
		library.CheckRedirect = CheckRedirect
	}
	if cfg.Signer != nil {
		library.Transport, err = cfg.Signer.WrapTransport(pool.Transport)
		if err != nil {
			return nil, err
		}
	}

	c := &Client{cfg: cfg, url: u, header: http.Header{}, library: &library, pool: pool}
	for name, value := range cfg.Headers {
		c.header.Set(name, value)
	}
	c.header.Set("User-Agent", deliver.UserAgent())

	c.plain = newPlainClient(c, dial)
	c.replacing, err = newReplacingClient(cfg, dial)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// dialRandomAddress returns a dialer that connects to a random address of the host.
func dialRandomAddress(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			return dial(ctx, network, addr)
		}

		list, err := net.DefaultResolver.LookupHost(ctx, host)
		if err != nil || len(list) == 0 {
			return dial(ctx, network, addr)
		}
		return dial(ctx, network, net.JoinHostPort(list[rand.IntN(len(list))], port))
	}
}

// Post sends a request once.
func (c *Client) Post(ctx context.Context, r Request) deliver.Reply {
	if c.url == nil {
		return deliver.Reply{Err: errors.New("url must be http://host/path or https://host/path")}
	}

	if c.replacing != nil && r.hasField(c.cfg.Replaceable) {
		return c.replacing.Post(ctx, r)
	}

	if c.renewal.IsDue(r.Attempt) {
		c.pool.CloseIdleConnections()
		if c.plain != nil {
			c.plain.Renew()
		}
	}

	start := time.Now()
	reply, ok := c.postPlain(ctx, r)
	if !ok {
		reply = c.postWithLibrary(ctx, r)
	}

	// The caller and the dialer may have shorter limits.
	if errors.Is(reply.Err, context.DeadlineExceeded) && time.Since(start) >= c.cfg.Timeout {
		reply.Err = fmt.Errorf("%w (remote_timeout: %s)", reply.Err, c.cfg.Timeout)
	}
	return reply
}

// Close closes the idle connections. Post still works afterwards.
func (c *Client) Close() {
	c.pool.CloseIdleConnections()
	if c.plain != nil {
		c.plain.Close()
	}
	if c.replacing != nil {
		c.replacing.Close()
	}
}

// resolveURL returns the URL of r.
func (c *Client) resolveURL(r Request) *url.URL {
	if r.Path == "" && r.Query == "" {
		return c.url
	}

	base := *c.url
	base.Path = cmp.Or(base.Path, "/")
	u := base.JoinPath(r.Path)

	if u.RawQuery != "" && r.Query != "" {
		u.RawQuery += "&" + r.Query
	}
	u.RawQuery = cmp.Or(u.RawQuery, r.Query)
	return u
}
