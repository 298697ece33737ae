// Package reachability tests whether this node can reach a target, without producing telemetry.
package reachability

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// maxBody is the number of bytes after which Fetch stops reading and succeeds.
const maxBody = 64 << 20

// A Target has the settings with which a component fetches one target.
type Target struct {
	URL     string
	Header  http.Header
	Timeout time.Duration
	Client  *http.Client
	Dial    func(ctx context.Context, network, addr string) (net.Conn, error) // nil: a net.Dialer
	Proxy   func(*http.Request) (*url.URL, error)                             // nil: none

	Accepts2xx bool // any status from 200 to 299 is a success; otherwise only 200
}

// Connect opens and closes a TCP connection to the target, or to its proxy.
func (t *Target) Connect(ctx context.Context) error {
	req, err := t.newRequest(ctx)
	if err != nil {
		return err
	}

	to := req.URL
	if t.Proxy != nil {
		proxy, err := t.Proxy(req)
		if err != nil {
			return err
		}
		to = cmp.Or(proxy, to)
	}

	dial := t.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(to.Hostname(), cmp.Or(to.Port(), defaultPort(to.Scheme))))
	if err != nil {
		return err
	}
	return conn.Close()
}

func defaultPort(scheme string) string {
	switch scheme {
	case "https":
		return "443"
	case "socks5", "socks5h":
		return "1080"
	}
	return "80"
}

// Fetch sends the request of a scrape and discards the response.
func (t *Target) Fetch(ctx context.Context) status.Scrape {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()

	start := time.Now()
	size, _, err := t.copyBody(ctx, io.Discard, maxBody)

	s := status.Scrape{At: start.Round(0), Duration: time.Since(start), Bytes: int(size)}
	if err != nil {
		s.Err = status.HidePasswords(err.Error())
	}
	return s
}

// maxPage bounds the memory of ReadPage.
const maxPage = 16 << 20

// ReadPage sends the request of a scrape and returns the response.
func (t *Target) ReadPage(ctx context.Context) (body []byte, contentType string, err error) {
	var b bytes.Buffer
	size, header, err := t.copyBody(ctx, &b, maxPage)
	if size == maxPage {
		return nil, "", errors.New("it is larger than 16 MiB")
	}
	return b.Bytes(), header.Get("Content-Type"), err
}

func (t *Target) copyBody(ctx context.Context, to io.Writer, limit int64) (size int64, header http.Header, err error) {
	req, err := t.newRequest(ctx)
	if err != nil {
		return 0, nil, err
	}

	resp, err := t.Client.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()

	isAccepted2xx := t.Accepts2xx && resp.StatusCode/100 == 2
	isSuccess := resp.StatusCode == http.StatusOK || isAccepted2xx
	if !isSuccess {
		return 0, nil, fmt.Errorf("server returned HTTP status %s", resp.Status)
	}

	size, err = io.Copy(to, io.LimitReader(resp.Body, limit))
	return size, resp.Header, err
}

func (t *Target) newRequest(ctx context.Context) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.URL, http.NoBody)
	if err != nil {
		// The parser's own error quotes parts of the URL, passwords among them.
		return nil, fmt.Errorf("parse URL %q: it has an invalid address or scheme", status.HidePasswords(t.URL))
	}

	req.Header = t.Header
	req.Close = true
	return req, nil
}
