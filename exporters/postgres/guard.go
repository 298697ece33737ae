package postgres

import (
	"context"

	"github.com/prometheus-community/postgres_exporter/collector"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A guardedCollector returns the panic of a collector as its error. postgres_exporter runs each
// collector in a goroutine of its own, and a name that is not UTF-8 makes it panic there.
// I stands for a type that the exporter does not export.
type guardedCollector[I any] func(context.Context, I, chan<- prometheus.Metric) error

func guardCollector[I any](update func(context.Context, I, chan<- prometheus.Metric) error) collector.Collector {
	return any(guardedCollector[I](update)).(collector.Collector)
}

func (update guardedCollector[I]) Update(ctx context.Context, instance I, ch chan<- prometheus.Metric) error {
	return supervise.Catch(func() error { return update(ctx, instance, ch) })
}
