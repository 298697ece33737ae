package docker

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
)

// metrics holds Alloy's metrics and a counter of truncated lines.
type metrics struct{ entries, parseErrors, truncated prometheus.Counter }

// Losses returns the counters of dropped and truncated lines, by reason.
func (s *Source) Losses() map[string]prometheus.Collector {
	return map[string]prometheus.Collector{"damaged": s.metrics.parseErrors, "too_long": s.metrics.truncated}
}

// newMetrics creates the metrics and registers them, unless registry is nil.
func newMetrics(registry prometheus.Registerer) metrics {
	return metrics{
		entries: accounting.NewCounter(registry, "loki_source_docker_target_entries_total",
			"Total number of successful entries sent to the Docker target."),
		parseErrors: accounting.NewCounter(registry, "loki_source_docker_target_parsing_errors_total",
			"Total number of parsing errors while receiving Docker messages."),
		truncated: accounting.NewCounter(registry, "divvy_source_docker_cut_lines_total",
			"Lines that were longer than 1 MiB, of which only the beginning was sent."),
	}
}
