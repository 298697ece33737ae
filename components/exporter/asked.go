package exporter

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// newFetchHandler serves the answer to a question that each scrape asks; 503 if there is none.
func newFetchHandler(fetchResult func(context.Context) (prometheus.Gatherer, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g, err := fetchResult(r.Context())
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		newGathererHandler(g).ServeHTTP(w, r)
	})
}

// poller has the answer to a question that is asked at intervals, not by scrapes.
type poller struct {
	fetch  func(context.Context) (prometheus.Gatherer, error)
	result atomic.Pointer[prometheus.Gatherer]
}

func (l *poller) getLatest(context.Context) (prometheus.Gatherer, error) {
	if g := l.result.Load(); g != nil {
		return *g, nil
	}
	return nil, errors.New("there is no answer yet")
}

func (l *poller) run(ctx context.Context, interval time.Duration, log *slog.Logger) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for ctx.Err() == nil {
		if g, err := l.fetch(ctx); err == nil {
			l.result.Store(&g)
		} else if ctx.Err() == nil {
			log.Error("cannot ask; the last answer stays", "err", err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}
