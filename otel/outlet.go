package otel

import (
	"context"
	"sync/atomic"

	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/otel/wire"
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
	Node string     // the NodeAttribute of all sums and histograms; "": none

	to atomic.Pointer[Targets]
}

// Set replaces the targets.
func (o *Outlet) Set(t Targets) { o.to.Store(&t) }

func (o *Outlet) targets() Targets { return *o.to.Load() }

// AsInput returns the functions that a component sends to. They are nil for signals without a target,
// so that the component is not created for these signals.
func (o *Outlet) AsInput() (in Input) {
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
	labelTotals(d, o.Node, func(pmetric.AggregationTemporality) bool { return true })

	out := o.observeOutput(ctx, d)
	err := fanOut(ctx, d, pmetric.NewMetrics, o.targets().Metrics, (*Gate).Metrics)
	return o.countOutput(out, err)
}

// Logs sends logs to all targets.
func (o *Outlet) Logs(ctx context.Context, d plog.Logs) error {
	out := o.observeOutput(ctx, d)
	err := fanOut(ctx, d, plog.NewLogs, o.targets().Logs, (*Gate).Logs)
	return o.countOutput(out, err)
}

// Traces sends traces to all targets.
func (o *Outlet) Traces(ctx context.Context, d ptrace.Traces) error {
	out := o.observeOutput(ctx, d)
	err := fanOut(ctx, d, ptrace.NewTraces, o.targets().Traces, (*Gate).Traces)
	return o.countOutput(out, err)
}

// Forward sends a request to all targets, which share its bytes.
func (o *Outlet) Forward(ctx context.Context, r wire.Request) error {
	out := o.observeOutput(ctx, r)

	to := o.targets()
	var errs []error
	for _, gate := range SelectBySignal(r.Signal, to.Metrics, to.Logs, to.Traces) {
		if err := gate.Forward(ctx, r); err != nil {
			errs = append(errs, err)
		}
	}

	return o.countOutput(out, joinDownstream(errs))
}
