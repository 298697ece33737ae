package otel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/internal/accounting"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/otel/wire"
)

// An Input takes data of the three signals, which are its own from then on. Those
// whose function is nil it does not take.
type Input struct {
	Metrics consumer.ConsumeMetricsFunc
	Logs    consumer.ConsumeLogsFunc
	Traces  consumer.ConsumeTracesFunc

	// Encoded takes what a Store has on disk as it is. Nil: that is decoded for the others.
	Encoded func(context.Context, wire.Request) Reply

	// Validated is used instead of the first three for requests that have passed wire.Validate.
	// It must neither change nor keep their bytes. Nil: they are decoded.
	Validated func(context.Context, wire.Request) error
}

// A Gate leads to an Input that may be replaced while data come. Any number of
// goroutines may use it.
type Gate struct {
	name       string                // of the component behind it
	supervisor *supervise.Supervisor // of that component; nil: the caller's
	ledger     *accounting.Ledger    // of that component; may be nil
	feed       liveFeed              // the same
	role       Role

	findAccumulators *func() []Accumulator // may be nil; a pointer keeps Door comparable

	mu      sync.Mutex
	current *handler      // nil: not open yet, or closed for good
	changed chan struct{} // closed when room has changed
	closed  bool
}

// A handler is what is behind a Door for a while.
type handler struct {
	Input
	calls sync.WaitGroup // those that have entered and not left
}

// NewGate returns a Door that is not open yet.
func NewGate(name string) *Gate { return &Gate{name: name, changed: make(chan struct{})} }

// ReportTo has panics behind d reported to s. It must be called before d is used, and returns d.
func (d *Gate) ReportTo(s *supervise.Supervisor) *Gate {
	d.supervisor = s
	return d
}

// Open lets in to in from now on. It returns when nobody is with the Input before.
func (d *Gate) Open(in Input) { d.swapHandler(&handler{Input: in}, false) }

// Close lets nobody in any more. It returns when nobody is inside.
func (d *Gate) Close() { d.swapHandler(nil, true) }

func (d *Gate) swapHandler(next *handler, closed bool) {
	d.mu.Lock()
	last := d.current
	d.current, d.closed = next, closed
	close(d.changed)
	d.changed = make(chan struct{})
	d.mu.Unlock()
	if last != nil {
		last.calls.Wait()
	}
}

// startTimeout is how long data wait for a component that has not started. After that the
// sender is told to try again.
const startTimeout = 5 * time.Second

var (
	errNotStarted = errors.New("has not started")
	errStopped    = errors.New("has stopped")
)

// acquireHandler returns what is behind the door. The caller has to leave it.
func (d *Gate) acquireHandler(ctx context.Context) (*handler, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == nil && !d.closed {
		timeout := time.NewTimer(startTimeout)
		defer timeout.Stop()
		for d.current == nil && !d.closed {
			change := d.changed
			d.mu.Unlock()
			var err error
			select {
			case <-change:
			case <-timeout.C:
				err = errNotStarted
			case <-ctx.Done():
				err = ctx.Err()
			}
			d.mu.Lock()
			if err != nil {
				return nil, fmt.Errorf("%s: %w", d.name, err)
			}
		}
	}
	if d.closed {
		return nil, fmt.Errorf("%s %w", d.name, errStopped)
	}
	d.current.calls.Add(1)
	return d.current, nil
}

// Metrics hands over metrics.
func (d *Gate) Metrics(ctx context.Context, data pmetric.Metrics) error {
	return countCall(ctx, d, data, func(in *Input) consumer.ConsumeMetricsFunc { return in.Metrics })
}

// Logs hands over logs.
func (d *Gate) Logs(ctx context.Context, data plog.Logs) error {
	return countCall(ctx, d, data, func(in *Input) consumer.ConsumeLogsFunc { return in.Logs })
}

// Traces hands over traces.
func (d *Gate) Traces(ctx context.Context, data ptrace.Traces) error {
	return countCall(ctx, d, data, func(in *Input) consumer.ConsumeTracesFunc { return in.Traces })
}

// Post hands over an encoded request.
func (d *Gate) Post(ctx context.Context, request wire.Request) Reply {
	r, err := d.acquireHandler(ctx)
	if err != nil {
		return convertError(err)
	}
	defer r.calls.Done()
	if r.Encoded != nil {
		return r.Encoded(ctx, request)
	}
	return convertError(r.Decode(ctx, request))
}

// Decode gives the data of a request to the function for their signal.
func (in Input) Decode(ctx context.Context, r wire.Request) error {
	switch r.Signal {
	case wire.Metrics:
		return decodeAndConsume(ctx, r, (&pmetric.ProtoUnmarshaler{}).UnmarshalMetrics, in.Metrics)
	case wire.Logs:
		return decodeAndConsume(ctx, r, (&plog.ProtoUnmarshaler{}).UnmarshalLogs, in.Logs)
	}
	return decodeAndConsume(ctx, r, (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces, in.Traces)
}

func decodeAndConsume[D any](ctx context.Context, r wire.Request, unmarshal func([]byte) (D, error), consume func(context.Context, D) error) error {
	if consume == nil {
		return consumererror.NewPermanent(fmt.Errorf("the exporter takes no %s", r.Signal))
	}
	data, err := unmarshal(r.Body)
	if err != nil {
		return consumererror.NewPermanent(fmt.Errorf("decode %s: %w", r.Signal, err))
	}
	return consume(ctx, data)
}

func callInput[D any, F ~func(context.Context, D) error](ctx context.Context, d *Gate, data D, choose func(*Input) F) (err error) {
	r, err := d.acquireHandler(ctx)
	if err != nil {
		return err
	}
	defer r.calls.Done()
	consume := choose(&r.Input)
	if consume == nil {
		return consumererror.NewPermanent(fmt.Errorf("%s does not take these data, or has no output for them", d.name))
	}
	defer func() {
		// The caller may be a goroutine of a library, such as that of a gRPC request.
		if value := recover(); value != nil {
			p := supervise.NewPanic(value)
			cmp.Or(d.supervisor, supervise.FromContext(ctx)).Report(p)
			err = consumererror.NewPermanent(fmt.Errorf("%s: the data has caused a panic: %s", d.name, p.Value))
		}
	}()
	return consume(ctx, data)
}
