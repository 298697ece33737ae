package gelf

import "github.com/prometheus/client_golang/prometheus"

// Metrics holds the metrics of a Listener.
type Metrics struct {
	entries, errors           prometheus.Counter // Alloy has these
	dropped, incomplete, lost prometheus.Counter
}

// NewMetrics returns metrics that are registered, if there is a registry.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "gelf_target_" + name, Help: help})
		if reg != nil {
			_ = reg.Register(c) // a registration by another instance stays
		}
		return c
	}

	return &Metrics{
		entries:    counter("entries_total", "Total number of successful entries sent to the GELF target"),
		errors:     counter("parsing_errors_total", "Total number of parsing errors while receiving GELF messages"),
		dropped:    counter("entries_dropped_total", "Total number of messages dropped by relabeling rules"),
		incomplete: counter("incomplete_messages_total", "Total number of messages dropped because a chunk was missing"),
		lost: counter("entries_lost_total",
			"Total number of messages that no receiver accepted before the component stopped"),
	}
}

// Losses returns the counters of messages that are not forwarded, by reason.
func (m *Metrics) Losses() map[string]prometheus.Collector {
	return map[string]prometheus.Collector{
		"rules":      m.dropped,
		"not_parsed": m.errors,
		"incomplete": m.incomplete,
		"not_taken":  m.lost,
	}
}
