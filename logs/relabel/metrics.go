package relabel

import "github.com/prometheus/client_golang/prometheus"

// metrics holds the metrics that dashboards use, and a counter of dropped lines.
type metrics struct {
	all                         []prometheus.Collector
	processed, written, dropped prometheus.Counter
	hits, misses                prometheus.Counter
}

// newMetrics returns metrics that are not registered yet. size returns the size of the cache.
func newMetrics(size func() float64) *metrics {
	m := &metrics{}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "loki_relabel_" + name, Help: help})
		m.all = append(m.all, c)
		return c
	}

	m.processed = counter("entries_processed", "Total number of log entries processed.")
	m.written = counter("entries_written", "Total number of log entries forwarded.")
	m.dropped = counter("entries_dropped", "Total number of log entries dropped by relabeling rules, or without labels.")
	m.hits = counter("cache_hits", "Total number of cache hits.")
	m.misses = counter("cache_misses", "Total number of cache misses.")
	m.all = append(m.all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "loki_relabel_cache_size",
		Help: "Total size of relabel cache.",
	}, size))
	return m
}

// Dropped returns the counter of lines that are dropped.
func (r *Rules) Dropped() prometheus.Collector { return r.metrics.dropped }
