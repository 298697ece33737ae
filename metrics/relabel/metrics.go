package relabel

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
)

// metrics holds the metrics, under the names that existing dashboards use. The "cache" in these
// names is the set of resolved series: a sample of a resolved series is a hit, and a Resolve is a
// miss.
type metrics struct {
	processed, written    prometheus.Counter
	hits, misses, deletes prometheus.Counter
	forwarded             prometheus.Counter
	latency               prometheus.Histogram
}

// newMetrics returns the metrics of r, registered unless registry is nil.
func newMetrics(r *Rules, registry prometheus.Registerer) *metrics {
	m := &metrics{}
	counter := func(name, help string) prometheus.Counter { return accounting.NewCounter(registry, name, help) }

	m.processed = counter("prometheus_relabel_metrics_processed", "Samples received, and each dropped series once.")
	m.written = counter("prometheus_relabel_metrics_written", "Samples that were forwarded.")
	m.hits = counter("prometheus_relabel_cache_hits", "Samples of series whose labels were known.")
	m.misses = counter("prometheus_relabel_cache_misses", "Series that the rules were applied to.")
	m.deletes = counter("prometheus_relabel_cache_deletes", "Series that their source no longer has.")
	counter("prometheus_relabel_cache_ttl_evictions",
		"Always 0: series are released by their source, not evicted by age.")
	m.forwarded = counter("prometheus_forwarded_samples_total", "Total number of samples sent to downstream components.")

	m.latency = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "prometheus_fanout_latency",
		Help:    "Write latency for sending to direct and indirect components.",
		Buckets: []float64{.0001, .0005, .001, .005, .01, .05, .1, .5, 1, 5},
	})
	size := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "prometheus_relabel_cache_size",
		Help: "Series whose labels are known.",
	}, func() float64 { return float64(r.holds.countHolds()) })
	accounting.RegisterMetrics(registry, m.latency, size)
	return m
}

// observeAppend counts a batch of n samples that the next sink accepted.
func (m *metrics) observeAppend(n int, took time.Duration) {
	m.processed.Add(float64(n))
	m.written.Add(float64(n))
	m.hits.Add(float64(n))
	m.forwarded.Add(float64(n))
	m.latency.Observe(took.Seconds())
}
