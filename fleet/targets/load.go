package targets

import "github.com/prometheus/client_golang/prometheus"

// A loadCollector exports this node's load. It uses the costs that components already track,
// because listing all targets would be more expensive than scraping them.
type loadCollector struct {
	cfg             *Config
	series, samples *prometheus.Desc
}

func newLoadCollector(cfg *Config) *loadCollector {
	return &loadCollector{
		cfg: cfg,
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
	series, samples := c.sumOwnedCosts()
	ch <- prometheus.MustNewConstMetric(c.series, prometheus.GaugeValue, float64(series))
	ch <- prometheus.MustNewConstMetric(c.samples, prometheus.GaugeValue, samples)
}

// sumOwnedCosts adds up the costs of this node's targets.
func (c *loadCollector) sumOwnedCosts() (series int, samples float64) {
	if c.cfg.Costs == nil {
		return 0, 0
	}

	view := c.cfg.View.Load()
	now := c.cfg.Now()
	for _, cost := range c.cfg.Costs() {
		m, _ := view.OwnerOf(cost.Locator(), now)
		isOwned := m.Name == c.cfg.Self && !m.Peer
		if cost.Shared && !isOwned {
			continue
		}

		series += cost.Series
		samples += cost.SamplesPerSecond
	}
	return series, samples
}
