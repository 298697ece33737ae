package kube

import "github.com/prometheus/client_golang/prometheus"

// metrics counts lines and possible losses.
type metrics struct{ lines, truncated, jumps, lost prometheus.Counter }

// newMetrics creates the metrics and registers them, unless registry is nil.
func newMetrics(registry prometheus.Registerer) metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		if registry != nil {
			// Metrics that another instance has already registered are kept.
			_ = registry.Register(c)
		}
		return c
	}

	return metrics{
		lines: counter("divvy_source_kubernetes_lines_total",
			"Lines read from the logs of containers."),
		truncated: counter("divvy_source_kubernetes_cut_lines_total",
			"Lines that were longer than 1 MiB, of which only the beginning was sent."),
		jumps: counter("divvy_source_kubernetes_jumps_total",
			"Number of times that a log was rotated while no node was following it. "+
				"Lines may be missing before the new file."),
		lost: counter("divvy_source_kubernetes_lost_instances_total",
			"Instances of containers whose log was removed before it was read to its end."),
	}
}

// Losses returns the counters of possible data loss, by reason.
func (s *Source) Losses() map[string]prometheus.Collector {
	return map[string]prometheus.Collector{
		"too_long": s.metrics.truncated,
		"rotated":  s.metrics.jumps,
		"removed":  s.metrics.lost,
	}
}
