package operator

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds the metrics of an Engine. Only invalid objects get their own series; see
// invalidObjectCollector.
type metrics struct {
	objects    *prometheus.GaugeVec // by state
	jobs       prometheus.Gauge
	targets    prometheus.Gauge
	duplicates prometheus.Gauge
	watches    prometheus.Gauge
	seconds    prometheus.Histogram
}

// Values of the state label.
const (
	stateValid   = "valid"
	stateInvalid = "invalid"
	statePending = "pending"
)

// newMetrics registers the metrics with reg, which may be nil. objects is called at each
// collection.
func newMetrics(reg prometheus.Registerer, objects func() []ObjectStatus) (*metrics, error) {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	m := &metrics{
		objects: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "divvy_operator_objects",
			Help: "Custom resources by state: valid, invalid, or pending until their secrets and config maps have been read.",
		}, []string{"state"}),
		jobs:       gauge("divvy_operator_jobs", "Scrape jobs generated from custom resources."),
		targets:    gauge("divvy_operator_targets", "Targets of all jobs."),
		duplicates: gauge("divvy_operator_duplicate_targets", "Targets that were left out because another has the same URL, labels and metric rules."),
		watches:    gauge("divvy_operator_watches", "Watches that are open or being retried on the Kubernetes API server."),
		seconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "divvy_operator_reconcile_seconds",
			Help:    "How long it took to bring the jobs up to date.",
			Buckets: []float64{0.001, 0.01, 0.1, 0.5, 1, 2, 5, 10, 30},
		}),
	}
	if reg == nil {
		return m, nil
	}

	collectors := []prometheus.Collector{
		m.objects, m.jobs, m.targets, m.duplicates, m.watches, m.seconds, newInvalidObjectCollector(objects),
	}
	for _, c := range collectors {
		if err := reg.Register(c); err != nil {
			return nil, fmt.Errorf("register metrics of custom resources: %w", err)
		}
	}
	return m, nil
}
