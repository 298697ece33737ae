package otel

import (
	"context"

	"go.opentelemetry.io/collector/consumer"

	"github.com/divvy-collector/divvy/otel/wire"
)

// A Forwarder accepts requests that have passed wire.Validate. They stay encoded until they reach a
// component that inspects them. The consumers that a Runner gives to its component are Forwarders,
// and a processor may be one.
type Forwarder interface {
	Forward(context.Context, wire.Request) error
}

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

// Forward implements Forwarder.
func (d *Gate) Forward(ctx context.Context, r wire.Request) error {
	return countCall(ctx, d, r, func(in *Input) forwardFunc {
		if !selectBySignal(r.Signal, in.Metrics != nil, in.Logs != nil, in.Traces != nil) {
			return nil
		}
		return in.Forward
	})
}

// Forward sends a request to all targets, which share its bytes.
func (o *Outlet) Forward(ctx context.Context, r wire.Request) error {
	out, to := o.observeOutput(ctx, r), o.targets()
	var errs []error
	for _, gate := range selectBySignal(r.Signal, to.Metrics, to.Logs, to.Traces) {
		if err := gate.Forward(ctx, r); err != nil {
			errs = append(errs, err)
		}
	}
	return o.countResult(out, joinDownstream(errs))
}

func selectBySignal[T any](s wire.Signal, metrics, logs, traces T) T {
	switch s {
	case wire.Metrics:
		return metrics
	case wire.Logs:
		return logs
	}
	return traces
}

// An inputConsumer is an Input as the consumer of a component.
type inputConsumer struct {
	consumer.ConsumeMetricsFunc
	consumer.ConsumeLogsFunc
	consumer.ConsumeTracesFunc
	forwardFunc
}

// Capabilities returns the default.
func (*inputConsumer) Capabilities() consumer.Capabilities { return consumer.Capabilities{} }

// splitBySignal returns a consumer for each signal that in accepts, and nil for the others.
func (in Input) splitBySignal() (m consumer.Metrics, l consumer.Logs, t consumer.Traces) {
	c := &inputConsumer{in.Metrics, in.Logs, in.Traces, in.Forward}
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
