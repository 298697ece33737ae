package httpauth

import (
	"net/http"
	"reflect"
	"time"

	"github.com/prometheus/common/config"
)

// NewScrapeClient returns a client that keeps up to idlePerHost connections to each target. dial may be nil.
//
// The client of prometheus/common traces each connection, which takes 10 KB of memory per target, and keeps all
// of them. It is used only for authentication, a proxy or TLS settings. The other client has the same timeouts.
func NewScrapeClient(cfg config.HTTPClientConfig, name string, dial config.DialContextFunc, idlePerHost int) (*http.Client, error) {
	plain := config.HTTPClientConfig{FollowRedirects: cfg.FollowRedirects, EnableHTTP2: cfg.EnableHTTP2}
	if !reflect.DeepEqual(cfg, plain) {
		return NewClient(cfg, name, config.WithDialContextFunc(dial))
	}

	transport := &http.Transport{
		DialContext:         dial,
		DisableCompression:  true,
		ForceAttemptHTTP2:   cfg.EnableHTTP2,
		MaxIdleConns:        20000,
		MaxIdleConnsPerHost: idlePerHost,
		IdleConnTimeout:     5 * time.Minute,
		TLSHandshakeTimeout: 10 * time.Second,
		WriteBufferSize:     1 << 10, // requests are small
		ReadBufferSize:      1 << 10, // reads of a body bypass the buffer
	}
	return &http.Client{Transport: transport, CheckRedirect: ChooseRedirectPolicy(cfg.FollowRedirects)}, nil
}
