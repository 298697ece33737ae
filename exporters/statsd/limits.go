package statsd

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	"github.com/prometheus/statsd_exporter/pkg/mapper"
	"github.com/prometheus/statsd_exporter/pkg/metrics"
	"github.com/prometheus/statsd_exporter/pkg/registry"

	"github.com/divvy-collector/divvy/base/memory"
)

// maxEvents is the limit of observations in one line. The parser repeats a timer once for each
// observation that its sample rate stands for.
const maxEvents = 100_000

// hasTooManyEvents reports whether the timers of a line exceed maxEvents.
func hasTooManyEvents(line string) bool {
	if !strings.Contains(line, "|ms|") && !strings.Contains(line, "|h|") && !strings.Contains(line, "|d|") {
		return false
	}

	_, values, _ := strings.Cut(line, ":")
	values, _, _ = strings.Cut(values, "|#")
	count := float64(1 + strings.Count(values, ":"))
	for part := range strings.SplitSeq(line, "|@") {
		rate, err := strconv.ParseFloat(part[:strings.IndexAny(part+"|", "|:")], 64)
		if err == nil && rate > 0 && count/rate > maxEvents+1 {
			return true
		}
	}
	return false
}

// seriesBytes is the memory of a series without its labels. A summary has buffers of samples.
var seriesBytes = map[metrics.MetricType]int{
	metrics.CounterMetricType:   2 << 10,
	metrics.GaugeMetricType:     2 << 10,
	metrics.HistogramMetricType: 4 << 10,
	metrics.SummaryMetricType:   80 << 10,
}

// reservedLabels has the label that a type of metric adds to its series.
var reservedLabels = map[metrics.MetricType]string{
	metrics.HistogramMetricType: model.BucketLabel, metrics.SummaryMetricType: model.QuantileLabel,
}

// A guardedRegistry rejects new series that do not fit into the memory budget or would make the
// metrics library panic.
type guardedRegistry struct {
	*registry.Registry
	memory              *memory.Account
	served              memory.Reservation // for gathering and scraping the series
	series, servedBytes int                // the series and bytes that served covers
	rejection           error              // the last error for a series of the current line
}

// servedBytes is the memory that gathering and scraping a series takes, without its text.
const servedBytes = 1536

// RemoveStaleMetrics also releases the memory of the removed series.
func (r *guardedRegistry) RemoveStaleMetrics() {
	r.Registry.RemoveStaleMetrics()

	left := 0
	for _, m := range r.Metrics {
		left += len(m.Metrics)
	}

	if left < r.series {
		freed := r.servedBytes - r.servedBytes/r.series*left
		r.served.Shrink(freed)
		r.series = left
		r.servedBytes -= freed
	}
}

func (r *guardedRegistry) admitSeries(name string, labels prometheus.Labels, kind metrics.MetricType) error {
	hash, _ := r.HashLabels(labels)
	if _, known := r.Get(name, hash, kind); known != nil {
		return nil
	}

	bytes := seriesBytes[kind] + 2*len(name)
	for label, value := range labels {
		if reserved, ok := reservedLabels[kind]; ok && label == reserved {
			return fmt.Errorf("rename the tag %s, which is reserved for timers", label)
		}
		bytes += 200 + 2*len(label) + 2*len(value)
	}

	served := servedBytes + 2*(bytes-seriesBytes[kind])
	if err := r.served.AdmitSeries(bytes, served); err != nil {
		return err
	}

	r.series++
	r.servedBytes += served
	return nil
}

func (r *guardedRegistry) GetCounter(name string, labels prometheus.Labels, help string, m *mapper.MetricMapping, count *prometheus.GaugeVec) (prometheus.Counter, error) {
	if err := r.admitSeries(name, labels, metrics.CounterMetricType); err != nil {
		return nil, r.recordRejection(err)
	}
	series, err := r.Registry.GetCounter(name, labels, help, m, count)
	return series, r.recordRejection(explainConflict(name, err))
}

func (r *guardedRegistry) GetGauge(name string, labels prometheus.Labels, help string, m *mapper.MetricMapping, count *prometheus.GaugeVec) (prometheus.Gauge, error) {
	if err := r.admitSeries(name, labels, metrics.GaugeMetricType); err != nil {
		return nil, r.recordRejection(err)
	}
	series, err := r.Registry.GetGauge(name, labels, help, m, count)
	return series, r.recordRejection(explainConflict(name, err))
}

func (r *guardedRegistry) GetHistogram(name string, labels prometheus.Labels, help string, m *mapper.MetricMapping, count *prometheus.GaugeVec) (prometheus.Observer, error) {
	if err := r.admitSeries(name, labels, metrics.HistogramMetricType); err != nil {
		return nil, r.recordRejection(err)
	}
	series, err := r.Registry.GetHistogram(name, labels, help, m, count)
	return series, r.recordRejection(explainConflict(name, err))
}

func (r *guardedRegistry) GetSummary(name string, labels prometheus.Labels, help string, m *mapper.MetricMapping, count *prometheus.GaugeVec) (prometheus.Observer, error) {
	if err := r.admitSeries(name, labels, metrics.SummaryMetricType); err != nil {
		return nil, r.recordRejection(err)
	}
	series, err := r.Registry.GetSummary(name, labels, help, m, count)
	return series, r.recordRejection(explainConflict(name, err))
}

// recordRejection returns err, and stores it unless it is nil. The exporter only logs such errors.
func (r *guardedRegistry) recordRejection(err error) error {
	r.rejection = cmp.Or(err, r.rejection)
	return err
}

// explainConflict rewords the registry's error for a name that is in use.
func explainConflict(name string, err error) error {
	if err != nil && strings.HasSuffix(err.Error(), "is already registered") {
		return fmt.Errorf("the name %s conflicts with a metric of another type; send one type for each name", name)
	}
	return err
}
