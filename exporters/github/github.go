// Package github collects the metrics of prometheus.exporter.github. It has the same series as
// github.com/githubexporter/github-exporter v1.3.1, whose client has no limits.
//
// A resource for which the API returns an error status is logged and omitted. Any other error
// fails the whole scrape.
//
// Invariant: responses cannot increase the memory or the requests of a scrape beyond the limits
// in this file.
//
// Invariant: a Link header supplies only a page number, never the URL of a request.
package github

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"path"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/supervise"
)

const (
	requestTimeout        = 10 * time.Second
	maxConcurrentRequests = 8
	maxPages              = 1000      // of one list
	maxPageElements       = 1000      // also GitHub's limit for the assets of a release
	maxElementBytes       = 4 << 20   // of one repository, release or pull request
	maxSeriesBytes        = 128 << 20 // of one scrape
	bytesPerSeries        = 1 << 10   // an estimate, without the label values
)

// Config selects the repositories and the credentials.
type Config struct {
	URL           *url.URL          // of the API
	Repositories  []string          // OWNER/NAME; only these have releases and pull requests
	Organizations []string          // all their repositories are exported
	Users         []string          // all their repositories are exported
	Token         string            // empty: no authentication, unless App is set
	App           *App              // nil: none
	Transport     http.RoundTripper // nil: http.DefaultTransport
}

// A Client reads metrics from the API. It is safe for concurrent use.
type Client struct {
	config   Config
	log      *slog.Logger
	http     *http.Client
	requests chan struct{} // a semaphore
	token    atomic.Pointer[string]
}

// NewClient returns a Client.
func NewClient(config Config, log *slog.Logger) *Client {
	c := &Client{
		config: config, log: log, requests: make(chan struct{}, maxConcurrentRequests),
		http: &http.Client{Transport: config.Transport, Timeout: requestTimeout},
	}
	c.token.Store(&config.Token)
	return c
}

// Scrape reads the current metrics.
func (c *Client) Scrape(ctx context.Context) (prometheus.Collector, error) {
	if c.config.App != nil {
		if err := c.logStatusError(c.refreshToken(ctx)); err != nil {
			return nil, err
		}
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	series := newSeriesSet()
	var targets supervise.Parallel
	start := func(read func(context.Context, string, *seriesSet) error, resource string) {
		targets.Go(func() {
			if err := c.logStatusError(read(ctx, resource, series)); err != nil {
				cancel(err)
			}
		})
	}

	for _, name := range c.config.Repositories {
		start(c.readRepository, path.Join("repos", name))
	}
	for _, name := range c.config.Organizations {
		start(c.readRepositoryList, path.Join("orgs", name, "repos"))
	}
	for _, name := range c.config.Users {
		start(c.readRepositoryList, path.Join("users", name, "repos"))
	}
	targets.Wait()

	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	if err := c.logStatusError(c.readRateLimit(ctx, series)); err != nil {
		return nil, err
	}
	return series, nil
}

// logStatusError logs a *statusError, and returns any other error.
func (c *Client) logStatusError(err error) error {
	if _, ok := errors.AsType[*statusError](err); ok {
		c.log.Error("cannot read from GitHub", "err", err)
		return nil
	}
	return err
}
