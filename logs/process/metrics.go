package process

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/telemetry"
)

// metrics are those that dashboards know.
type metrics struct {
	all          []prometheus.Collector
	dropped      *prometheus.CounterVec // by reason
	byLabel      *prometheus.CounterVec // by name and value of a label
	truncated    *prometheus.CounterVec // by what was cut
	flushed      prometheus.Counter     // parts of CRI lines that were passed on unjoined
	criTruncated prometheus.Counter     // CRI lines that were cut
	rejected     *prometheus.CounterVec // values that a metric of stage.metrics cannot have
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
	m.byLabel = vec("dropped_lines_by_label_total", "Lines that stage.limit dropped, by the label that it limits.", "label_name", "label_value")
	m.truncated = vec("truncated_fields_total", "Lines, labels and values that stage.truncate cut.", "field")
	m.flushed = counter("cri_partial_lines_flushed_total", "Parts of lines that stage.cri passed on before their end came.")
	m.criTruncated = counter("cri_lines_truncated_total", "Lines that stage.cri cut at max_partial_line_size.")
	m.rejected = vec("metric_values_refused_total", "Values that a metric of stage.metrics cannot have, such as a negative one of a counter.", "metric")
	return m
}

// Dropped returns the counter of lines that stages drop. Its label is the reason.
func (p *Pipeline) Dropped() prometheus.Collector { return p.metrics.dropped }

// register adds them to a registry; nil is none.
func (m *metrics) register(registry prometheus.Registerer) {
	if registry == nil {
		return
	}
	for _, c := range m.all {
		// Where another instance has put its own there, those stay.
		_ = registry.Register(c)
	}
}

// A dropCounter counts the lines that a stage drops.
type dropCounter struct{ count prometheus.Counter }

// newDropCounter returns what counts lines that are dropped for a reason.
func (b *builder) newDropCounter(reason string) dropCounter {
	if b.p == nil {
		return dropCounter{}
	}
	return dropCounter{b.p.metrics.dropped.WithLabelValues(telemetry.Text(reason))}
}

// dropLine counts a line.
func (d dropCounter) dropLine() verdict {
	d.count.Inc()
	return discard
}
