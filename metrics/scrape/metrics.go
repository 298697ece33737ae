package scrape

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// metrics are the pool's own metrics, under the names that existing dashboards use.
//
// They are updated at most once per scrape, never per sample, so the cost of label lookups is
// negligible.
type metrics struct {
	// The metrics in the component's reference page.
	moved     prometheus.Counter
	latency   prometheus.Histogram // of Sink.Append, seconds
	forwarded prometheus.Counter   // samples and histograms that the sink accepted

	bytes [owner.UnknownDistance + 1]prometheus.Counter // of bodies on the wire, by distance

	// Slots of this node, according to its View. A slot that is served after a crash or a delay
	// counts as late, and after a crash also as caught up.
	slotsServed    prometheus.Counter
	slotsLate      prometheus.Counter
	slotsMissed    prometheus.Counter
	slotsCaughtUp  prometheus.Counter
	slotsDiscarded prometheus.Counter // also missed
	holdsExpired   prometheus.Counter
	cacheDamaged   prometheus.Counter // corrupt cache entries that were rebuilt

	// About the pool: its configuration and its list of targets.
	pools         prometheus.Counter
	reloads       prometheus.Counter
	reloadsFailed prometheus.Counter
	syncs         *prometheus.CounterVec
	syncFailed    *prometheus.CounterVec // targets that were left out
	syncLength    *prometheus.SummaryVec // seconds
	poolTargets   *prometheus.GaugeVec
	targetLimit   *prometheus.GaugeVec

	// Exceeded limits, counted once per failed scrape. The target limit is counted when the list
	// changes.
	targetLimitHit prometheus.Counter
	labelLimit     prometheus.Counter
	bodyLimit      prometheus.Counter
	sampleLimit    prometheus.Counter
	seriesLimit    prometheus.Counter
	bucketLimit    prometheus.Counter

	// Samples that were rejected without failing their scrape.
	duplicates    prometheus.Counter
	outOfOrder    prometheus.Counter
	outOfBounds   prometheus.Counter
	exemplarOrder prometheus.Counter

	// Intervals and durations of scrapes, in seconds. The label is the configured interval.
	interval      *prometheus.SummaryVec
	intervalHisto *prometheus.HistogramVec
	duration      prometheus.Histogram
}

// deleteJob removes the series of a job name that the pool no longer uses.
func (m *metrics) deleteJob(job string) {
	for _, v := range []interface{ DeleteLabelValues(...string) bool }{
		m.syncs, m.syncFailed, m.syncLength, m.poolTargets, m.targetLimit,
	} {
		v.DeleteLabelValues(job)
	}
}

// summaryObjectives returns the quantiles that Prometheus uses for the same summaries.
func summaryObjectives() map[float64]float64 {
	return map[float64]float64{0.01: 0.001, 0.05: 0.005, 0.5: 0.05, 0.90: 0.01, 0.99: 0.001}
}

// newMetrics returns metrics that are registered with r unless r is nil. The callbacks run at
// collection: owned counts this node's targets, shared returns the slots per second of all shared
// targets, and invalid counts the targets that are left out.
func newMetrics(r prometheus.Registerer, owned, shared, invalid func() float64) (*metrics, error) {
	f := &metricFactory{registry: r}
	f.registerMetric(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "prometheus_scrape_targets_gauge",
		Help: "Number of targets this component is configured to scrape.",
	}, owned))

	f.registerMetric(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "divvy_scrape_slots_shared_per_second",
		Help: "Scheduled scrapes per second of all targets that the nodes share, whichever node makes them; 0 while this node shares none.",
	}, shared))

	f.registerMetric(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "divvy_scrape_targets_left_out",
		Help: "Targets that were found but are not scraped because their labels are wrong.",
	}, invalid))

	m := &metrics{}
	m.registerPoolMetrics(f)
	m.registerSlotMetrics(f)
	m.registerLimitMetrics(f)
	m.registerScrapeMetrics(f)
	return m, f.err
}

func (m *metrics) registerPoolMetrics(f *metricFactory) {
	m.moved = f.newCounter("prometheus_scrape_targets_moved_total",
		"Number of targets that have moved from this cluster node to another one.")
	m.latency = f.newHistogram("prometheus_fanout_latency",
		"Write latency for sending to direct and indirect components.", prometheus.DefBuckets)
	m.forwarded = f.newCounter("prometheus_forwarded_samples_total",
		"Total number of samples sent to downstream components.")

	m.pools = f.newCounter("prometheus_target_scrape_pools_total",
		"Total number of scrape pool creation attempts.")
	m.reloads = f.newCounter("prometheus_target_scrape_pool_reloads_total",
		"Total number of scrape pool reloads.")
	m.reloadsFailed = f.newCounter("prometheus_target_scrape_pool_reloads_failed_total",
		"Total number of failed scrape pool reloads.")

	m.syncs = f.newCounterVec("prometheus_target_scrape_pool_sync_total",
		"Total number of syncs that were executed on a scrape pool.", "scrape_job")
	m.syncFailed = f.newCounterVec("prometheus_target_sync_failed_total",
		"Total number of target sync failures.", "scrape_job")
	m.syncLength = f.newSummaryVec("prometheus_target_sync_length_seconds",
		"Actual interval to sync the scrape pool.", "scrape_job")
	m.poolTargets = f.newGaugeVec("prometheus_target_scrape_pool_targets",
		"Current number of targets in this scrape pool.", "scrape_job")
	m.targetLimit = f.newGaugeVec("prometheus_target_scrape_pool_target_limit",
		"Maximum number of targets allowed in this scrape pool.", "scrape_job")
}

