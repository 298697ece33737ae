package otelcol

import (
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/cumulativetodeltaprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/deltatocumulativeprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/intervalprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/metricstarttimeprocessor"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/otel/memorylimit"
)

// This file describes the state that the upstream processors keep for each series.

func isDelta(m pmetric.Metric) bool {
	return memorylimit.FindTemporality(m) == pmetric.AggregationTemporalityDelta
}

func isCumulative(m pmetric.Metric) bool {
	return memorylimit.FindTemporality(m) == pmetric.AggregationTemporalityCumulative
}

func newCumulativeToDelta() component.Factory {
	describe := func(cfg *cumulativetodeltaprocessor.Config) memorylimit.MetricRule {
		return memorylimit.MetricRule{Keeps: isCumulative, Retention: 2 * cfg.MaxStaleness} // it sweeps at that interval
	}
	return memorylimit.LimitSeries(cumulativetodeltaprocessor.NewFactory(), describe)
}

func newDeltaToCumulative() component.Factory {
	describe := func(cfg *deltatocumulativeprocessor.Config) memorylimit.MetricRule {
		return memorylimit.MetricRule{Keeps: isDelta, Retention: cfg.MaxStale + time.Minute} // it sweeps each minute
	}
	return memorylimit.LimitSeries(deltatocumulativeprocessor.NewFactory(), describe)
}

func newInterval() component.Factory {
	describe := func(cfg *intervalprocessor.Config) memorylimit.MetricRule {
		keeps := func(m pmetric.Metric) bool {
			keepsGauge := m.Type() == pmetric.MetricTypeGauge && !cfg.PassThrough.Gauge
			keepsSummary := m.Type() == pmetric.MetricTypeSummary && !cfg.PassThrough.Summary
			return isCumulative(m) || keepsGauge || keepsSummary
		}
		return memorylimit.MetricRule{Keeps: keeps, Retention: max(2*cfg.Interval, 2*time.Minute), Flushes: true}
	}
	return memorylimit.LimitSeries(newIntervalFactory(), describe)
}

func newMetricStartTime() component.Factory {
	describe := func(cfg *metricstarttimeprocessor.Config) memorylimit.MetricRule {
		keeps := func(m pmetric.Metric) bool { return isCumulative(m) || m.Type() == pmetric.MetricTypeSummary }
		return memorylimit.MetricRule{Keeps: keeps, Retention: 2 * cfg.GCInterval}
	}
	return memorylimit.LimitSeries(metricstarttimeprocessor.NewFactory(), describe)
}
