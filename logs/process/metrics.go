package process

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/telemetry"
)

// metrics holds the metrics of a Pipeline. Dashboards depend on their names.
type metrics struct {
	all          []prometheus.Collector
	dropped      *prometheus.CounterVec // by reason
	byLabel      *prometheus.CounterVec // by name and value of a label
	truncated    *prometheus.CounterVec // by source type
	flushed      prometheus.Counter     // partial CRI lines that were forwarded incomplete
	criTruncated prometheus.Counter
	rejected     *prometheus.CounterVec // values that stage.metrics could not record
	missed       *prometheus.CounterVec // by number and type of the stage
}

// newMetrics returns metrics that are not registered yet.
func newMetrics() *metrics {
	m := &metrics{}
	vec := func(name, help string, labels ...string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "loki_process_" + name, Help: help}, labels)
		m.all = append(m.all, c)
		return c
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "loki_process_" + name, Help: help})
		m.all = append(m.all, c)
		return c
	}

	m.dropped = vec("dropped_lines_total", "Lines that a stage dropped, by reason.", "reason")
	m.byLabel = vec("dropped_lines_by_label_total",
		"Lines that stage.limit dropped, by the label that it limits.", "label_name", "label_value")
	m.truncated = vec("truncated_fields_total", "Lines, labels and values truncated by stage.truncate.", "field")
	m.flushed = counter("cri_partial_lines_flushed_total",
		"Partial lines that stage.cri flushed before they were complete.")
	m.criTruncated = counter("cri_lines_truncated_total", "Lines that stage.cri truncated at max_partial_line_size.")
	m.rejected = vec("metric_values_refused_total",
		"Values that stage.metrics rejected, such as a negative value for a counter.", "metric")

	m.missed = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "divvy_loki_process_missed_lines_total",
		Help: "Lines that the expression of a stage does not match, by number and type of the stage.",
	}, []string{"stage", "type"})
	m.all = append(m.all, m.missed)
	return m
}

// Dropped returns the counter of lines that stages drop. Its label is the reason.
func (p *Pipeline) Dropped() prometheus.Collector { return p.metrics.dropped }

// A dropCounter counts the lines that a stage drops.
type dropCounter struct{ count prometheus.Counter }

func (b *builder) newDropCounter(reason string) dropCounter {
	if b.p == nil {
		return dropCounter{}
	}
	return dropCounter{b.p.metrics.dropped.WithLabelValues(telemetry.Text(reason))}
}

// dropLine counts a line and returns the verdict that drops it.
func (d dropCounter) dropLine() verdict {
	d.count.Inc()
	return discard
}
