package mysql

import (
	"context"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/mysqld_exporter/collector"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A guardedScraper returns the panic of a collector as its error. mysqld_exporter runs each
// collector in a goroutine of its own, and a name that is not UTF-8 makes it panic there.
// I stands for a type that the exporter does not export.
type guardedScraper[I any] struct {
	collector.Scraper
	scrape scrapeFunc[I]
}

type scrapeFunc[I any] = func(context.Context, I, chan<- prometheus.Metric, *slog.Logger) error

func guardScraper[I any](s collector.Scraper, scrape scrapeFunc[I]) collector.Scraper {
	return any(guardedScraper[I]{s, scrape}).(collector.Scraper)
}

func (s guardedScraper[I]) Scrape(ctx context.Context, instance I, ch chan<- prometheus.Metric, log *slog.Logger) error {
	return supervise.Catch(func() error { return s.scrape(ctx, instance, ch, log) })
}
