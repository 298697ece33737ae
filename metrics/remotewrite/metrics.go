package remotewrite

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
)

// metrics holds the metrics of one endpoint, named as in Prometheus where an equivalent exists.
// Counters are updated per block or request, never per sample.
type metrics struct {
	registry prometheus.Registerer // nil: not registered
	url      string                // value of the url label at registration
	all      []prometheus.Collector

	samplesIn, exemplarsIn, histogramsIn                                 prometheus.Counter
	samplesSent, exemplarsSent, histogramsSent, metadataSent             prometheus.Counter
	samplesFailed, exemplarsFailed, histogramsFailed, metadataFailed     prometheus.Counter
	samplesRetried, exemplarsRetried, histogramsRetried, metadataRetried prometheus.Counter
	droppedSamples, droppedExemplars, droppedHistograms                  *prometheus.CounterVec
	skippedExemplars, skippedHistograms                                  prometheus.Counter
	bytes, metadataBytes                                                 prometheus.Counter
	duration                                                             prometheus.Histogram
	highest, highestSent                                                 *maxTimestamp
	desired                                                              prometheus.Gauge
	committed                                                            prometheus.Counter
	rejected                                                             *prometheus.CounterVec
	checked, damaged, torn                                               prometheus.Counter
}

const storagePrefix = "prometheus_remote_storage_"

// newMetrics returns the metrics of e, not registered yet.
func newMetrics(e *endpoint) *metrics {
	m := &metrics{}
	m.addThroughputMetrics()
	m.addStateMetrics(e)
	m.addDivvyMetrics(e)
	m.all = append(m.all, tenantCollector{e})
	return m
}

// addCounter creates a counter and adds it to the collectors to register.
func (m *metrics) addCounter(name, help string) prometheus.Counter {
	c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	m.all = append(m.all, c)
	return c
}

// addCounterVec is like addCounter, with a reason label.
func (m *metrics) addCounterVec(name, help string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"reason"})
	m.all = append(m.all, c)
	return c
}

func (m *metrics) addGauge(name, help string) prometheus.Gauge {
	g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	m.all = append(m.all, g)
	return g
}

func (m *metrics) addGaugeFunc(name, help string, f func() float64) {
	m.all = append(m.all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, f))
}

func (m *metrics) addCounterFunc(name, help string, f func() float64) {
	m.all = append(m.all, prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, f))
}

// addThroughputMetrics adds the counters of committed, sent, failed, retried and dropped data.
func (m *metrics) addThroughputMetrics() {
	m.samplesIn = m.addCounter(storagePrefix+"samples_in_total", "Samples committed to the queue of the endpoint.")
	m.exemplarsIn = m.addCounter(storagePrefix+"exemplars_in_total", "Exemplars committed to the queue of the endpoint.")
	m.histogramsIn = m.addCounter(storagePrefix+"histograms_in_total", "Native histograms committed to the queue of the endpoint.")

	m.samplesSent = m.addCounter(storagePrefix+"samples_total", "Samples that the receiver accepted.")
	m.exemplarsSent = m.addCounter(storagePrefix+"exemplars_total", "Exemplars that the receiver accepted.")
	m.histogramsSent = m.addCounter(storagePrefix+"histograms_total", "Native histograms that the receiver accepted.")
	m.metadataSent = m.addCounter(storagePrefix+"metadata_total", "Metadata entries that the receiver accepted.")

	m.samplesFailed = m.addCounter(storagePrefix+"samples_failed_total", "Samples that the receiver rejected permanently.")
	m.exemplarsFailed = m.addCounter(storagePrefix+"exemplars_failed_total", "Exemplars that the receiver rejected permanently.")
	m.histogramsFailed = m.addCounter(storagePrefix+"histograms_failed_total", "Native histograms that the receiver rejected permanently.")
	m.metadataFailed = m.addCounter(storagePrefix+"metadata_failed_total", "Metadata entries that the receiver rejected permanently.")

	m.samplesRetried = m.addCounter(storagePrefix+"samples_retried_total", "Samples in requests that failed and are sent again.")
	m.addCounterFunc(storagePrefix+"samples_retries_total",
		"The same as prometheus_remote_storage_samples_retried_total.",
		func() float64 { return readCounter(m.samplesRetried) })
	m.exemplarsRetried = m.addCounter(storagePrefix+"exemplars_retried_total",
		"Exemplars in requests that failed and are sent again.")
	m.histogramsRetried = m.addCounter(storagePrefix+"histograms_retried_total",
		"Native histograms in requests that failed and are sent again.")
	m.metadataRetried = m.addCounter(storagePrefix+"metadata_retried_total",
		"Metadata entries in requests that failed and are sent again.")

	m.droppedSamples = m.addCounterVec(storagePrefix+"samples_dropped_total",
		"Samples that were dropped before they were sent, by reason.")
	m.droppedExemplars = m.addCounterVec(storagePrefix+"exemplars_dropped_total",
		"Exemplars that were dropped before they were sent, by reason.")
	m.droppedHistograms = m.addCounterVec(storagePrefix+"histograms_dropped_total",
		"Native histograms that were dropped before they were sent, by reason.")
	m.skippedExemplars = m.droppedExemplars.WithLabelValues("send_exemplars")
	m.skippedHistograms = m.droppedHistograms.WithLabelValues("send_native_histograms")
	m.droppedSamples.WithLabelValues("too_old")
	m.droppedSamples.WithLabelValues("full")

	m.bytes = m.addCounter(storagePrefix+"bytes_total", "Bytes of samples that the receiver accepted, compressed.")
	m.metadataBytes = m.addCounter(storagePrefix+"metadata_bytes_total", "Bytes of metadata that the receiver accepted, compressed.")
	m.addCounter(storagePrefix+"enqueue_retries_total", "Always 0: samples are queued on disk, so a shard is never full.")
}

