package scrape

import (
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"time"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/internal/clients/httpauth"
)

// poolSettings holds a Config and the objects derived from it. The struct is immutable, but the
// objects are not. A job uses the settings that were current when it was created.
type poolSettings struct {
	cfg     Config
	client  *http.Client
	log     *slog.Logger
	metrics *poolMetrics
	bodies  *bodyPool
}

// newSettings returns the settings for cfg, reusing objects from before, which may be nil.
func newSettings(cfg Config, before *poolSettings) (*poolSettings, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	s := &poolSettings{cfg: cfg, log: cfg.Log}
	if before != nil {
		s.metrics = before.metrics
		s.bodies = before.bodies
	} else {
		s.bodies = &bodyPool{}
	}

	if before != nil && reflect.DeepEqual(before.cfg.HTTP, cfg.HTTP) {
		s.client = before.client
		return s, nil
	}
	var err error
	s.client, err = newClient(&cfg)
	return s, err
}

const userAgent = "divvy"

// newClient returns the HTTP client of a pool.
//
// A slot makes several concurrent requests to a target, but only one connection is worth keeping
// for the next slot, so a pool keeps one per target, with small buffers. The Prometheus library's
// client keeps all of them, with traces, at a cost of about 100 kB per target. It is used only if
// the configuration needs its features.
func newClient(cfg *Config) (*http.Client, error) {
	plain := config.HTTPClientConfig{FollowRedirects: cfg.HTTP.FollowRedirects, EnableHTTP2: cfg.HTTP.EnableHTTP2}
	if !reflect.DeepEqual(cfg.HTTP, plain) {
		var opts []config.HTTPClientOption
		if cfg.Dial != nil {
			opts = append(opts, config.WithDialContextFunc(config.DialContextFunc(cfg.Dial)))
		}
		return httpauth.NewClient(cfg.HTTP, cfg.JobName, opts...)
	}

	dial := cfg.Dial
	if dial == nil {
		dial = (&net.Dialer{}).DialContext
	}
	client := &http.Client{Transport: &http.Transport{
		DialContext:         dial,
		DisableCompression:  true,
		ForceAttemptHTTP2:   cfg.HTTP.EnableHTTP2,
		MaxIdleConns:        20000,
		MaxIdleConnsPerHost: 1,
		IdleConnTimeout:     5 * time.Minute,
		TLSHandshakeTimeout: 10 * time.Second,
		WriteBufferSize:     1 << 10,
		ReadBufferSize:      1 << 10,
	}}

	if !cfg.HTTP.FollowRedirects {
		client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return client, nil
}
