package otel

import (
	"context"

	"go.opentelemetry.io/collector/consumer"

	"github.com/divvy-collector/divvy/otel/connect"
	"github.com/divvy-collector/divvy/otel/wire"
)

// An Input accepts data of the three signals, and takes ownership of it. It rejects a signal whose
// function is nil.
type Input struct {
	Metrics consumer.ConsumeMetricsFunc
	Logs    consumer.ConsumeLogsFunc
	Traces  consumer.ConsumeTracesFunc

	// Encoded accepts the requests of a Store without decoding. Nil: they are decoded for the
	// functions above.
	Encoded func(context.Context, wire.Request) Reply

	// Validated is used instead of the first three for requests that have passed wire.Validate.
	// It must neither change nor keep their bytes. Nil: they are decoded.
	Validated func(context.Context, wire.Request) error
}

// Decode decodes a request and passes it to the function for its signal.
func (in Input) Decode(ctx context.Context, r wire.Request) error {
	return in.toConsumers().Decode(ctx, r)
}

// Forward implements Forwarder.
func (in Input) Forward(ctx context.Context, r wire.Request) error {
	return in.toConsumers().Forward(ctx, r)
}

func (in Input) toConsumers() connect.Consumers {
	return connect.Consumers{Metrics: in.Metrics, Logs: in.Logs, Traces: in.Traces, Validated: in.Validated}
}

// A Forwarder accepts requests that have passed wire.Validate. They stay encoded until they reach a
// component that inspects them. The consumers that a Runner gives to its component are Forwarders,
// and a processor may be one.
type Forwarder = connect.Forwarder
