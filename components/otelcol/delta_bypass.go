package otelcol

import (
	"context"
	"reflect"
	"slices"
	"sync/atomic"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/processor"

	"github.com/divvy-collector/divvy/metrics/otlp"
	"github.com/divvy-collector/divvy/otel"
)

// A deltaBypass passes metrics around otelcol.processor.deltatocumulative while the processor has
// its default configuration and all its targets accumulate deltas. The processor keeps a total
// for each resource, and the totals of several resources may alternate in one Prometheus series.
type deltaBypass struct {
	outlet     *otel.Outlet
	newFactory func() component.Factory
	node       string                             // see otel.LabelDeltas
	delegates  atomic.Pointer[[]otel.Accumulator] // of the last request
}

// wrapFactory returns a factory of processors that use b.
func (b *deltaBypass) wrapFactory() component.Factory {
	f := b.newFactory().(processor.Factory)
	create := func(
		ctx context.Context, set processor.Settings, cfg component.Config, next consumer.Metrics,
	) (processor.Metrics, error) {
		inner, err := f.CreateMetrics(ctx, set, cfg, next)
		if err != nil {
			return nil, err
		}

		isDefault := reflect.DeepEqual(cfg, f.CreateDefaultConfig())
		return &bypassedProcessor{Metrics: inner, bypass: b, next: next, isDefault: isDefault}, nil
	}

	return processor.NewFactory(f.Type(), f.CreateDefaultConfig, processor.WithMetrics(create, f.MetricsStability()))
}

// setDelegates replaces the Accumulators that receive the deltas.
func (b *deltaBypass) setDelegates(delegates []otel.Accumulator) {
	if previous := b.delegates.Swap(&delegates); previous != nil {
		for _, a := range *previous {
			if !slices.Contains(delegates, a) {
				a.SetDelegate(false)
			}
		}
	}

	for _, a := range delegates {
		a.SetDelegate(true)
	}
}

type bypassedProcessor struct {
	processor.Metrics
	bypass    *deltaBypass
	next      consumer.Metrics
	isDefault bool
}

// ConsumeMetrics decides for each request, because a reload may replace the targets.
func (p *bypassedProcessor) ConsumeMetrics(ctx context.Context, d pmetric.Metrics) error {
	if !otlp.HasDeltas(d) {
		return p.Metrics.ConsumeMetrics(ctx, d)
	}

	otel.LabelDeltas(d, p.bypass.node)

	var delegates []otel.Accumulator
	if p.isDefault {
		delegates = p.bypass.outlet.FindAccumulators()
	}
	p.bypass.setDelegates(delegates)

	if len(delegates) > 0 {
		return p.next.ConsumeMetrics(ctx, d)
	}
	return p.Metrics.ConsumeMetrics(ctx, d)
}
