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
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A Gate routes calls to an Input that may be replaced at any time. It is safe for concurrent use.
type Gate struct {
	name       string                // of the component behind it
	exporterID string                // of that component in its metrics, if it is behind a queue
	supervisor *supervise.Supervisor // of that component; nil: the caller's
	counter    inputCounter
	input      *inputSwitch

	// These may be nil. Pointers keep Gate comparable.
	findAccumulators *func() []Accumulator
	findNeeds        *func(wire.Signal) Needs
	findDemand       *func(wire.Signal) telemetry.Demand
}

// NewGate returns a Gate that is not open yet.
func NewGate(name string) *Gate { return &Gate{name: name, input: newInputSwitch(name)} }

// Name returns the name of the component behind g.
func (g *Gate) Name() string { return g.name }

// ExporterID returns the label by which metrics identify the exporter behind g. The default is its name.
func (g *Gate) ExporterID() string { return cmp.Or(g.exporterID, g.name) }

// SetExporterID sets the result of ExporterID. It must be called before g is used.
func (g *Gate) SetExporterID(id string) { g.exporterID = id }

// ReportTo sets the supervisor for panics behind g.
// It must be called before g is used, and returns g.
func (g *Gate) ReportTo(s *supervise.Supervisor) *Gate {
	g.supervisor = s
	return g
}

// CountIn makes g count its items, and show dropped and failed items in feed.
// It must be called before g is used, and returns g.
func (g *Gate) CountIn(ledger *accounting.Ledger, feed *live.Feed, role Role) *Gate {
	g.counter = inputCounter{ledger: ledger, feed: feed, role: role}
	return g
}

// Open routes new calls to in, and waits for the calls to the previous Input.
func (g *Gate) Open(in Input) { g.input.open(in) }

// Close rejects new calls, and waits for the calls in progress.
func (g *Gate) Close() { g.input.close() }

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
	in, err := g.input.acquire(ctx)
	if err != nil {
		return convertToReply(err)
	}
	defer in.release()

	if in.Encoded != nil {
		return in.Encoded(ctx, request)
	}
	return convertToReply(in.Decode(ctx, request))
}

// Forward implements Forwarder.
func (g *Gate) Forward(ctx context.Context, r wire.Request) error {
	return countCall(ctx, g, r, func(in *Input) forwardFunc {
		if !SelectBySignal(r.Signal, in.Metrics != nil, in.Logs != nil, in.Traces != nil) {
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
	return countInput(ctx, &g.counter, data, consume)
}

// callInput passes data to the function that choose selects from the current Input. A panic becomes
// a permanent error.
func callInput[D any, F ~func(context.Context, D) error](
	ctx context.Context, g *Gate, data D, choose func(*Input) F,
) (err error) {
	in, err := g.input.acquire(ctx)
	if err != nil {
		return err
	}
	defer in.release()

	consume := choose(&in.Input)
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
