package report

import (
	"github.com/prometheus/client_golang/prometheus"
)

// A loadCollector exports this node's load. It uses the costs that components already track,
// because listing all targets would be more expensive than scraping them.
type loadCollector struct {
	r               *Reporter
	series, samples *prometheus.Desc
}

func newLoadCollector(r *Reporter) *loadCollector {
	return &loadCollector{
		r: r,
		series: prometheus.NewDesc("divvy_balance_series",
			"Series of the targets that this node scrapes.", nil, nil),
		samples: prometheus.NewDesc("divvy_balance_samples_per_second",
			"Samples per second of the targets that this node scrapes.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *loadCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- c.series
	ch <- c.samples
}

// Collect implements prometheus.Collector.
func (c *loadCollector) Collect(ch chan<- prometheus.Metric) {
	series, samples := c.r.sumOwnedCosts()
	ch <- prometheus.MustNewConstMetric(c.series, prometheus.GaugeValue, float64(series))
	ch <- prometheus.MustNewConstMetric(c.samples, prometheus.GaugeValue, samples)
}

// sumOwnedCosts adds up the costs of this node's targets.
func (r *Reporter) sumOwnedCosts() (series int, samples float64) {
	if r.cfg.Costs == nil {
		return 0, 0
	}
	view, now := r.cfg.View.Load(), r.cfg.Now()
	for _, c := range r.cfg.Costs() {
		if m, _ := view.OwnerOf(c.Spot(), now); c.Shared && (m.Name != r.cfg.Self || m.Peer) {
			continue
		}
		series, samples = series+c.Series, samples+c.SamplesPerSecond
	}
	return series, samples
}
