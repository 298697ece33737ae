package otel

import (
	"context"
	"fmt"

	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/otel/wire"
)

// An Input accepts data of the three signals, and takes ownership of it. It rejects a signal whose
// function is nil.
type Input struct {
	Metrics consumer.ConsumeMetricsFunc
	Logs    consumer.ConsumeLogsFunc
	Traces  consumer.ConsumeTracesFunc

	// Encoded accepts the requests of a queue without decoding. Nil: they are decoded for the
	// functions above.
	Encoded func(context.Context, wire.Request) Reply

	// Validated is used instead of the first three for requests that have passed wire.Validate.
	// It must neither change nor keep their bytes. Nil: they are decoded.
	Validated func(context.Context, wire.Request) error
}

// A Forwarder accepts requests that have passed wire.Validate, and must neither change nor keep their
// bytes. They stay encoded until they reach a component that inspects them. The consumers that
// [Input.SplitBySignal] returns are Forwarders, and a processor may be one.
type Forwarder interface {
	Forward(context.Context, wire.Request) error
}

// A forwardFunc is a function that implements Forwarder.
type forwardFunc func(context.Context, wire.Request) error

// Forward implements Forwarder.
func (f forwardFunc) Forward(ctx context.Context, r wire.Request) error { return f(ctx, r) }

// Forward implements Forwarder.
func (in Input) Forward(ctx context.Context, r wire.Request) error {
	if in.Validated == nil {
		return in.Decode(ctx, r)
	}
	return in.Validated(ctx, r)
}

// Decode decodes a request and passes it to the function for its signal.
func (in Input) Decode(ctx context.Context, r wire.Request) error {
	switch r.Signal {
	case wire.Metrics:
		return decodeAndConsume(ctx, r, (&pmetric.ProtoUnmarshaler{}).UnmarshalMetrics, in.Metrics)
	case wire.Logs:
		return decodeAndConsume(ctx, r, (&plog.ProtoUnmarshaler{}).UnmarshalLogs, in.Logs)
	}
	return decodeAndConsume(ctx, r, (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces, in.Traces)
}

func decodeAndConsume[D any](
	ctx context.Context, r wire.Request, unmarshal func([]byte) (D, error), consume func(context.Context, D) error,
) error {
	if consume == nil {
		return consumererror.NewPermanent(fmt.Errorf("the exporter does not accept %s", r.Signal))
	}

	data, err := unmarshal(r.Body)
	if err != nil {
		return consumererror.NewPermanent(fmt.Errorf("decode %s: %w", r.Signal, err))
	}
	return consume(ctx, data)
}

// SelectBySignal returns the argument that corresponds to s.
func SelectBySignal[T any](s wire.Signal, metrics, logs, traces T) T {
	switch s {
	case wire.Metrics:
		return metrics
	case wire.Logs:
		return logs
	}
	return traces
}

// A consumerAdapter implements the collector's consumer interfaces and Forwarder.
type consumerAdapter struct {
	consumer.ConsumeMetricsFunc
	consumer.ConsumeLogsFunc
	consumer.ConsumeTracesFunc
	forwardFunc
}

// Capabilities returns the default.
func (*consumerAdapter) Capabilities() consumer.Capabilities { return consumer.Capabilities{} }

// SplitBySignal returns a consumer for each signal that in accepts, and nil for the others.
func (in Input) SplitBySignal() (m consumer.Metrics, l consumer.Logs, t consumer.Traces) {
	c := &consumerAdapter{in.Metrics, in.Logs, in.Traces, in.Forward}
	if in.Metrics != nil {
		m = c
	}
	if in.Logs != nil {
		l = c
	}
	if in.Traces != nil {
		t = c
	}
	return m, l, t
}
