package otelcol

import (
	"context"
	"errors"

	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/intervalprocessor"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/processor"
)

// newIntervalFactory returns the upstream factory, whose processors forward deltas at once. Upstream
// adds them up in memory, so a crash would lose acknowledged increments.
func newIntervalFactory() processor.Factory {
	f := intervalprocessor.NewFactory()
	create := func(
		ctx context.Context, set processor.Settings, cfg component.Config, next consumer.Metrics,
	) (processor.Metrics, error) {
		inner, err := f.CreateMetrics(ctx, set, cfg, next)
		return intervalProcessor{inner, next}, err
	}
	return processor.NewFactory(f.Type(), f.CreateDefaultConfig, processor.WithMetrics(create, f.MetricsStability()))
}

type intervalProcessor struct {
	processor.Metrics
	next consumer.Metrics
}

// ConsumeMetrics implements consumer.Metrics.
func (p intervalProcessor) ConsumeMetrics(ctx context.Context, d pmetric.Metrics) (err error) {
	if deltas := removeDeltas(d); deltas.ResourceMetrics().Len() > 0 {
		err = p.next.ConsumeMetrics(ctx, deltas)
	}
	return errors.Join(err, p.Metrics.ConsumeMetrics(ctx, d))
}

// removeDeltas removes and returns the sums and histograms that are not cumulative.
func removeDeltas(d pmetric.Metrics) pmetric.Metrics {
	deltas := pmetric.NewMetrics()
	for _, r := range d.ResourceMetrics().All() {
		scopes := pmetric.NewScopeMetricsSlice()
		for _, s := range r.ScopeMetrics().All() {
			moveDeltas(s, scopes)
		}

		if scopes.Len() > 0 {
			to := deltas.ResourceMetrics().AppendEmpty()
			r.Resource().CopyTo(to.Resource())
			to.SetSchemaUrl(r.SchemaUrl())
			scopes.MoveAndAppendTo(to.ScopeMetrics())
		}
	}
	return deltas
}

// moveDeltas moves the deltas of s, if there are any, to a new element of scopes.
func moveDeltas(s pmetric.ScopeMetrics, scopes pmetric.ScopeMetricsSlice) {
	metrics := pmetric.NewMetricSlice()
	s.Metrics().RemoveIf(func(m pmetric.Metric) bool {
		hasNoTemporality := m.Type() == pmetric.MetricTypeGauge || m.Type() == pmetric.MetricTypeSummary
		if hasNoTemporality || isCumulative(m) || m.Type() == pmetric.MetricTypeEmpty {
			return false
		}
		m.MoveTo(metrics.AppendEmpty())
		return true
	})

	if metrics.Len() > 0 {
		to := scopes.AppendEmpty()
		s.Scope().CopyTo(to.Scope())
		to.SetSchemaUrl(s.SchemaUrl())
		metrics.MoveAndAppendTo(to.Metrics())
	}
}
