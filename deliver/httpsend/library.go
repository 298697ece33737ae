package httpsend

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/divvy-collector/divvy/base/http1"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/deliver"
)

const (
	maxResponse = 64 << 10 // bytes of a body that are read
	maxTail     = 128      // bytes of its end that are kept; Loki puts its totals there
)

// postWithLibrary sends a request with net/http.
func (c *Client) postWithLibrary(ctx context.Context, r Request) deliver.Reply {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.resolveURL(r).String(), bytes.NewReader(r.body()))
	if err != nil {
		return deliver.Reply{Err: err}
	}
	if r.Buffer != nil && req.ContentLength > 0 {
		req.Body = r.Buffer.newReader()
		req.GetBody = func() (io.ReadCloser, error) { return r.Buffer.newReader(), nil }
	}
	req.Header = c.mergeHeader(r.Header)
	req.Host = cmp.Or(c.header.Get("Host"), req.Host) // net/http ignores it in the header

	resp, err := c.library.Do(req)
	if err != nil {
		return deliver.Reply{Err: http1.ExplainAlert(err)}
	}
	defer resp.Body.Close()

	if r.OnHeader != nil {
		for name, values := range resp.Header {
			r.OnHeader([]byte(name), []byte(values[0]))
		}
	}

	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponse)) // the status is valid even if the body cannot be read
	return deliver.Reply{
		Status:     resp.StatusCode,
		Text:       shortenBody(body),
		RetryAfter: deliver.RetryAfter(resp.Header.Get("Retry-After"), time.Now()),
	}
}

// mergeHeader returns the header of the client with the fields of a request.
func (c *Client) mergeHeader(fields []Field) http.Header {
	h := c.header.Clone()
	for _, f := range fields {
		h.Del(f.Name)
	}
	for _, f := range fields {
		h.Add(f.Name, f.Value)
	}
	return h
}

// shortenBody returns the beginning and the end of a response's body as text.
func shortenBody(body []byte) string {
	body = body[:min(len(body), maxResponse)]
	if len(body) <= deliver.MaxText {
		return deliver.Text(body)
	}

	tailStart := max(deliver.MaxText, len(body)-maxTail)
	return deliver.Text(body[:deliver.MaxText]) + " … " + deliver.Text(body[tailStart:])
}

// CheckRedirect is httpauth.CheckRedirect for writers and exporters. It also rejects a redirect that
// drops the body, because the next status would confirm nothing.
func CheckRedirect(next *http.Request, before []*http.Request) error {
	if next.Method != http.MethodPost {
		return errors.New("the receiver redirects to this page, as for a login: correct the URL or the credentials")
	}
	return httpauth.CheckRedirect(next, before)
}
