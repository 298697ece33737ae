package scrape

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"reflect"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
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
	pagePool       *fetch.PagePool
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
		s.client = before.client
		s.credentials = before.credentials
	} else {
		client, err := newClient(&cfg)
		if err != nil {
			return nil, err
		}
		s.client = client
		s.credentials = httpauth.New(cfg.HTTP)
		if before != nil {
			s.credentials.InheritTLS(before.credentials)
		}
	}

	s.inheritFrom(before)
	return s, nil
}

// useCommons makes s use the shared resources of c.
func (s *settings) useCommons(c *Commons) {
	s.cfg.Commons = c
	s.cfg.Limits.Room = c.defaultBodyLimit
	s.metrics = c.metrics
	s.pagePool = c.pagePool
	s.jobLabel = cmp.Or(c.name, s.cfg.JobName)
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
func newClient(cfg *Config) (*http.Client, error) {
	client, err := httpauth.NewScrapeClient(cfg.HTTP, cfg.JobName, cfg.Dial, 1000) // as in prometheus/common
	if err != nil {
		return nil, err
	}

	if cfg.HTTP.FollowRedirects && cfg.IsPrivate != nil {
		client.CheckRedirect = rejectPrivateRedirects(cfg.IsPrivate)
	}
	return client, nil
}

// rejectPrivateRedirects returns httpauth.CheckRedirect, but also rejects a private address unless
// it is the target's own.
func rejectPrivateRedirects(isPrivate func(addr string) bool) func(*http.Request, []*http.Request) error {
	return func(next *http.Request, via []*http.Request) error {
		addr := net.JoinHostPort(next.URL.Hostname(), cmp.Or(next.URL.Port(), "80"))
		if isPrivate(addr) && next.URL.Host != via[0].URL.Host {
			return fmt.Errorf("the target redirects to %s, the collector's in-memory address", addr)
		}
		return httpauth.CheckRedirect(next, via)
	}
}

// chooseDialer returns cfg.Dial, or a default.
func chooseDialer(cfg *Config) fetch.Dial {
	if cfg.Dial != nil {
		return cfg.Dial
	}
	return (&net.Dialer{}).DialContext
}

// A seriesConfig has the fields of a Config that may affect the labels or the meaning of series. A
// field too many only causes series to be resolved once too often. A missing one would leave them
// outdated, so a test requires a decision for each field of Config.
type seriesConfig struct {
	JobName        string
	MetricsPath    string
	Scheme         string
	Params         url.Values
	Host           string
	ExcludedLabels []string
	FinalKeys      bool
	Self           string

	Fallback       Protocol
	EscapingScheme model.EscapingScheme
	Rules          scrapecache.Rules // of its limits, only BucketFactor

	NativeHistograms  bool
	ClassicHistograms bool
	ConvertToNHCB     bool
}

func newSeriesConfig(cfg *Config) seriesConfig {
	rules := cfg.Rules
	rules.Limits = scrapecache.Limits{BucketFactor: cfg.Limits.BucketFactor}

	return seriesConfig{
		JobName:           cfg.JobName,
		MetricsPath:       cfg.MetricsPath,
		Scheme:            cfg.Scheme,
		Params:            cfg.Params,
		Host:              cfg.Host,
		ExcludedLabels:    cfg.ExcludedLabels,
		FinalKeys:         cfg.FinalKeys,
		Self:              cfg.Self,
		Fallback:          cfg.Fallback,
		EscapingScheme:    cfg.EscapingScheme,
		Rules:             rules,
		NativeHistograms:  cfg.NativeHistograms,
		ClassicHistograms: cfg.ClassicHistograms,
		ConvertToNHCB:     cfg.ConvertToNHCB,
	}
}

// sameSeries reports whether a and b give series the same labels and meaning.
func sameSeries(a, b Config) bool {
	return reflect.DeepEqual(newSeriesConfig(&a), newSeriesConfig(&b))
}
