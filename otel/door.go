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

// A Gate routes calls to an Input that may be replaced at any time. It is safe for concurrent use.
type Gate struct {
	name       string                // of the component behind it
	supervisor *supervise.Supervisor // of that component; nil: the caller's
	ledger     *accounting.Ledger    // of that component; may be nil
	feed       liveFeed              // of that component; may be nil
	role       Role

	findAccumulators *func() []Accumulator // may be nil; a pointer keeps Gate comparable

	mu      sync.Mutex
	current *handler      // nil: not open yet, or closed
	changed chan struct{} // closed when current changes
	closed  bool
}

// A handler is an Input with its calls in progress.
type handler struct {
	Input
	calls sync.WaitGroup
}

// NewGate returns a Gate that is not open yet.
func NewGate(name string) *Gate { return &Gate{name: name, changed: make(chan struct{})} }

// ReportTo sets the supervisor for panics behind d. It must be called before d is used, and returns
// d.
func (d *Gate) ReportTo(s *supervise.Supervisor) *Gate {
	d.supervisor = s
	return d
}

// Open routes new calls to in, and waits for the calls to the previous Input.
func (d *Gate) Open(in Input) { d.swapHandler(&handler{Input: in}, false) }

// Close rejects new calls, and waits for the calls in progress.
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

// startTimeout is how long a call waits for a component that has not started. It then fails with a
// retryable error.
const startTimeout = 5 * time.Second

var (
	errNotStarted = errors.New("has not started")
	errStopped    = errors.New("has stopped")
)

// acquireHandler returns the current handler. The caller must call calls.Done on it.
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

// Metrics passes metrics to the current Input.
func (d *Gate) Metrics(ctx context.Context, data pmetric.Metrics) error {
	return countCall(ctx, d, data, func(in *Input) consumer.ConsumeMetricsFunc { return in.Metrics })
}

// Logs passes logs to the current Input.
func (d *Gate) Logs(ctx context.Context, data plog.Logs) error {
	return countCall(ctx, d, data, func(in *Input) consumer.ConsumeLogsFunc { return in.Logs })
}

// Traces passes traces to the current Input.
func (d *Gate) Traces(ctx context.Context, data ptrace.Traces) error {
	return countCall(ctx, d, data, func(in *Input) consumer.ConsumeTracesFunc { return in.Traces })
}

// Post passes an encoded request to the current Input.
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

func decodeAndConsume[D any](ctx context.Context, r wire.Request, unmarshal func([]byte) (D, error), consume func(context.Context, D) error) error {
	if consume == nil {
		return consumererror.NewPermanent(fmt.Errorf("the exporter does not accept %s", r.Signal))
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
		return consumererror.NewPermanent(fmt.Errorf("%s does not accept this signal, or has no output for it", d.name))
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
