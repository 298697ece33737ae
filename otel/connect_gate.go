package otel

import (
	"cmp"
	"context"
	"fmt"

	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/otel/connect"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A Gate routes calls to an Input that may be replaced at any time. It is safe for concurrent use.
type Gate struct {
	name       string                // of the component behind it
	exporterID string                // of that component in its metrics, if it is behind a Store
	supervisor *supervise.Supervisor // of that component; nil: the caller's
	counter    connect.InputCounter
	input      *connect.Switch[Input]

	findAccumulators *func() []Accumulator // may be nil; a pointer keeps Gate comparable
}

// NewGate returns a Gate that is not open yet.
func NewGate(name string) *Gate { return &Gate{name: name, input: connect.NewSwitch[Input](name)} }

// ReportTo sets the supervisor for panics behind g.
// It must be called before g is used, and returns g.
func (g *Gate) ReportTo(s *supervise.Supervisor) *Gate {
	g.supervisor = s
	return g
}

// A Role classifies the items that a component has accepted without forwarding them.
type Role = connect.Role

// The roles.
const (
	Filters  = connect.Filters  // they were dropped
	Converts = connect.Converts // they became part of other items
	Holds    = connect.Holds    // they are forwarded or dropped later
	Queues   = connect.Queues   // they are counted behind the Gate
)

// CountIn makes g count its items, and show dropped and failed items in feed.
// It must be called before g is used, and returns g.
func (g *Gate) CountIn(ledger *accounting.Ledger, feed *live.Feed, role Role) *Gate {
	g.counter = connect.InputCounter{Ledger: ledger, Feed: feed, Role: role}
	return g
}

// Open routes new calls to in, and waits for the calls to the previous Input.
func (g *Gate) Open(in Input) { g.input.Open(in) }

// Close rejects new calls, and waits for the calls in progress.
func (g *Gate) Close() { g.input.Close() }

// Metrics passes metrics to the current Input.
func (g *Gate) Metrics(ctx context.Context, data pmetric.Metrics) error {
	return countCall(ctx, g, data, func(in *Input) consumer.ConsumeMetricsFunc { return in.Metrics })
}

// Logs passes logs to the current Input.
func (g *Gate) Logs(ctx context.Context, data plog.Logs) error {
	return countCall(ctx, g, data, func(in *Input) consumer.ConsumeLogsFunc { return in.Logs })
}

// Traces passes traces to the current Input.
func (g *Gate) Traces(ctx context.Context, data ptrace.Traces) error {
	return countCall(ctx, g, data, func(in *Input) consumer.ConsumeTracesFunc { return in.Traces })
}

// Post passes an encoded request to the current Input.
func (g *Gate) Post(ctx context.Context, request wire.Request) Reply {
	in, err := g.input.Acquire(ctx)
	if err != nil {
		return convertError(err)
	}
	defer in.Release()

	if in.Value.Encoded != nil {
		return in.Value.Encoded(ctx, request)
	}
	return convertError(in.Value.Decode(ctx, request))
}

// Forward implements Forwarder.
func (g *Gate) Forward(ctx context.Context, r wire.Request) error {
	return countCall(ctx, g, r, func(in *Input) connect.ForwardFunc {
		if !connect.SelectBySignal(r.Signal, in.Metrics != nil, in.Logs != nil, in.Traces != nil) {
			return nil
		}
		return in.Forward
	})
}

// countCall is like callInput, and counts the items.
func countCall[D any, F ~func(context.Context, D) error](
	ctx context.Context, g *Gate, data D, choose func(*Input) F,
) error {
	consume := func(ctx context.Context) error { return callInput(ctx, g, data, choose) }
	return connect.CountCall(ctx, &g.counter, data, consume)
}

// callInput passes data to the function that choose selects from the current Input. A panic becomes
// a permanent error.
func callInput[D any, F ~func(context.Context, D) error](
	ctx context.Context, g *Gate, data D, choose func(*Input) F,
) (err error) {
	in, err := g.input.Acquire(ctx)
	if err != nil {
		return err
	}
	defer in.Release()

	consume := choose(&in.Value)
	if consume == nil {
		return consumererror.NewPermanent(fmt.Errorf("%s does not accept this signal, or has no output for it", g.name))
	}

	defer func() {
		// The caller may be a goroutine of a library, such as that of a gRPC request.
		if value := recover(); value != nil {
			p := supervise.NewPanic(value)
			cmp.Or(g.supervisor, supervise.FromContext(ctx)).Report(p)
			err = consumererror.NewPermanent(fmt.Errorf("%s: the data has caused a panic: %s", g.name, p.Value))
		}
	}()
	return consume(ctx, data)
}
