package otel

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/internal/otelserver"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Targets are the destinations of each signal of a component.
type Targets struct{ Metrics, Logs, Traces []*Gate }

// An Outlet sends the output of a component to its targets, which may be replaced at any time. It
// is safe for concurrent use.
type Outlet struct {
	Live *live.Feed // shows the data for live debugging; may be nil
	Flow *live.Flow // counts the items; may be nil
	Role Role       // of the component

	to atomic.Pointer[Targets]
}

// Set replaces the targets.
func (o *Outlet) Set(t Targets) { o.to.Store(&t) }

func (o *Outlet) targets() Targets { return *o.to.Load() }

// asInput returns the functions that a component sends to. They are nil for signals without a
// target, so that the component is not created for these signals.
func (o *Outlet) asInput() (in Input) {
	t := o.targets()
	in.Validated = o.Forward
	if len(t.Metrics) > 0 {
		in.Metrics = o.Metrics
	}
	if len(t.Logs) > 0 {
		in.Logs = o.Logs
	}
	if len(t.Traces) > 0 {
		in.Traces = o.Traces
	}
	return in
}

// Metrics sends metrics to all targets.
func (o *Outlet) Metrics(ctx context.Context, d pmetric.Metrics) error {
	return o.countResult(o.observeOutput(ctx, d), fanOut(ctx, d, pmetric.NewMetrics, o.targets().Metrics, (*Gate).Metrics))
}

// Logs sends logs to all targets.
func (o *Outlet) Logs(ctx context.Context, d plog.Logs) error {
	return o.countResult(o.observeOutput(ctx, d), fanOut(ctx, d, plog.NewLogs, o.targets().Logs, (*Gate).Logs))
}

// Traces sends traces to all targets.
func (o *Outlet) Traces(ctx context.Context, d ptrace.Traces) error {
	return o.countResult(o.observeOutput(ctx, d), fanOut(ctx, d, ptrace.NewTraces, o.targets().Traces, (*Gate).Traces))
}

// fanOut sends data to all targets. Targets may modify data, so the last one gets the original and
// the others get copies.
func fanOut[D interface{ CopyTo(D) }](ctx context.Context, data D, empty func() D, to []*Gate, send func(*Gate, context.Context, D) error) error {
	if len(to) > 1 {
		reserved, err := memory.ReserveCopy(ctx) // one copy exists at a time
		if err != nil {
			return downstreamError{otelserver.ConvertError(err).Err()}
		}
		defer reserved.Release()
	}
	var errs []error
	for i, gate := range to {
		part := data
		if i < len(to)-1 {
			part = empty()
			data.CopyTo(part)
		}
		if err := send(gate, ctx, part); err != nil {
			errs = append(errs, err)
		}
	}
	return joinDownstream(errs)
}

// joinDownstream returns the errors of several targets as one, or nil.
func joinDownstream(errs []error) error {
	if len(errs) == 0 {
		return nil
	}
	all := errors.Join(errs...)
	if len(errs) < 2 || !slices.ContainsFunc(errs, func(err error) bool { return !consumererror.IsPermanent(err) }) {
		return downstreamError{all}
	}
	return downstreamError{errors.New(all.Error())} // otherwise one permanent error would make the result permanent
}

// A downstreamError is the error of a target, as returned to the sending component.
type downstreamError struct{ error }

// Unwrap returns the error of the target.
func (d downstreamError) Unwrap() error { return d.error }

// makeErrorsPermanent returns a processor whose own errors are permanent: a statement that fails on
// some data fails on it again, so the sender would retry for ever.
func makeErrorsPermanent[D any](process func(context.Context, D) error) func(context.Context, D) error {
	if process == nil {
		return nil
	}
	return func(ctx context.Context, data D) error {
		err := process(ctx, data)
		if _, isDownstream := errors.AsType[downstreamError](err); err == nil || isDownstream || otelserver.IsMemoryError(err) {
			return err
		}
		return consumererror.NewPermanent(err)
	}
}
