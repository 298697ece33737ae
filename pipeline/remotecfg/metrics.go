package remotecfg

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics uses the same metric names as Alloy.
type metrics struct {
	attempts, failures                           prometheus.Counter
	lastSuccessful, lastSuccessTime, notModified prometheus.Gauge
}

func newMetrics() *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "remotecfg_" + name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: "remotecfg_" + name, Help: help})
	}

	return &metrics{
		attempts:       counter("load_attempts_total", "Attempts to load a configuration from the remotecfg server."),
		failures:       counter("load_failures_total", "Configurations from the remotecfg server that could not be loaded."),
		lastSuccessful: gauge("last_load_successful", "Whether the last configuration from the remotecfg server was loaded."),
		lastSuccessTime: gauge("last_load_success_timestamp_seconds",
			"Time of the last successful load of a configuration from the remotecfg server."),
		notModified: gauge("last_load_not_modified",
			"Whether the configuration was unchanged at the last poll of the remotecfg server."),
	}
}

// recordLoad records the result of loading a configuration.
func (m *metrics) recordLoad(err error) {
	m.attempts.Inc()
	if err != nil {
		m.failures.Inc()
		m.lastSuccessful.Set(0)
		return
	}

	m.lastSuccessful.Set(1)
	m.lastSuccessTime.Set(float64(time.Now().Unix()))
}

// Describe sends no descriptors, because the metrics exist only while a server is configured.
func (f *Follower) Describe(chan<- *prometheus.Desc) {}

// Collect sends the metrics if a server is configured.
func (f *Follower) Collect(ch chan<- prometheus.Metric) {
	if s, _ := f.server.Get(); s == nil {
		return
	}

	m := f.metrics
	for _, c := range []prometheus.Collector{m.attempts, m.failures, m.lastSuccessful, m.lastSuccessTime, m.notModified} {
		c.Collect(ch)
	}
}
