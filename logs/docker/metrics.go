package docker

import "github.com/prometheus/client_golang/prometheus"

// metrics are those that dashboards know, and how many lines were cut.
type metrics struct{ entries, parseErrors, truncated prometheus.Counter }

// Losses returns the counters of lines that are not passed on, or not whole, by reason.
func (s *Source) Losses() map[string]prometheus.Collector {
	return map[string]prometheus.Collector{"damaged": s.metrics.parseErrors, "too_long": s.metrics.truncated}
}

// newMetrics returns metrics that are registered; a nil registry is none.
func newMetrics(registry prometheus.Registerer) metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		if registry != nil {
			// Where another instance has put its own there, those stay.
			_ = registry.Register(c)
		}
		return c
	}
	return metrics{
		entries:     counter("loki_source_docker_target_entries_total", "Total number of successful entries sent to the Docker target."),
		parseErrors: counter("loki_source_docker_target_parsing_errors_total", "Total number of parsing errors while receiving Docker messages."),
		truncated:   counter("divvy_source_docker_cut_lines_total", "Lines that were longer than 1 MiB, of which only the beginning was sent."),
	}
}
