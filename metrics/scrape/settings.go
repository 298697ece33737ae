package scrape

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"time"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/internal/clients/httpauth"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/metrics/scrape/walk"
)

// settings are a Config with the values derived from it. The struct is immutable, but the objects
// that it points to are not. A scrape uses the settings that were current when it started.
type settings struct {
	cfg            Config
	generation     uint64 // changes whenever series may get other labels
	client         *http.Client
	accept         []string
	acceptEncoding []string
	log            *slog.Logger
	metrics        *metrics
	jobLabel       string // of metrics
	depot          *fetch.Depot
	credentials    *httpauth.Source // nil: all scrapes need net/http
	header         string           // lines of a request that package fetch makes
	failures       *failureLog      // nil: none
}

// newSettings returns the settings for cfg. before holds the previous settings, or is nil.
func newSettings(cfg Config, before *settings) (*settings, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	s := &settings{
		cfg:            cfg,
		accept:         []string{acceptHeader(cfg.Protocols, cfg.EscapingScheme)},
		acceptEncoding: []string{"identity"},
		log:            cfg.Log,
	}
	if cfg.Compression {
		s.acceptEncoding = []string{"gzip"}
	}
	s.cfg.DefaultType = cfg.Fallback.mediaType()
	s.header = "User-Agent: " + userAgent + "\r\nAccept: " + s.accept[0] +
		"\r\nAccept-Encoding: " + s.acceptEncoding[0] + "\r\n"
	if before != nil && reflect.DeepEqual(before.cfg.HTTP, cfg.HTTP) {
		s.client, s.credentials = before.client, before.credentials
	} else {
		client, err := newClient(&cfg)
		if err != nil {
			return nil, err
		}
		s.client, s.credentials = client, httpauth.New(cfg.HTTP)
		if before != nil {
			s.credentials.InheritTLS(before.credentials)
		}
	}
	s.inheritFrom(before)
	return s, nil
}

// useCommons makes s use the shared resources of c.
func (s *settings) useCommons(c *Commons) {
	s.cfg.Commons, s.metrics, s.depot = c, c.metrics, c.depot
	s.jobLabel, s.cfg.Limits.Room = cmp.Or(c.name, s.cfg.JobName), c.defaultBodyLimit
}

// inheritFrom takes over the state that outlives a configuration change.
func (s *settings) inheritFrom(before *settings) {
	if before == nil {
		s.failures = newFailureLog(s.cfg.FailureLog, s.log)
		return
	}
	s.useCommons(before.cfg.Commons)
	s.failures = before.failures
	if s.cfg.FailureLog != before.cfg.FailureLog {
		s.failures = newFailureLog(s.cfg.FailureLog, s.log)
	}
	s.generation = before.generation
	if !sameSeries(s.cfg, before.cfg) {
		s.generation++
	}
}

const userAgent = "divvy"

// newClient returns the HTTP client of a pool. It keeps connections alive.
//
// The client of prometheus/common traces each connection, which takes 10 KB of memory per target. A
// pool that needs none of its features gets a plain transport instead.
func newClient(cfg *Config) (*http.Client, error) {
	client, err := buildClient(cfg)
	if isPrivate := cfg.IsPrivate; err == nil && client.CheckRedirect == nil && isPrivate != nil {
		client.CheckRedirect = func(next *http.Request, via []*http.Request) error {
			if addr := net.JoinHostPort(next.URL.Hostname(), cmp.Or(next.URL.Port(), "80")); isPrivate(addr) && next.URL.Host != via[0].URL.Host {
				return fmt.Errorf("the target redirects to %s, the collector's in-memory address", addr)
			}
			if len(via) >= 10 { // as without this function
				return errors.New("stopped after 10 redirects")
			}
			return nil
		}
	}
	return client, err
}

func buildClient(cfg *Config) (*http.Client, error) {
	if isPlainHTTPConfig(cfg) {
		return newPlainClient(cfg), nil
	}
	var opts []config.HTTPClientOption
	if cfg.Dial != nil {
		opts = append(opts, config.WithDialContextFunc(config.DialContextFunc(cfg.Dial)))
	}
	return httpauth.NewClient(cfg.HTTP, cfg.JobName, opts...)
}

// isPlainHTTPConfig reports whether cfg has no authentication, proxy or TLS settings.
func isPlainHTTPConfig(cfg *Config) bool {
	plain := config.HTTPClientConfig{FollowRedirects: cfg.HTTP.FollowRedirects, EnableHTTP2: cfg.HTTP.EnableHTTP2}
	return reflect.DeepEqual(cfg.HTTP, plain)
}

// chooseDialer returns cfg.Dial, or a default.
func chooseDialer(cfg *Config) fetch.Dial {
	if cfg.Dial != nil {
		return cfg.Dial
	}
	return (&net.Dialer{}).DialContext
}

// newPlainClient returns a client without authentication, proxy or TLS settings, with the
// connection limits of prometheus/common. The per-connection buffers are small, because requests
// are small and body reads bypass the buffer.
func newPlainClient(cfg *Config) *http.Client {
	client := &http.Client{Transport: &http.Transport{
		DialContext:         chooseDialer(cfg),
		DisableCompression:  true,
		ForceAttemptHTTP2:   cfg.HTTP.EnableHTTP2,
		MaxIdleConns:        20000,
		MaxIdleConnsPerHost: 1000,
		IdleConnTimeout:     5 * time.Minute,
		TLSHandshakeTimeout: 10 * time.Second,
		WriteBufferSize:     1 << 10,
		ReadBufferSize:      1 << 10,
	}}
	if !cfg.HTTP.FollowRedirects {
		client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return client
}

// sameSeries reports whether a and b give series the same labels and meaning. It clears the
// irrelevant fields before comparing. A new field that is missing here only causes series to be
// resolved once too often, which is harmless.
func sameSeries(a, b Config) bool {
	for _, c := range []*Config{&a, &b} {
		c.Interval, c.Timeout, c.HTTP = time.Second, time.Second, config.HTTPClientConfig{}
		c.Limits, c.TargetLimit = walk.Limits{BucketFactor: c.Limits.BucketFactor}, 0
		c.Compression, c.Protocols, c.FailureLog, c.IsPrivate, c.Here = false, nil, "", nil, nil
		c.View, c.Lease, c.Log, c.Registry, c.Dial, c.Commons = nil, nil, nil, nil, nil, nil
		c.SendMessage, c.Tell, c.Reaches, c.Live, c.Flow, c.Memory = nil, nil, nil, nil, nil, nil
	}
	return reflect.DeepEqual(a, b)
}
