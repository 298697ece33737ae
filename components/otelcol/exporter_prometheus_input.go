package otelcol

import (
	"context"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/metrics/otlp"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/memorylimit"
	"github.com/divvy-collector/divvy/otel/wire"
)

// consumeMetrics returns once the samples of d are committed.
func (p *prometheusExporter) consumeMetrics(ctx context.Context, d pmetric.Metrics) error {
	otlp.SeparateStreams(d, p.loadSettings())

	estimate := func() int { return memorylimit.EstimateSamples(d, p.loadSettings().ResourceLabels) }
	return memorylimit.Expand(p.env.Memory, estimate, func() error {
		p.warnAboutCollisions(d)
		if !otlp.HasDeltas(d) {
			return p.writeMetrics(ctx, d)
		}

		otel.LabelDeltas(d, findNodeLabel(p.env))
		return p.writeTotals(ctx, func() pmetric.Metrics {
			if err := p.sums.Accumulate(d, time.Now()); err != nil {
				p.reportDropped(err)
			}
			return d
		})
	})
}

// consumeRequest is like consumeMetrics, and decodes only the metrics that are not in the cache.
func (p *prometheusExporter) consumeRequest(ctx context.Context, r wire.Request) error {
	commit, err := p.appendCached(ctx, r)
	switch {
	case err != nil:
		return err
	case commit == nil:
		return otel.Input{Metrics: p.consumeMetrics}.Decode(ctx, r)
	}
	return commit(ctx)
}

// appendCached appends the samples of r. Both results are nil if the cache does not support r.
func (p *prometheusExporter) appendCached(ctx context.Context, r wire.Request) (commit commitFunc, err error) {
	settings := p.loadSettings()
	conversion := p.cache.Begin(r.Body, settings, time.Now())
	if conversion == nil {
		return nil, nil
	}
	defer conversion.Release()

	estimate := func() int {
		return memorylimit.EstimateSamples(conversion.Rest, settings.ResourceLabels) +
			memorylimit.EstimateLabelled(conversion.MeasureKnown())
	}
	err = memorylimit.Expand(p.env.Memory, estimate, func() (err error) {
		if request := conversion.Finish(ctx); request != nil {
			p.warnAboutCollisions(conversion.Rest)
			commit, err = p.receiver.Append(request)
		}
		return err
	})
	return commit, err
}
