package kubepods

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
)

// metrics counts lines and possible losses.
type metrics struct{ lines, truncated, jumps, lost prometheus.Counter }

// newMetrics creates the metrics and registers them, unless registry is nil.
func newMetrics(registry prometheus.Registerer) metrics {
	return metrics{
		lines: accounting.NewCounter(registry, "divvy_source_kubernetes_lines_total",
			"Lines read from the logs of containers."),
		truncated: accounting.NewCounter(registry, "divvy_source_kubernetes_cut_lines_total",
			"Lines that were longer than 1 MiB, of which only the beginning was sent."),
		jumps: accounting.NewCounter(registry, "divvy_source_kubernetes_jumps_total",
			"Number of times that a log was rotated while no node was following it. "+
				"Lines may be missing before the new file."),
		lost: accounting.NewCounter(registry, "divvy_source_kubernetes_lost_instances_total",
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
