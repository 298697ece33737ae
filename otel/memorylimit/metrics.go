package memorylimit

import (
	"context"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/processor"
)

// A MetricRule describes the state of a processor.
type MetricRule struct {
	Keeps     func(pmetric.Metric) bool // whether the series of a metric have state
	Retention time.Duration             // of an idle series; 0: forever
	Flushes   bool                      // all series are sent at intervals

	copiesResource bool // the attributes of the resource may become labels of each series
}

// LimitSeries returns a factory whose processors drop the data points of new series while the
// memory budget is used up. describe gets the configuration of the processor.
func LimitSeries[C component.Config](f processor.Factory, describe func(C) MetricRule) processor.Factory {
	create := func(
		ctx context.Context, set processor.Settings, cfg component.Config, next consumer.Metrics,
	) (processor.Metrics, error) {
		inner, err := f.CreateMetrics(ctx, set, cfg, next)
		if err != nil {
			return nil, err
		}

		rule := describe(cfg.(C))
		return &seriesFilter{Metrics: inner, rule: rule, known: keySet{retention: rule.Retention}}, nil
	}

	return processor.NewFactory(f.Type(), f.CreateDefaultConfig, processor.WithMetrics(create, f.MetricsStability()))
}

// LimitExported is like LimitSeries for an exporter that keeps all its series in order to serve them.
func LimitExported(inner exporter.Metrics, retention time.Duration) exporter.Metrics {
	rule := MetricRule{
		Keeps:          func(pmetric.Metric) bool { return true },
		Flushes:        true,
		copiesResource: true,
	}
	return &seriesFilter{Metrics: inner, rule: rule, known: keySet{retention: retention}}
}

// FindTemporality returns the temporality of a metric, which is unspecified for gauges and summaries.
func FindTemporality(m pmetric.Metric) pmetric.AggregationTemporality {
	switch m.Type() {
	case pmetric.MetricTypeSum:
		return m.Sum().AggregationTemporality()
	case pmetric.MetricTypeHistogram:
		return m.Histogram().AggregationTemporality()
	case pmetric.MetricTypeExponentialHistogram:
		return m.ExponentialHistogram().AggregationTemporality()
	}
	return pmetric.AggregationTemporalityUnspecified
}

type seriesFilter struct {
	processor.Metrics
	rule  MetricRule
	known keySet
}

// Capabilities reports that the filter removes data points.
func (f *seriesFilter) Capabilities() consumer.Capabilities {
	return consumer.Capabilities{MutatesData: true}
}

func (f *seriesFilter) Start(ctx context.Context, host component.Host) error {
	f.known.start(host)
	return f.Metrics.Start(ctx, host)
}

func (f *seriesFilter) Shutdown(ctx context.Context) error {
	defer f.known.release()
	return f.Metrics.Shutdown(ctx)
}

func (f *seriesFilter) ConsumeMetrics(ctx context.Context, data pmetric.Metrics) error {
	if f.known.account != nil {
		f.removeRejected(data)
	}
	return f.Metrics.ConsumeMetrics(ctx, data)
}

// seriesBytes is the memory of a series without its attributes and buckets.
const seriesBytes = 768

func (f *seriesFilter) removeRejected(data pmetric.Metrics) {
	f.known.mu.Lock()
	defer f.known.mu.Unlock()

	f.known.expireKeys()

	for _, r := range data.ResourceMetrics().All() {
		resource, resourceBytes := hashAttributes(r.Resource().Attributes())
		if !f.rule.copiesResource {
			resourceBytes = 0
		}

		for _, s := range r.ScopeMetrics().All() {
			scope, _ := hashAttributes(s.Scope().Attributes())
			scope = combineHash(combineHash(resource, scope), [2]string{s.Scope().Name(), s.Scope().Version()})

			s.Metrics().RemoveIf(func(m pmetric.Metric) bool {
				if !f.rule.Keeps(m) {
					return false
				}

				metric := combineHash(combineHash(scope, m.Type()), [2]string{m.Name(), m.Unit()})
				return removePoints(m, func(attributes pcommon.Map, buckets int) bool {
					hash, bytes := hashAttributes(attributes)
					key := combineHash(metric, hash)
					stateBytes := seriesBytes + len(m.Name()) + resourceBytes + bytes + 16*buckets
					return !f.known.touch(key) && !f.known.admitKey(key, stateBytes, f.rule.Flushes)
				})
			})
		}
	}
}

// removePoints removes the data points for which reject returns true, and reports whether none is left.
func removePoints(m pmetric.Metric, reject func(attributes pcommon.Map, buckets int) bool) bool {
	rejectNumber := func(p pmetric.NumberDataPoint) bool { return reject(p.Attributes(), 0) }
	switch m.Type() {
	case pmetric.MetricTypeGauge:
		return removeIf(m.Gauge().DataPoints(), rejectNumber)
	case pmetric.MetricTypeSum:
		return removeIf(m.Sum().DataPoints(), rejectNumber)
	case pmetric.MetricTypeHistogram:
		return removeIf(m.Histogram().DataPoints(), func(p pmetric.HistogramDataPoint) bool {
			return reject(p.Attributes(), p.BucketCounts().Len())
		})
	case pmetric.MetricTypeExponentialHistogram:
		return removeIf(m.ExponentialHistogram().DataPoints(), func(p pmetric.ExponentialHistogramDataPoint) bool {
			return reject(p.Attributes(), p.Positive().BucketCounts().Len()+p.Negative().BucketCounts().Len())
		})
	case pmetric.MetricTypeSummary:
		return removeIf(m.Summary().DataPoints(), func(p pmetric.SummaryDataPoint) bool {
			return reject(p.Attributes(), p.QuantileValues().Len())
		})
	}
	return false
}

type pointList[P any] interface {
	RemoveIf(func(P) bool)
	Len() int
}

func removeIf[P any, L pointList[P]](points L, reject func(P) bool) (isEmpty bool) {
	points.RemoveIf(reject)
	return points.Len() == 0
}
