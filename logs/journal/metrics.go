package journal

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
)

// metrics have the names that existing dashboards use.
type metrics struct {
	lines  prometheus.Counter
	errors *prometheus.CounterVec
}

// The values of the label error: why a line is missing or incomplete.
const (
	errorNoMessage   = "no_message"
	errorEmptyLabels = "empty_labels"
	errorDamaged     = "damaged"  // an entry or a field cannot be read
	errorTooLong     = "too_long" // the end of a field was cut off
)

// newMetrics returns metrics, registered unless registry is nil.
func newMetrics(registry prometheus.Registerer) *metrics {
	m := &metrics{
		lines: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "loki_source_journal_target_lines_total",
			Help: "Total number of successful journal lines read",
		}),
		errors: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "loki_source_journal_target_parsing_errors_total",
			Help: "Total number of parsing errors while reading journal messages",
		}, []string{"error"}),
	}

	for _, reason := range []string{errorNoMessage, errorEmptyLabels, errorDamaged, errorTooLong} {
		m.errors.WithLabelValues(reason) // so that the first one is an increase
	}

	accounting.RegisterMetrics(registry, m.lines, m.errors)
	return m
}

// Losses returns the counter of missing or incomplete lines. Its label is the reason.
func (j *Journal) Losses() map[string]prometheus.Collector {
	return map[string]prometheus.Collector{"": j.metrics.errors}
}

func (m *metrics) countErrors(reason string, n int) {
	if n > 0 {
		m.errors.WithLabelValues(reason).Add(float64(n))
	}
}
