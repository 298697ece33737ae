//go:build mongodb

package mongodb

import (
	"context"
	"log/slog"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/percona/mongodb_exporter/exporter"

	"github.com/divvy-collector/divvy/base/supervise"
)

// ErrMissing is nil: this build has the exporter.
var ErrMissing error

const timeoutHeader = "X-Prometheus-Scrape-Timeout-Seconds"

// New returns the handler for scrapes.
//
// Each scrape has its own exporter. One that is kept changes its options during a scrape, and treats
// a server that has been an arbiter as one for ever.
func New(s Settings, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The exporter's own margin for the response is in whole seconds, too much for a short timeout.
		r = r.Clone(r.Context())
		r.Header.Set(timeoutHeader, strconv.FormatFloat(readTimeout(r).Seconds(), 'f', -1, 64))

		err := supervise.Catch(func() error {
			newExporter(s, log).Handler().ServeHTTP(w, r)
			return nil
		})
		if err != nil {
			log.Error("cannot identify the server", "err", err)
			http.Error(w, "identify server: "+err.Error(), http.StatusInternalServerError)
		}
	})
}

// newExporter returns an exporter without a connection. exporter.New opens one in the background and
// never closes it, so it gets the URI only after that attempt has failed.
func newExporter(s Settings, log *slog.Logger) *exporter.Exporter {
	handler := &firstErrorHandler{Handler: log.Handler(), dropped: make(chan struct{})}
	o := buildOptions(s)
	o.Logger = slog.New(handler)

	e := exporter.New(o)
	<-handler.dropped
	o.URI = s.URI
	return e
}

// A firstErrorHandler drops the first error that is logged.
type firstErrorHandler struct {
	slog.Handler
	hasDropped atomic.Bool
	dropped    chan struct{} // closed at the first error
}

func (h *firstErrorHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelError || h.Handler.Enabled(ctx, level)
}

func (h *firstErrorHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelError && !h.hasDropped.Swap(true) {
		close(h.dropped)
		return nil
	}
	if !h.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// buildOptions returns the options of the exporter, without URI and logger.
func buildOptions(s Settings) *exporter.Opts {
	on := s.Collectors
	return &exporter.Opts{
		DirectConnect:          s.Direct,
		DiscoveringMode:        s.Discover,
		CompatibleMode:         s.Compatible,
		DisableDefaultRegistry: true,
		ConnectTimeoutMS:       5000, // unless the URI has connectTimeoutMS
		CurrentOpSlowTime:      s.SlowOperation.String(),
		ProfileTimeTS:          30, // the seconds in which slow queries are counted

		EnableDBStats:            on["enable_db_stats"],
		EnableDBStatsFreeStorage: on["enable_db_stats_free_storage"],
		EnableDiagnosticData:     on["enable_diagnostic_data"],
		EnableReplicasetStatus:   on["enable_replicaset_status"],
		EnableReplicasetConfig:   on["enable_replicaset_config"],
		EnableCurrentopMetrics:   on["enable_currentop_metrics"],
		EnableTopMetrics:         on["enable_top_metrics"],
		EnableIndexStats:         on["enable_index_stats"],
		EnableCollStats:          on["enable_coll_stats"],
		EnableProfile:            on["enable_profile"],
		EnableShards:             on["enable_shards"],
		EnableFCV:                on["enable_fcv"],
		EnablePBMMetrics:         on["enable_pbm_metrics"],
	}
}

// readTimeout returns the timeout of the scrape, less one second for the response, but at least
// half of it.
func readTimeout(r *http.Request) time.Duration {
	seconds, err := strconv.ParseFloat(r.Header.Get(timeoutHeader), 64)
	if err != nil {
		seconds = 10
	}
	return time.Duration(max(seconds-1, seconds/2) * float64(time.Second))
}
