package otelcol

import (
	"context"
	"time"

	"go.opentelemetry.io/collector/consumer/consumererror"

	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/otlp"
	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// receiverLoki is the kind otelcol.receiver.loki.
func receiverLoki() kinds.Kind {
	return kinds.Of[lokiReceiverArguments, lokiReceiverExports]("otelcol.receiver.loki", newLokiReceiver).Shows(live.OpenTelemetry)
}

// lokiReceiverArguments are the arguments of otelcol.receiver.loki.
type lokiReceiverArguments struct {
	Output output `alloy:"output,block"`
}

// lokiReceiverExports are its exports.
type lokiReceiverExports struct {
	Receiver loki.Receiver `alloy:"receiver,attr"`
}

// A lokiReceiver passes lines on as log records.
type lokiReceiver struct {
	env    kinds.Env
	outlet otel.Outlet
}

func newLokiReceiver(env kinds.Env, a lokiReceiverArguments) (kinds.Instance[lokiReceiverArguments], error) {
	l := &lokiReceiver{env: env, outlet: otel.Outlet{Live: env.Live, Flow: env.Flow}}
	env.Export(lokiReceiverExports{loki.Receiver{Sink: l}})
	return l, l.Update(a)
}

// Update replaces the outputs.
func (l *lokiReceiver) Update(a lokiReceiverArguments) error {
	l.outlet.Set(a.Output.buildTargets())
	return nil
}

// Run has nothing to do: lines are passed on by those who bring them.
func (*lokiReceiver) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Append is a logs.Sink. If the next component cannot take the lines now, whoever has them
// keeps them; what it never will take is dropped.
func (l *lokiReceiver) Append(ctx context.Context, list []logs.Entry) error {
	err := l.outlet.Logs(ctx, otlp.Records(list, time.Now().UnixNano()))
	if consumererror.IsPermanent(err) {
		l.env.Log.Warn("lines dropped: the next component refuses them", "lines", len(list), "err", err)
		return nil
	}
	return err
}
