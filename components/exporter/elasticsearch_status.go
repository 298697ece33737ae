package exporter

import (
	"net/http"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A statusCollector adds the series up, total_scrapes and json_parse_failures to a collector of
// elasticsearch_exporter that sends one request per scrape. Alloy's version of the exporter has
// them; later versions only log a failure.
type statusCollector struct {
	inner     prometheus.Collector
	transport http.RoundTripper
	responded atomic.Bool // the latest request got status 200

	up                     *prometheus.Desc
	scrapes, parseFailures prometheus.Counter
}

// newStatusCollector calls build with a copy of client whose responses it observes.
func newStatusCollector(subsystem string, client *http.Client, build func(*http.Client) prometheus.Collector) *statusCollector {
	prefix := "elasticsearch_" + subsystem
	c := &statusCollector{
		transport:     client.Transport,
		up:            prometheus.NewDesc(prefix+"_up", "Whether the last scrape of the endpoint succeeded.", nil, nil),
		scrapes:       prometheus.NewCounter(prometheus.CounterOpts{Name: prefix + "_total_scrapes", Help: "Number of scrapes of the endpoint."}),
		parseFailures: prometheus.NewCounter(prometheus.CounterOpts{Name: prefix + "_json_parse_failures", Help: "Number of responses that could not be decoded."}),
	}

	observed := *client
	observed.Transport = c
	c.inner = build(&observed)
	return c
}

// RoundTrip records whether the server responded with status 200.
func (c *statusCollector) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := c.transport.RoundTrip(r)
	c.responded.Store(err == nil && response.StatusCode == http.StatusOK)
	return response, err
}

// Describe implements prometheus.Collector.
func (c *statusCollector) Describe(ch chan<- *prometheus.Desc) {
	c.inner.Describe(ch)
	ch <- c.up
	c.scrapes.Describe(ch)
	c.parseFailures.Describe(ch)
}

// Collect counts a scrape without any metric as failed.
func (c *statusCollector) Collect(ch chan<- prometheus.Metric) {
	c.scrapes.Inc()

	up := 0.0
	for m := range supervise.Iterate(c.inner.Collect) {
		up = 1
		ch <- m
	}
	if up == 0 && c.responded.Load() {
		c.parseFailures.Inc()
	}

	ch <- prometheus.MustNewConstMetric(c.up, prometheus.GaugeValue, up)
	ch <- c.scrapes
	ch <- c.parseFailures
}
