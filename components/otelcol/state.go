package otelcol

import (
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/cumulativetodeltaprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/deltatocumulativeprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/intervalprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/metricstarttimeprocessor"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/internal/otel/admission"
)

// This file describes the state that the upstream processors keep for each series.

func isDelta(m pmetric.Metric) bool {
	return admission.FindTemporality(m) == pmetric.AggregationTemporalityDelta
}

func isCumulative(m pmetric.Metric) bool {
	return admission.FindTemporality(m) == pmetric.AggregationTemporalityCumulative
}

func newCumulativeToDelta() component.Factory {
	describe := func(cfg *cumulativetodeltaprocessor.Config) admission.MetricRule {
		return admission.MetricRule{Keeps: isCumulative, Retention: 2 * cfg.MaxStaleness} // it sweeps at that interval
	}
	return admission.LimitSeries(cumulativetodeltaprocessor.NewFactory(), describe)
}

func newDeltaToCumulative() component.Factory {
	describe := func(cfg *deltatocumulativeprocessor.Config) admission.MetricRule {
		return admission.MetricRule{Keeps: isDelta, Retention: cfg.MaxStale + time.Minute} // it sweeps each minute
	}
	return admission.LimitSeries(deltatocumulativeprocessor.NewFactory(), describe)
}

func newInterval() component.Factory {
	describe := func(cfg *intervalprocessor.Config) admission.MetricRule {
		keeps := func(m pmetric.Metric) bool {
			keepsGauge := m.Type() == pmetric.MetricTypeGauge && !cfg.PassThrough.Gauge
			keepsSummary := m.Type() == pmetric.MetricTypeSummary && !cfg.PassThrough.Summary
			return isCumulative(m) || keepsGauge || keepsSummary
		}
		return admission.MetricRule{Keeps: keeps, Retention: max(2*cfg.Interval, 2*time.Minute), Flushes: true}
	}
	return admission.LimitSeries(newIntervalFactory(), describe)
}

func newMetricStartTime() component.Factory {
	describe := func(cfg *metricstarttimeprocessor.Config) admission.MetricRule {
		keeps := func(m pmetric.Metric) bool { return isCumulative(m) || m.Type() == pmetric.MetricTypeSummary }
		return admission.MetricRule{Keeps: keeps, Retention: 2 * cfg.GCInterval}
	}
	return admission.LimitSeries(metricstarttimeprocessor.NewFactory(), describe)
}
