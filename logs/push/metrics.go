package push

import (
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/writer"
)

// metrics holds the metrics of a Writer, under Alloy's names where they exist. Counters are read
// from the endpoints at scrape time. Endpoints on the same host are summed, except in the divvy_
// metrics.
type metrics struct {
	writer   *Writer
	size     *prometheus.HistogramVec
	duration *prometheus.HistogramVec
	latency  *prometheus.HistogramVec

	mu         sync.Mutex
	observedAt map[destination]time.Time // of the latest request in the histograms
}

// A destination has the labels that the histograms share.
type destination struct{ host, tenant string }

func newMetrics(w *Writer) *metrics {
	histogram := func(name, help string, buckets []float64, labels ...string) *prometheus.HistogramVec {
		opts := prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}
		return prometheus.NewHistogramVec(opts, append([]string{"host", "tenant"}, labels...))
	}

	return &metrics{
		writer:     w,
		observedAt: map[destination]time.Time{},
		size: histogram("loki_write_request_size_bytes",
			"Bytes of requests, compressed.",
			prometheus.ExponentialBuckets(256, 4, 8)),
		duration: histogram("loki_write_request_duration_seconds",
			"Duration of requests in seconds. The status is -1 if there was no response.",
			prometheus.DefBuckets, "status_code"),
		latency: histogram("loki_write_entry_propagation_latency_seconds",
			"Seconds from the arrival of lines to their delivery; one observation per queue record.",
			prometheus.ExponentialBuckets(0.1, 3, 10)),
	}
}

func hostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Host
}

// observeRequest records the size, duration and status of a request.
func (m *metrics) observeRequest(url, tenant string, r request, reply deliver.Reply, duration time.Duration) {
	host := hostOf(url)
	code := "-1"
	if reply.Err == nil {
		code = strconv.Itoa(reply.Status)
	}

	m.mu.Lock()
	m.observedAt[destination{host, tenant}] = time.Now()
	m.mu.Unlock()

	m.size.WithLabelValues(host, tenant).Observe(float64(len(r.body)))
	m.duration.WithLabelValues(host, tenant, code).Observe(duration.Seconds())
}

// observeLatency records the propagation latency of the delivered request r.
func (m *metrics) observeLatency(url, tenant string, r request) {
	latency := m.latency.WithLabelValues(hostOf(url), tenant)
	now := time.Now()
	for _, b := range r.blocks {
		if b.arrival != 0 {
			latency.Observe(now.Sub(time.UnixMilli(b.arrival)).Seconds())
		}
	}
}

// expireHistograms removes the series of destinations that are not in the configuration, and have
// had no request since cutoff.
func (m *metrics) expireHistograms(cutoff time.Time) {
	isConfigured := map[destination]bool{}
	for _, e := range m.writer.set.Handlers() {
		c := e.config.Load()
		isConfigured[destination{hostOf(c.URL), c.Tenant}] = true
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	for d, at := range m.observedAt {
		if isConfigured[d] || !at.Before(cutoff) {
			continue
		}

		delete(m.observedAt, d)
		m.size.DeleteLabelValues(d.host, d.tenant)
		m.latency.DeleteLabelValues(d.host, d.tenant)
		m.duration.DeletePartialMatch(prometheus.Labels{"host": d.host, "tenant": d.tenant})
	}
}

// The metrics that Collect reports per host and tenant, and per endpoint.
var (
	sentLines    = newDesc("loki_write_sent_entries_total", "Lines that the receiver accepted.", "host", "tenant")
	sentBytes    = newDesc("loki_write_sent_bytes_total", "Compressed bytes of accepted lines.", "host", "tenant")
	droppedLines = newDesc("loki_write_dropped_entries_total", "Lines that were dropped.", "host", "tenant", "reason")
	droppedBytes = newDesc("loki_write_dropped_bytes_total",
		"Compressed bytes of dropped lines, excluding lines dropped because the queue was full.", "host", "tenant", "reason")
	retries = newDesc("loki_write_batch_retries_total",
		"Requests that failed and were scheduled for a retry.", "host", "tenant")

	backlog = writer.NewBacklogMetrics("divvy_loki_write_", "lines")
)

func newDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// alloyReasons are the drop reasons that existing dashboards use. Each is exported from the start,
// so that the first dropped line shows as an increase.
var alloyReasons = []string{"ingester_error", "rate_limited", "stream_limited", lineTooLong, "queue_is_full", "batch_too_large"}

// toAlloyReason maps a drop reason to one of alloyReasons.
func toAlloyReason(reason string) string {
	switch reason {
	case lineTooLong, streamLimited:
		return reason
	case deliver.FullReason:
		return "queue_is_full"
	case "http_429":
		return "rate_limited"
	case "http_413":
		return "batch_too_large"
	}
	return "ingester_error"
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{sentLines, sentBytes, droppedLines, droppedBytes, retries} {
		ch <- d
	}
	backlog.Describe(ch)
}

// Collect reads the endpoints.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	byHost := map[string]*writer.Counter{}
	for _, e := range m.writer.set.Handlers() {
		s := e.Status(time.Now())
		backlog.Collect(ch, e.Endpoint, s)

		host := hostOf(s.URL)
		if byHost[host] == nil {
			byHost[host] = &writer.Counter{}
		}
		byHost[host].AddAll(&e.counter)
		byHost[host].AddDropped(e.tenantLabel(""), deliver.FullReason, int(s.Dropped[deliver.FullReason]), 0)
	}

	for host, counter := range byHost {
		for tenant, counts := range counter.ByTenant() {
			collectTenant(ch, counts, host, tenant)
		}
	}
}

// collectTenant sends the counters of one tenant.
func collectTenant(ch chan<- prometheus.Metric, c writer.Counts, host, tenant string) {
	counter := func(d *prometheus.Desc, n int64, labels ...string) {
		labels = append([]string{host, tenant}, labels...)
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), labels...)
	}

	counter(sentLines, c.Sent.Items)
	counter(sentBytes, c.Sent.Bytes)
	counter(retries, c.Retries)

	dropped := map[string]writer.Amount{}
	for _, reason := range alloyReasons {
		dropped[reason] = writer.Amount{}
	}
	for reason, amount := range c.Dropped {
		dropped[toAlloyReason(reason)] = dropped[toAlloyReason(reason)].Plus(amount)
	}

	for reason, amount := range dropped {
		counter(droppedLines, amount.Items, reason)
		counter(droppedBytes, amount.Bytes, reason)
	}
}