// addStateMetrics adds the request duration and the gauges of the endpoint's current state.
func (m *metrics) addStateMetrics(e *endpoint) {
	m.duration = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    storagePrefix + "sent_batch_duration_seconds",
		Help:    "Duration of requests that the receiver accepted.",
		Buckets: append(prometheus.DefBuckets, 25, 60, 120, 300),
	})
	m.all = append(m.all, m.duration)

	m.highest = newMaxTimestamp(m.addGauge(storagePrefix+"queue_highest_timestamp_seconds",
		"Highest timestamp committed to the queue, Unix seconds."))
	m.highestSent = newMaxTimestamp(m.addGauge(storagePrefix+"queue_highest_sent_timestamp_seconds",
		"Highest timestamp that the receiver accepted, Unix seconds."))

	m.addGaugeFunc(storagePrefix+"shards", "Active parallel senders.",
		func() float64 { return float64(e.Main().Senders()) })
	m.desired = m.addGauge(storagePrefix+"shards_desired", "Parallel senders that new samples are written for.")

	m.addGaugeFunc(storagePrefix+"samples_pending", "Samples and native histograms in the queue that the receiver has not accepted.",
		func() float64 { return float64(e.Stats().Items) })
	m.addGaugeFunc(storagePrefix+"exemplars_pending",
		"Exemplars in the queue that the receiver has not accepted; unknown after a restart, then 0.",
		func() float64 { return m.computePending(m.exemplarsIn, m.exemplarsSent, m.exemplarsFailed) })
	m.addGaugeFunc(storagePrefix+"histograms_pending",
		"Native histograms in the queue that the receiver has not accepted; unknown after a restart, then 0.",
		func() float64 { return m.computePending(m.histogramsIn, m.histogramsSent, m.histogramsFailed) })

	m.addGaugeFunc(storagePrefix+"shard_capacity", "Samples that one sender reads ahead.",
		func() float64 { return float64(e.config.Load().Queue.Capacity) })
	m.addGaugeFunc(storagePrefix+"shards_max", "Maximum number of parallel senders.",
		func() float64 { return float64(e.config.Load().Queue.MaxLanes) })
	m.addGaugeFunc(storagePrefix+"shards_min", "Minimum number of parallel senders.",
		func() float64 { return float64(e.config.Load().Queue.MinLanes) })
	m.addGaugeFunc(storagePrefix+"max_samples_per_send", "Maximum number of samples in one request.",
		func() float64 { return float64(e.config.Load().Queue.MaxSamples) })
}

