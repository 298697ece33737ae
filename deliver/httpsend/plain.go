package httpsend

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/divvy-collector/divvy/base/http1"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/post"
)

// A plainClient sends requests with package post.
type plainClient struct {
	*post.Client
	credentials   *httpauth.Source
	fields        []Field     // of every request
	needsFallback atomic.Bool // the receiver has sent a response that only net/http supports
}

// newPlainClient returns nil if the endpoint needs net/http.
func newPlainClient(c *Client, dial DialFunc) *plainClient {
	credentials := httpauth.New(c.cfg.HTTP)
	wantsHTTP2 := c.cfg.PreferHTTP2 && c.url.Scheme == "https"
	isSupported := post.Supports(c.url) && credentials != nil && post.Sends(c.cfg.Headers)
	if c.cfg.Signer != nil || wantsHTTP2 || !isSupported {
		return nil
	}

	p := &plainClient{Client: post.New(c.url, post.Dial(dial)), credentials: credentials}
	for name := range c.header {
		p.fields = append(p.fields, Field{name, c.header.Get(name)})
	}
	if slices.ContainsFunc(p.fields, isInvalid) {
		return nil
	}
	return p
}

func isInvalid(f Field) bool { return !httpguts.ValidHeaderFieldValue(f.Value) }

// formatHeader returns the lines of the header with the fields of a request.
func (p *plainClient) formatHeader(own []Field, c *httpauth.Credentials) string {
	var b strings.Builder
	b.Grow(256 + len(c.Header) + len(c.Authorization))

	// An Authorization field with a value replaces the configured credentials.
	authorization := c.Authorization
	write := func(f Field) {
		if f.Name == "Authorization" && authorization != "" {
			if f.Value == "" {
				return
			}
			authorization = ""
		}

		b.WriteString(f.Name)
		b.WriteString(": ")
		b.WriteString(f.Value)
		b.WriteString("\r\n")
	}

	for _, f := range p.fields {
		if !slices.ContainsFunc(own, func(o Field) bool { return o.Name == f.Name }) {
			write(f)
		}
	}
	for _, f := range own {
		write(f)
	}

	b.WriteString(c.Header)
	b.WriteString(authorization)
	return b.String()
}

// postPlain sends a request with package post. If ok is false, it must be sent with net/http.
func (c *Client) postPlain(ctx context.Context, r Request) (reply deliver.Reply, ok bool) {
	p := c.plain
	if p == nil || p.needsFallback.Load() || slices.ContainsFunc(r.Header, isInvalid) {
		return reply, false
	}

	to := c.resolveURL(r)
	credentials, err := p.credentials.Load()
	if err != nil || !post.Supports(to) {
		return reply, false // net/http reports the error
	}

	request := post.Request{
		Fields:  p.formatHeader(r.Header, credentials),
		Body:    r.body(),
		Timeout: c.cfg.Timeout,
		TLS:     credentials.TLS,
	}
	if to != c.url {
		request.URI = to.RequestURI()
	}
	request.See = func(name, value []byte) {
		if http1.Is(name, "Retry-After") {
			reply.RetryAfter = deliver.RetryAfter(string(value), time.Now())
		} else if r.OnHeader != nil {
			r.OnHeader(name, value)
		}
	}

	resp, err := p.Post(ctx, request)
	switch {
	case errors.Is(err, http1.ErrHandshake):
		return deliver.Reply{}, false
	case errors.Is(err, post.ErrUnusual):
		p.needsFallback.Store(true)
		p.Close()
		if resp.Code == 0 {
			return deliver.Reply{}, false
		}
	case err != nil:
		return deliver.Reply{Err: &url.Error{Op: "Post", URL: to.Redacted(), Err: err}}, true
	}

	reply.Status = resp.Code
	reply.Repeated = resp.Repeated
	reply.Text = shortenBody(resp.Body)
	return reply, true
}
