package otelcol

import (
	"context"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/metrics/otlp"
	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// receiverPrometheus returns the component type otelcol.receiver.prometheus.
func receiverPrometheus() kinds.Kind {
	const name = "otelcol.receiver.prometheus"
	return kinds.Of[prometheusReceiverArguments, prometheusReceiverExports](name, newPrometheusReceiver).
		As(accounting.RoleConverter, kinds.RunsOffline, kinds.ConvertsSamples).Shows(live.OpenTelemetry)
}

// prometheusReceiverArguments are the arguments of otelcol.receiver.prometheus.
type prometheusReceiverArguments struct {
	LikeCollector bool `alloy:"collector_compatibility,attr,optional"`

	Output output        `alloy:"output,block"`
	Debug  *debugMetrics `alloy:"debug_metrics,block,optional"` // no effect: the component has no debug metrics
}

type prometheusReceiverExports struct {
	Receiver args.Receiver `alloy:"receiver,attr"`
}

// A prometheusReceiver forwards samples as OTLP metrics.
type prometheusReceiver struct {
	outlet otel.Outlet
	sink   *otlp.Sink
}

func newPrometheusReceiver(
	env kinds.Env, a prometheusReceiverArguments,
) (kinds.Instance[prometheusReceiverArguments], error) {
	p := &prometheusReceiver{outlet: otel.Outlet{Live: env.Live, Flow: env.Flow}}
	p.sink = otlp.NewSink(p.outlet.Metrics, env.Log)
	env.Export(prometheusReceiverExports{args.Receiver{Sink: p.sink}})
	return p, p.Update(a)
}

// Update replaces the arguments.
func (p *prometheusReceiver) Update(a prometheusReceiverArguments) error {
	p.sink.SetCollectorCompatibility(a.LikeCollector)
	p.outlet.Set(a.Output.buildTargets())
	return nil
}

// Run forwards samples until ctx is done.
func (p *prometheusReceiver) Run(ctx context.Context) error {
	p.sink.Run(ctx)
	return nil
}
