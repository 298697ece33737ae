package exportercore

import (
	"context"
	"errors"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors/version"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/base/supervise"
)

// NewMetricsHandler returns a handler for the metrics of collectors. It adds the metric
// NAME_build_info, by which dashboards find an exporter such as postgres_exporter.
func NewMetricsHandler(name string, collectors ...prometheus.Collector) http.Handler {
	return NewGathererHandler(NewRegistry(name, collectors...))
}

// NewRegistry returns the registry of NewMetricsHandler. Without a name, it has no NAME_build_info.
func NewRegistry(name string, collectors ...prometheus.Collector) *prometheus.Registry {
	r := prometheus.NewRegistry()
	if name != "" {
		r.MustRegister(version.NewCollector(name))
	}
	for _, c := range collectors {
		r.MustRegister(guardedCollector{c})
	}
	return r
}

// A guardedCollector turns its panic into an error of Gather that has the type *supervise.Panic.
type guardedCollector struct{ prometheus.Collector }

func (c guardedCollector) Collect(ch chan<- prometheus.Metric) {
	if err := supervise.Catch(func() error { c.Collector.Collect(ch); return nil }); err != nil {
		ch <- prometheus.NewInvalidMetric(prometheus.NewInvalidDesc(err), err)
	}
}

// NewGathererHandler returns a handler that serves the metrics of g, even if some collectors fail.
func NewGathererHandler(g prometheus.Gatherer) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		promhttp.HandlerFor(reportPanics(r.Context(), g), promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}).ServeHTTP(w, r)
	})
}

// reportPanics returns a gatherer that reports the panics of guarded collectors to the component.
func reportPanics(ctx context.Context, g prometheus.Gatherer) prometheus.GathererFunc {
	return func() ([]*dto.MetricFamily, error) {
		families, err := g.Gather()
		inspectFamilies(ctx, families, err)

		all, ok := errors.AsType[prometheus.MultiError](err)
		if !ok {
			all = prometheus.MultiError{err}
		}
		for _, err := range all {
			if p, ok := errors.AsType[*supervise.Panic](err); ok {
				supervise.FromContext(ctx).Report(p)
			}
		}
		return families, err
	}
}
