package exporter

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
)

// newFetchHandler returns a handler that calls fetchResult for each scrape and serves the result.
// It responds with status 503 if the call fails.
func newFetchHandler(fetchResult func(context.Context) (prometheus.Gatherer, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g, err := fetchResult(r.Context())
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		exportercore.NewGathererHandler(g).ServeHTTP(w, r)
	})
}

// A poller fetches metrics at intervals, independently of scrapes, and caches the latest successful
// result.
type poller struct {
	fetch  func(context.Context) (prometheus.Gatherer, error)
	result atomic.Pointer[prometheus.Gatherer]
}

func (p *poller) getLatest(context.Context) (prometheus.Gatherer, error) {
	if g := p.result.Load(); g != nil {
		return *g, nil
	}
	return nil, errors.New("no metrics have been fetched yet")
}

func (p *poller) run(ctx context.Context, interval time.Duration, log *slog.Logger) {
	tick := time.NewTicker(interval)
	defer tick.Stop()

	fetching := accounting.Operation{
		Conditions: accounting.FromContext(ctx).Conditions(),
		Code:       condition.InputUnreadable,
		Endpoint:   "new metrics",
		Effect:     "scrapes get the last result",
	}
	defer fetching.Observe(nil)

	for ctx.Err() == nil {
		g, err := p.fetch(ctx)
		fetching.Observe(err)
		if err == nil {
			p.result.Store(&g)
		} else if ctx.Err() == nil {
			log.Error("cannot fetch metrics; keeping the last result", "err", err)
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}
