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

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/post"
	"github.com/divvy-collector/divvy/plainhttp"
)

// A plainClient sends requests with package post.
type plainClient struct {
	*post.Client
	fields  []Field     // of every request
	unusual atomic.Bool // the receiver responds in a way that is left to net/http
}

// newPlainClient returns nil if the endpoint needs net/http.
func newPlainClient(c *Client, dial DialFunc) *plainClient {
	auth, constant := post.Authorization(c.cfg.HTTP)
	if c.cfg.Signer != nil || !post.Plain(c.url) || !constant || !post.Sends(c.cfg.Headers) {
		return nil
	}
	p := &plainClient{Client: post.New(c.url, post.Dial(dial))}
	if auth != "" && c.header.Get("Authorization") == "" {
		p.fields = append(p.fields, Field{"Authorization", auth})
	}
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
func (p *plainClient) formatHeader(own []Field) string {
	var b strings.Builder
	b.Grow(256)
	write := func(f Field) {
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
	return b.String()
}

// postPlain sends a request with package post. If ok is false, it must be sent with net/http.
func (c *Client) postPlain(ctx context.Context, r Request) (reply deliver.Reply, ok bool) {
	p := c.plain
	if p == nil || p.unusual.Load() || r.Path != "" || r.Query != "" || slices.ContainsFunc(r.Header, isInvalid) {
		return reply, false
	}
	see := func(name, value []byte) {
		if plainhttp.Is(name, "Retry-After") {
			reply.RetryAfter = deliver.RetryAfter(string(value), time.Now())
		} else if r.See != nil {
			r.See(name, value)
		}
	}
	a, err := p.Post(ctx, post.Request{Fields: p.formatHeader(r.Header), Body: r.body(), Timeout: c.cfg.Timeout, See: see})
	switch {
	case errors.Is(err, post.ErrUnusual):
		p.unusual.Store(true)
		p.Close()
		if a.Code == 0 {
			return deliver.Reply{}, false
		}
	case err != nil:
		return deliver.Reply{Err: &url.Error{Op: "Post", URL: c.url.Redacted(), Err: err}}, true
	}
	reply.Status, reply.Text = a.Code, shortenBody(a.Body)
	return reply, true
}