// addDivvyMetrics adds the metrics that have no equivalent in Prometheus.
func (m *metrics) addDivvyMetrics(e *endpoint) {
	m.committed = m.addCounter("divvy_remote_committed_samples_total",
		"Samples and native histograms committed to the queue, where they survive a crash.")
	m.rejected = m.addCounterVec("divvy_remote_refused_samples_total",
		"Samples that were dropped as undeliverable, by reason: http_<status> of the receiver's response, "+
			"doubled if a peer has made the same scrape, or unreadable. It is a lower bound.")

	m.checked = m.addCounter("divvy_remote_checked_pieces_total",
		"Pieces of requests that were decoded again and compared with a second encoding.")
	m.damaged = m.addCounter("divvy_remote_damaged_pieces_total",
		"Pieces of requests that failed verification and were re-encoded before they were sent.")
	m.torn = m.addCounter("divvy_remote_torn_samples_total",
		"Samples that were dropped because the labels of their series had changed in memory.")

	m.addGaugeFunc("divvy_remote_backlog_bytes", "Bytes in the queue that the receiver has not accepted.",
		func() float64 { return float64(e.Stats().Bytes) })
	m.addGaugeFunc("divvy_remote_backlog_seconds", "Age of the oldest undelivered sample, including those of failing series.",
		func() float64 {
			if t := e.Stats().OldestTime; t != 0 {
				return max(0, time.Since(time.UnixMilli(t)).Seconds())
			}
			return 0
		})
	m.addGaugeFunc("divvy_remote_log_disk_bytes", "Bytes of the queue on disk.",
		func() float64 { return float64(e.Stats().DiskBytes) })
	m.addGaugeFunc("divvy_remote_log_degraded", "1 while disk writes fail and samples are in memory only.", func() float64 {
		if e.Stats().Degraded != nil {
			return 1
		}
		return 0
	})

	m.addGaugeFunc("divvy_remote_apart_samples",
		"Samples of series that make the receiver fail. They wait on disk and are retried.",
		func() float64 { return float64(e.Status(time.Now()).Apart) })
	m.addCounterFunc("divvy_remote_log_dropped_samples_total", "Samples dropped because the queue reached its size limit.",
		func() float64 { return float64(e.Stats().DroppedItems) })
	m.addCounterFunc("divvy_remote_log_damaged_records_total", "Records of the queue that were found damaged.",
		func() float64 { return float64(e.Stats().DamagedRecords) })
	m.addCounterFunc("divvy_remote_log_damaged_bytes_total", "Bytes of the queue that were found damaged.",
		func() float64 { return float64(e.Stats().DamagedBytes) })
}

// computePending returns the number of committed items that have been neither sent nor rejected.
func (m *metrics) computePending(in, sent, failed prometheus.Counter) float64 {
	return max(0, readCounter(in)-readCounter(sent)-readCounter(failed))
}

func (m *metrics) countCommitted(c wire.Counts) {
	m.samplesIn.Add(float64(c.Samples))
	m.exemplarsIn.Add(float64(c.Exemplars))
	m.histogramsIn.Add(float64(c.Histograms))
}

// observeRequest records a request built from recs, of which the receiver accepted c.
func (m *metrics) observeRequest(c wire.Counts, r wire.Record, duration time.Duration, recs []queue.Record) {
	m.countSent(c)
	if r.Kind == wire.KindMetadata1 {
		m.metadataBytes.Add(float64(len(r.Body)))
		return
	}

	m.bytes.Add(float64(len(r.Body)))
	m.duration.Observe(duration.Seconds())
	for _, rec := range recs {
		m.highestSent.observe(rec.MaxTime)
	}
}

// countSent counts items that the receiver has stored.
func (m *metrics) countSent(c wire.Counts) {
	m.samplesSent.Add(float64(c.Samples))
	m.exemplarsSent.Add(float64(c.Exemplars))
	m.histogramsSent.Add(float64(c.Histograms))
	m.metadataSent.Add(float64(c.Metadata))
}

func (m *metrics) countRetried(c wire.Counts) {
	m.samplesRetried.Add(float64(c.Samples))
	m.exemplarsRetried.Add(float64(c.Exemplars))
	m.histogramsRetried.Add(float64(c.Histograms))
	m.metadataRetried.Add(float64(c.Metadata))
}

// countFailed counts items that are dropped after a failed delivery.
func (m *metrics) countFailed(c wire.Counts, reason string) {
	m.rejected.WithLabelValues(reason).Add(float64(c.Samples + c.Histograms))
	if reason == deliver.DoubledReason {
		return
	}

	m.samplesFailed.Add(float64(c.Samples))
	m.exemplarsFailed.Add(float64(c.Exemplars))
	m.histogramsFailed.Add(float64(c.Histograms))
	m.metadataFailed.Add(float64(c.Metadata))
}

// countDropped counts items that are dropped without being sent.
func (m *metrics) countDropped(reason string, c wire.Counts) {
	if c == (wire.Counts{}) {
		return
	}
	m.droppedSamples.WithLabelValues(reason).Add(float64(c.Samples))
	m.droppedExemplars.WithLabelValues(reason).Add(float64(c.Exemplars))
	m.droppedHistograms.WithLabelValues(reason).Add(float64(c.Histograms))
}

// register adds the metrics to a registry, which may be nil, with the labels that Prometheus uses.
// A further call updates the labels. Metrics of another Writer with the same labels stay.
func (m *metrics) register(registry prometheus.Registerer, place deliver.Place) {
	isRegistered := m.registry != nil && m.url == place.Redacted()
	if registry == nil || isRegistered {
		return
	}

	m.unregister()
	m.url = place.Redacted()
	m.registry = prometheus.WrapRegistererWith(prometheus.Labels{"remote_name": place.Key(), "url": m.url}, registry)
	for _, c := range m.all {
		_ = m.registry.Register(c)
	}
}

// unregister removes the metrics from the registry. It is idempotent.
func (m *metrics) unregister() {
	for _, c := range m.all {
		if m.registry != nil {
			m.registry.Unregister(c)
		}
	}
}
