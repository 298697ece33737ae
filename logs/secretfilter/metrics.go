package secretfilter

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/telemetry"
)

// metrics of a filter, with the names that Alloy gives them.
type metrics struct {
	redacted, bypassed, timedOut, dropped prometheus.Counter

	duration   *durationSummary
	byCategory *prometheus.CounterVec

	mu     sync.Mutex
	series *cache.Cache[[2]string, struct{}] // of byCategory, with an origin
}

// maxSeries limits the series that have an origin. Further origins are counted with an empty label.
const maxSeries = 10_000

func newMetrics() *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "loki_secretfilter_" + name, Help: help})
	}

	m := &metrics{
		redacted: counter("secrets_redacted_total", "Secrets that were replaced."),
		bypassed: counter("entries_bypassed_total", "Lines that were not searched, by rate."),
		timedOut: counter("lines_timed_out_total",
			"Lines that took longer than processing_timeout, and were dropped or may have been forwarded with secrets."),
		dropped: counter("lines_dropped_total",
			"Lines that were dropped because they took longer than processing_timeout."),
		byCategory: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "loki_secretfilter_secrets_redacted_by_category_total",
			Help: "Secrets that were replaced, by the rule that found them and the label origin_label.",
		}, []string{"rule", "origin"}),
		duration: &durationSummary{desc: prometheus.NewDesc("loki_secretfilter_processing_duration_seconds",
			"Time that the search took, for each line.", nil, nil)},
	}

	// Secrets are rare, and increase() misses the first one of a series, so the series stay for long.
	m.series = cache.New[[2]string, struct{}](math.MaxInt, math.MaxInt).WithExpiry(cache.LongPeriod, &m.mu)
	m.series.OnEvict = func(key [2]string) { m.byCategory.DeleteLabelValues(key[:]...) }
	return m
}

func (m *metrics) countSecret(rule, origin string) {
	rule = telemetry.Text(rule)
	origin = telemetry.Text(origin)
	m.redacted.Inc()

	m.mu.Lock()
	key := [2]string{rule, origin}
	if _, isKnown := m.series.Get(key); origin != "" && !isKnown {
		if m.series.Len() < maxSeries {
			m.series.Put(key, struct{}{}, 0)
		} else {
			origin = ""
		}
	}
	m.mu.Unlock()

	m.byCategory.WithLabelValues(rule, origin).Inc()
}

// A durationSummary is the number of lines and their total processing time. It is updated once per
// batch.
type durationSummary struct {
	desc  *prometheus.Desc
	lines atomic.Uint64
	took  atomic.Int64 // ns
}

func (s *durationSummary) add(lines int, took time.Duration) {
	s.lines.Add(uint64(lines))
	s.took.Add(int64(took))
}

// Describe is part of prometheus.Collector.
func (s *durationSummary) Describe(ch chan<- *prometheus.Desc) { ch <- s.desc }

// Collect is part of prometheus.Collector.
func (s *durationSummary) Collect(ch chan<- prometheus.Metric) {
	ch <- prometheus.MustNewConstSummary(s.desc, s.lines.Load(), time.Duration(s.took.Load()).Seconds(), nil)
}
