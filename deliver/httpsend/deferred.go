package httpsend

import (
	"errors"
	"io/fs"
	"net/http"
	"sync"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// newLibraryClient returns a client for cfg. With AllowDefects, each request fails while a
// certificate is missing or its text is invalid.
func newLibraryClient(cfg Config, dial DialFunc) (*http.Client, error) {
	build := func() (*http.Client, error) {
		return httpauth.NewClient(cfg.HTTP, cfg.Name, config.WithDialContextFunc(dial))
	}

	client, err := build()
	if err == nil {
		return client, nil
	}
	canDefer := cfg.AllowDefects && (errors.Is(err, fs.ErrNotExist) || hasInvalidPEM(cfg.HTTP.TLSConfig))
	if !canDefer {
		return client, err
	}

	policy := httpauth.ChooseRedirectPolicy(cfg.HTTP.FollowRedirects)
	return &http.Client{Transport: &deferredTransport{build: build}, CheckRedirect: policy}, nil
}

// hasInvalidPEM reports whether a certificate or key that is given as text is invalid.
func hasInvalidPEM(c config.TLSConfig) bool {
	inline := config.TLSConfig{CA: c.CA}
	if c.Cert != "" && c.Key != "" {
		inline.Cert = c.Cert
		inline.Key = c.Key
	}

	_, err := config.NewTLSConfig(&inline)
	return err != nil
}

// A deferredTransport builds its client for the first request at which that is possible.
type deferredTransport struct {
	build func() (*http.Client, error)

	mu     sync.Mutex
	client *http.Client
}

func (t *deferredTransport) loadClient() (_ *http.Client, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.client == nil {
		t.client, err = t.build()
	}
	return t.client, err
}

func (t *deferredTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	client, err := t.loadClient()
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	return client.Transport.RoundTrip(r)
}

func (t *deferredTransport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.client != nil {
		t.client.CloseIdleConnections()
	}
}
