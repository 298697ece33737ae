package journal

import "github.com/prometheus/client_golang/prometheus"

// metrics are those that dashboards know.
type metrics struct {
	lines  prometheus.Counter
	errors *prometheus.CounterVec
}

// Why a line is missing, or not whole: the label error.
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
	if registry != nil {
		// Where another instance has put its own there, those stay.
		_ = registry.Register(m.lines)
		_ = registry.Register(m.errors)
	}
	return m
}

// Losses returns the counter of lines that are missing, or not whole. Its label is the reason.
func (j *Journal) Losses() map[string]prometheus.Collector {
	return map[string]prometheus.Collector{"": j.metrics.errors}
}

// countErrors counts n errors, if there are any.
func (m *metrics) countErrors(reason string, n int) {
	if n > 0 {
		m.errors.WithLabelValues(reason).Add(float64(n))
	}
}
