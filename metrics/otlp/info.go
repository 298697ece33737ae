package otlp

import (
	"math"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/base/memory"
)

const (
	defaultLookback = 5 * time.Minute

	// extraInfoSamples is how many samples of target_info a request may have beyond one for each
	// data point. It covers one day at the default lookback.
	extraInfoSamples = 576

	// extraInfoBytes limits the labels of these samples, each of which has all attributes of its resource.
	extraInfoBytes = memory.PartBytes
)

// isTargetInfo reports whether a metric is target_info, with or without a namespace.
func isTargetInfo(name string) bool { return strings.HasSuffix(name, infoName) }

// chooseLookback returns the translator's LookbackDelta for metrics.
//
// The translator adds a sample of target_info at every half of that duration between the earliest
// and the latest point of a resource. A single point without a timestamp would cause twelve million
// of them, so the duration grows with the time that the resources span.
func chooseLookback(metrics pmetric.Metrics) time.Duration {
	var spanned float64  // nanoseconds; the sum may exceed an int64
	var weighted float64 // the same, multiplied by the bytes of each resource
	for _, resource := range metrics.ResourceMetrics().All() {
		r := timeRange{earliest: math.MaxUint64}
		for _, scope := range resource.ScopeMetrics().All() {
			for _, m := range scope.Metrics().All() {
				r.addMetric(m)
			}
		}
		if r.latest > r.earliest {
			spanned += float64(r.latest - r.earliest)
		}
		if r.latest > r.earliest && uint64(r.latest-r.earliest) >= uint64(defaultLookback/2) {
			weighted += float64(r.latest-r.earliest) * float64(measureAttributes(resource.Resource().Attributes()))
		}
	}

	lookback := 2 * max(spanned/float64(metrics.DataPointCount()+extraInfoSamples), weighted/extraInfoBytes)
	return max(defaultLookback, time.Duration(min(lookback, 1<<62)))
}

// measureAttributes returns the length of the names and values of m.
func measureAttributes(m pcommon.Map) (bytes int) {
	for name, value := range m.All() {
		bytes += len(name) + len(value.AsString())
	}
	return bytes
}

type timeRange struct{ earliest, latest pcommon.Timestamp }

func (r *timeRange) addTime(t pcommon.Timestamp) {
	r.earliest = min(r.earliest, t)
	r.latest = max(r.latest, t)
}

func (r *timeRange) addMetric(m pmetric.Metric) {
	switch m.Type() {
	case pmetric.MetricTypeGauge:
		r.addPoints(m.Gauge().DataPoints())
	case pmetric.MetricTypeSum:
		r.addPoints(m.Sum().DataPoints())
	case pmetric.MetricTypeHistogram:
		r.addPoints(m.Histogram().DataPoints())
	case pmetric.MetricTypeExponentialHistogram:
		r.addPoints(m.ExponentialHistogram().DataPoints())
	case pmetric.MetricTypeSummary:
		r.addPoints(m.Summary().DataPoints())
	}
}

type pointSlice[P timestampedPoint] interface {
	Len() int
	At(int) P
}

func (r *timeRange) addPoints[P timestampedPoint](points pointSlice[P]) {
	for i := range points.Len() {
		r.addTime(points.At(i).Timestamp())
	}
}