func (m *metrics) registerSlotMetrics(f *metricFactory) {
	m.slotsServed = f.newCounter("divvy_scrape_slots_served_total",
		"Scheduled scrapes that this node made and delivered, successful or not.")
	m.slotsLate = f.newCounter("divvy_scrape_slots_late_total",
		"Scheduled scrapes that began more than one tick late.")
	m.slotsMissed = f.newCounter("divvy_scrape_slots_missed_total",
		"Scheduled scrapes that this node should have made and did not, with those of a dead node that were too old to catch up.")
	m.slotsCaughtUp = f.newCounter("divvy_scrape_slots_caught_up_total",
		"Scheduled scrapes that this node made in place of a node that had died.")
	m.holdsExpired = f.newCounter("divvy_scrape_holds_expired_total",
		"Targets taken over from a node that did not confirm in time that it had delivered all samples.")
	m.cacheDamaged = f.newCounter("divvy_scrape_memory_damaged_total",
		"Cached lines of pages that were wrong and have been rebuilt, after a hash collision or a fault.")
	m.slotsDiscarded = f.newCounter("divvy_scrape_slots_discarded_total",
		"Scrapes that were discarded because this process was suspended while they ran.")
}

func (m *metrics) registerLimitMetrics(f *metricFactory) {
	m.targetLimitHit = f.newCounter("prometheus_target_scrape_pool_exceeded_target_limit_total",
		"Total number of times scrape pools hit the target limit, during sync or config reload.")
	m.labelLimit = f.newCounter("prometheus_target_scrape_pool_exceeded_label_limits_total",
		"Total number of times scrape pools hit the label limits, during sync or config reload.")
	m.bodyLimit = f.newCounter("prometheus_target_scrapes_exceeded_body_size_limit_total",
		"Total number of scrapes that hit the body size limit.")
	m.seriesLimit = f.newCounter("divvy_scrape_series_limit_dropped_samples_total",
		"Samples of new series that were dropped because their target has reached series_limit.")
	m.sampleLimit = f.newCounter("prometheus_target_scrapes_exceeded_sample_limit_total",
		"Total number of scrapes that hit the sample limit and were rejected.")
	m.bucketLimit = f.newCounter("prometheus_target_scrapes_exceeded_native_histogram_bucket_limit_total",
		"Total number of scrapes that hit the native histogram bucket limit and were rejected.")

	m.duplicates = f.newCounter("prometheus_target_scrapes_sample_duplicate_timestamp_total",
		"Total number of samples rejected because the exposition gives their series twice.")
	m.outOfOrder = f.newCounter("prometheus_target_scrapes_sample_out_of_order_total",
		"Total number of samples rejected because their timestamp is not later than the one before.")
	m.outOfBounds = f.newCounter("prometheus_target_scrapes_sample_out_of_bounds_total",
		"Total number of samples rejected because their timestamp is too far in the future.")
	m.exemplarOrder = f.newCounter("prometheus_target_scrapes_exemplar_out_of_order_total",
		"Total number of exemplars rejected due to not being out of the expected order.")
}

func (m *metrics) registerScrapeMetrics(f *metricFactory) {
	m.interval = f.newSummaryVec("prometheus_target_interval_length_seconds",
		"Actual intervals between scrapes.", "interval")
	m.intervalHisto = f.newHistogramVec("prometheus_target_interval_length_histogram_seconds",
		"Actual intervals between scrapes.", "interval")
	m.duration = f.newHistogram("prometheus_target_scrape_duration_seconds",
		"Total duration of the scrape from start to commit completion in seconds.", prometheus.DefBuckets)

	bytes := f.newCounterVec("divvy_scrape_bytes_total",
		"Bytes of scraped bodies before decompression, by where the target runs: host, zone, across or unknown.", "way")
	for d := range m.bytes {
		m.bytes[d] = bytes.WithLabelValues(owner.Distance(d).String())
	}
}

// A metricFactory creates and registers metrics for newMetrics. err is the first failure, after
// which registration stops.
type metricFactory struct {
	registry prometheus.Registerer
	err      error
}

// registerMetric registers m and returns it.
func (f *metricFactory) registerMetric[M prometheus.Collector](m M) M {
	if f.registry != nil && f.err == nil {
		f.err = f.registry.Register(m)
	}
	return m
}

func (f *metricFactory) newCounter(name, help string) prometheus.Counter {
	return f.registerMetric(prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help}))
}

func (f *metricFactory) newHistogram(name, help string, buckets []float64) prometheus.Histogram {
	opts := prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}
	return f.registerMetric(prometheus.NewHistogram(opts))
}

func (f *metricFactory) newCounterVec(name, help string, label ...string) *prometheus.CounterVec {
	return f.registerMetric(prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, label))
}

func (f *metricFactory) newGaugeVec(name, help string, label ...string) *prometheus.GaugeVec {
	return f.registerMetric(prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, label))
}

func (f *metricFactory) newSummaryVec(name, help string, label ...string) *prometheus.SummaryVec {
	opts := prometheus.SummaryOpts{Name: name, Help: help, Objectives: summaryObjectives()}
	return f.registerMetric(prometheus.NewSummaryVec(opts, label))
}

func (f *metricFactory) newHistogramVec(name, help string, label ...string) *prometheus.HistogramVec {
	opts := prometheus.HistogramOpts{Name: name, Help: help, Buckets: []float64{.01, .1, 1, 10}}
	return f.registerMetric(prometheus.NewHistogramVec(opts, label))
}
