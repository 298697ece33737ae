package syslog

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
)

// Metrics holds the metrics that all listeners of a component share.
type Metrics struct {
	entries, errors, empty   prometheus.Counter // dashboards use these
	truncated, dropped, lost prometheus.Counter
	kernel                   prometheus.Collector
}

// NewMetrics returns metrics and registers them with reg, unless it is nil. kernel returns the
// number of datagrams that the kernel dropped before they were read.
func NewMetrics(reg prometheus.Registerer, kernel func() float64) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		return accounting.NewCounter(reg, "loki_source_syslog_"+name, help)
	}

	m := &Metrics{
		entries: counter("entries_total", "Total number of successful entries sent to the syslog target"),
		errors:  counter("parsing_errors_total", "Total number of parsing errors while receiving syslog messages"),
		empty:   counter("empty_messages_total", "Total number of empty messages received from syslog"),
		truncated: counter("cut_messages_total",
			"Total number of messages that were longer than max_message_length, or incomplete"),
		dropped: counter("entries_dropped_total", "Total number of messages dropped by relabeling rules"),
		lost: counter("entries_lost_total",
			"Total number of messages that no receiver accepted before the component stopped"),
	}

	if kernel == nil {
		kernel = func() float64 { return 0 }
	}
	m.kernel = prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "loki_source_syslog_udp_dropped_datagrams_total",
		Help: "Total number of datagrams that the kernel dropped because they came faster than they were read",
	}, kernel)
	accounting.RegisterMetrics(reg, m.kernel)
	return m
}

// Losses returns the counters of dropped and truncated messages, by reason.
func (m *Metrics) Losses() map[string]prometheus.Collector {
	return map[string]prometheus.Collector{
		"rules":     m.dropped,
		"not_taken": m.lost,
		"too_long":  m.truncated,
		"kernel":    m.kernel,
	}
}
