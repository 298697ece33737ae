package otelcol

import (
	"context"
	"time"

	"go.opentelemetry.io/collector/consumer/consumererror"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/otlp"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// receiverLoki returns the component type otelcol.receiver.loki.
func receiverLoki() kinds.Kind {
	return kinds.Of[lokiReceiverArguments, lokiReceiverExports]("otelcol.receiver.loki", newLokiReceiver).
		As(accounting.RoleConverter, kinds.RunsOffline, kinds.ConvertsLines).Shows(live.OpenTelemetry)
}

// lokiReceiverArguments are the arguments of otelcol.receiver.loki.
type lokiReceiverArguments struct {
	Output output `alloy:"output,block"`
}

type lokiReceiverExports struct {
	Receiver loki.Receiver `alloy:"receiver,attr"`
}

// A lokiReceiver forwards lines as log records.
type lokiReceiver struct {
	env    kinds.Env
	outlet otel.Outlet
}

func newLokiReceiver(env kinds.Env, a lokiReceiverArguments) (kinds.Instance[lokiReceiverArguments], error) {
	l := &lokiReceiver{env: env, outlet: otel.Outlet{Live: env.Live, Flow: env.Flow}}
	env.Export(lokiReceiverExports{loki.Receiver{ID: env.ID, Sink: l}})
	return l, l.Update(a)
}

// Update replaces the outputs.
func (l *lokiReceiver) Update(a lokiReceiverArguments) error {
	l.outlet.Set(a.Output.buildTargets())
	return nil
}

// Run only waits for ctx: lines are forwarded during Append.
func (*lokiReceiver) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// FindDemand implements logs.Demander.
func (l *lokiReceiver) FindDemand() telemetry.Demand { return l.outlet.FindDemand(wire.Logs) }

// Append implements logs.Sink. It returns retryable errors, so that the caller keeps the lines.
// Lines that the next component rejects permanently are dropped.
func (l *lokiReceiver) Append(ctx context.Context, list []logs.Entry) error {
	for _, part := range otlp.SplitLines(list) {
		err := l.outlet.Logs(ctx, otlp.Records(part, time.Now().UnixNano()))
		if consumererror.IsPermanent(err) {
			l.env.Log.Warn("lines dropped: the next component rejected them", "lines", len(part), "err", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}
