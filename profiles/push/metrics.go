package push

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/deliver/writer"
)

// metrics holds the metrics of a Writer, under the names that existing dashboards use where
// possible. Values are read from the endpoints at scrape time. Endpoints with the same URL are
// summed, except in the divvy_ metrics.
type metrics struct {
	writer  *Writer
	latency *prometheus.HistogramVec
	urls    []string // of the configured endpoints; only Update uses it
}

func newMetrics(w *Writer) *metrics {
	opts := prometheus.HistogramOpts{
		Name: "pyroscope_write_latency",
		Help: "Write latency in seconds: push_total until profiles are queued, " +
			"push_endpoint until one is delivered, push_downstream for one request.",
		Buckets: prometheus.DefBuckets,
	}
	return &metrics{writer: w, latency: prometheus.NewHistogramVec(opts, []string{"endpoint", "type"})}
}

// latencyObservers observes the requests of one endpoint, by kind of record.
type latencyObservers struct{ delivery, request map[uint8]prometheus.Observer }

// newObservers returns the observers of the endpoint at url.
func (m *metrics) newObservers(url string) latencyObservers {
	return latencyObservers{
		delivery: map[uint8]prometheus.Observer{
			kindPush:   m.latency.WithLabelValues(url, "push_endpoint"),
			kindIngest: m.latency.WithLabelValues(url, "ingest_endpoint"),
		},
		request: map[uint8]prometheus.Observer{
			kindPush:   m.latency.WithLabelValues(url, "push_downstream"),
			kindIngest: m.latency.WithLabelValues(url, "ingest_downstream"),
		},
	}
}

// removeOtherEndpoints deletes the histograms of the URLs that are no longer configured.
func (m *metrics) removeOtherEndpoints(configs []Endpoint) {
	var urls []string
	for _, c := range configs {
		urls = append(urls, c.toPlace().Redacted())
	}

	for _, url := range m.urls {
		if !slices.Contains(urls, url) {
			m.latency.DeletePartialMatch(prometheus.Labels{"endpoint": url})
		}
	}
	m.urls = urls
}

// observeAppend records the duration of an Append.
func (m *metrics) observeAppend(kind uint8, d time.Duration) {
	name := "push_total"
	if kind == kindIngest {
		name = "ingest_total"
	}
	m.latency.WithLabelValues("-", name).Observe(d.Seconds())
}

func (l latencyObservers) observeDelivery(kind uint8, d time.Duration) {
	l.delivery[kind].Observe(d.Seconds())
}

func (l latencyObservers) observeRequest(kind uint8, d time.Duration) {
	l.request[kind].Observe(d.Seconds())
}

// The metrics that Collect reports per URL and per endpoint.
var (
	sentProfiles = newDesc("pyroscope_write_sent_profiles_total", "Profiles that the server accepted.", "endpoint")
	sentBytes    = newDesc("pyroscope_write_sent_bytes_total", "Bytes of profiles that the server accepted, as they were sent.", "endpoint")
	lostProfiles = newDesc("pyroscope_write_dropped_profiles_total", "Profiles that were dropped.", "endpoint")
	lostBytes    = newDesc("pyroscope_write_dropped_bytes_total", "Bytes of profiles that were dropped, excluding drops from a full queue.", "endpoint")
	retries      = newDesc("pyroscope_write_retries_total", "Requests that failed and were retried.", "endpoint")

	backlog = writer.NewBacklogMetrics("divvy_pyroscope_write_", "profiles")
)

func newDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{sentProfiles, sentBytes, lostProfiles, lostBytes, retries} {
		ch <- d
	}
	backlog.Describe(ch)
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	type sums struct {
		sent, lost writer.Amount
		retried    int64
	}

	byURL := map[string]sums{}
	for _, e := range m.writer.set.Handlers() {
		s := e.Status(time.Now())
		backlog.Collect(ch, e.Endpoint, s)

		t := byURL[s.URL]
		t.sent = t.sent.Plus(writer.Amount{Items: s.Sent, Bytes: s.SentBytes})
		t.retried += s.Retried
		dropped := e.counter.ByTenant()[""].Dropped
		for reason, n := range s.Dropped {
			t.lost = t.lost.Plus(writer.Amount{Items: n, Bytes: dropped[reason].Bytes})
		}
		byURL[s.URL] = t
	}

	for url, t := range byURL {
		counter := func(d *prometheus.Desc, n int64) {
			ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), url)
		}
		counter(sentProfiles, t.sent.Items)
		counter(sentBytes, t.sent.Bytes)
		counter(lostProfiles, t.lost.Items)
		counter(lostBytes, t.lost.Bytes)
		counter(retries, t.retried)
	}
}
