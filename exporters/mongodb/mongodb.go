//go:build mongodb

package mongodb

import (
	"context"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.mongodb.org/mongo-driver/mongo/options"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// ErrMissing is nil: this build has the exporter.
var ErrMissing error

// New returns the handler for scrapes. Each scrape has its own connections and collectors.
//
// The handler replaces that of the exporter, which accepts no dialer and runs each collector in a
// goroutine that does not recover from a panic.
func New(s Settings, log *slog.Logger) http.Handler { return newHandler(connector{Settings: s}, log) }

func newHandler(c connector, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), readTimeout(r))
		defer cancel()
		client, err := c.connect(ctx, func(o *options.ClientOptions) { o.SetDirect(c.Direct) })
		if err != nil {
			log.Error("cannot connect to MongoDB", "err", err)
		} else {
			defer func() { _ = client.Disconnect(ctx) }() // it closes the connections in any case
		}
		selected := connector{selectCollectors(c.Settings, r), c.wrapDialer}
		list := collectorList{log: log}
		// The driver panics on some incomplete responses, such as a cursor without a batch.
		if err := supervise.Catch(func() error { list.collectors = buildCollectors(ctx, client, selected, log); return nil }); err != nil {
			log.Error("cannot identify the server", "err", err)
			http.Error(w, "identify server: "+err.Error(), http.StatusInternalServerError)
			return
		}
		registry := prometheus.NewRegistry()
		registry.MustRegister(list)
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{
			ErrorHandling: promhttp.ContinueOnError, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelError),
		}).ServeHTTP(w, r)
	})
}

// readTimeout returns the timeout of the scrape, less one second for the response, but at least
// half of it.
func readTimeout(r *http.Request) time.Duration {
	seconds, err := strconv.ParseFloat(r.Header.Get("X-Prometheus-Scrape-Timeout-Seconds"), 64)
	if err != nil {
		seconds = 10
	}
	return time.Duration(max(seconds-1, seconds/2) * float64(time.Second))
}
