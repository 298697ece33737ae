package httpauth

import (
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/common/config"
)

// minRenewalInterval limits the tokens that a client fetches while a server rejects all of them.
const minRenewalInterval = time.Minute

// NewClient is like config.NewClientFromConfig. With OAuth2, the client fetches a new token after a
// response with 401 and repeats the request, because a token may be revoked before it expires.
func NewClient(cfg config.HTTPClientConfig, name string, options ...config.HTTPClientOption) (*http.Client, error) {
	client, err := config.NewClientFromConfig(cfg, name, options...)
	if err != nil || cfg.OAuth2 == nil {
		return client, err
	}

	client.Transport = RenewAfter401(client.Transport, func() (http.RoundTripper, error) {
		return config.NewRoundTripperFromConfig(cfg, name, options...)
	})
	return client, nil
}

// RenewAfter401 returns a transport that uses first. After a response with 401 it replaces that with
// a result of build, and repeats the request.
func RenewAfter401(first http.RoundTripper, build func() (http.RoundTripper, error)) http.RoundTripper {
	return &renewingTransport{current: first, build: build}
}

// A renewingTransport replaces a transport that cannot be made to forget its token.
type renewingTransport struct {
	build func() (http.RoundTripper, error)

	mu        sync.Mutex
	current   http.RoundTripper
	renewals  int
	renewedAt time.Time
}

func (t *renewingTransport) load() (_ http.RoundTripper, renewals int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current, t.renewals
}

// renew replaces the transport that has followed the given number of renewals, and reports whether
// there is a newer one.
func (t *renewingTransport) renew(renewals int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.renewals > renewals {
		return true
	}
	if t.renewals > 0 && time.Since(t.renewedAt) < minRenewalInterval {
		return false
	}

	next, err := t.build()
	if err != nil {
		return false
	}
	(&http.Client{Transport: t.current}).CloseIdleConnections()

	t.current = next
	t.renewals++
	t.renewedAt = time.Now()
	return true
}

func (t *renewingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	transport, renewals := t.load()
	resp, err := transport.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusUnauthorized || !t.renew(renewals) {
		return resp, err
	}

	again, ok := rewindRequest(req)
	if !ok {
		return resp, nil
	}
	_ = resp.Body.Close()

	transport, _ = t.load()
	return transport.RoundTrip(again)
}

// rewindRequest returns a copy of a request that was sent, unless its body cannot be read again.
func rewindRequest(req *http.Request) (_ *http.Request, ok bool) {
	again := req.Clone(req.Context())
	if req.Body == nil || req.Body == http.NoBody {
		return again, true
	}
	if req.GetBody == nil {
		return nil, false
	}

	var err error
	again.Body, err = req.GetBody()
	return again, err == nil
}

func (t *renewingTransport) CloseIdleConnections() {
	transport, _ := t.load()
	(&http.Client{Transport: transport}).CloseIdleConnections()
}
