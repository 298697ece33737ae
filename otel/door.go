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
	feed       display               // the same
	role       Role

	findAccumulators *func() []Accumulator // may be nil; a pointer keeps Door comparable

	mu     sync.Mutex
	room   *room         // nil: not open yet, or closed for good
	change chan struct{} // closed when room has changed
	closed bool
}

// A room is what is behind a Door for a while.
type room struct {
	Input
	calls sync.WaitGroup // those that have entered and not left
}

// NewGate returns a Door that is not open yet.
func NewGate(name string) *Gate { return &Gate{name: name, change: make(chan struct{})} }

// ReportTo has panics behind d reported to s. It must be called before d is used, and returns d.
func (d *Gate) ReportTo(s *supervise.Supervisor) *Gate {
	d.supervisor = s
	return d
}

// Open lets in to in from now on. It returns when nobody is with the Input before.
func (d *Gate) Open(in Input) { d.set(&room{Input: in}, false) }

// Close lets nobody in any more. It returns when nobody is inside.
func (d *Gate) Close() { d.set(nil, true) }

func (d *Gate) set(next *room, closed bool) {
	d.mu.Lock()
	last := d.room
	d.room, d.closed = next, closed
	close(d.change)
	d.change = make(chan struct{})
	d.mu.Unlock()
	if last != nil {
		last.calls.Wait()
	}
}

// patience is how long data wait for a component that has not started. After that the
// sender is told to try again.
const patience = 5 * time.Second

var (
	errNotStarted = errors.New("has not started")
	errStopped    = errors.New("has stopped")
)

// enter returns what is behind the door. The caller has to leave it.
func (d *Gate) enter(ctx context.Context) (*room, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.room == nil && !d.closed {
		late := time.NewTimer(patience)
		defer late.Stop()
		for d.room == nil && !d.closed {
			change := d.change
			d.mu.Unlock()
			var err error
			select {
			case <-change:
			case <-late.C:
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
	d.room.calls.Add(1)
	return d.room, nil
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
	r, err := d.enter(ctx)
	if err != nil {
		return replyOf(err)
	}
	defer r.calls.Done()
	if r.Encoded != nil {
		return r.Encoded(ctx, request)
	}
	return replyOf(r.Decode(ctx, request))
}

// Decode gives the data of a request to the function for their signal.
func (in Input) Decode(ctx context.Context, r wire.Request) error {
	switch r.Signal {
	case wire.Metrics:
		return decode(ctx, r, (&pmetric.ProtoUnmarshaler{}).UnmarshalMetrics, in.Metrics)
	case wire.Logs:
		return decode(ctx, r, (&plog.ProtoUnmarshaler{}).UnmarshalLogs, in.Logs)
	}
	return decode(ctx, r, (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces, in.Traces)
}

func decode[D any](ctx context.Context, r wire.Request, read func([]byte) (D, error), take func(context.Context, D) error) error {
	if take == nil {
		return consumererror.NewPermanent(fmt.Errorf("the exporter takes no %s", r.Signal))
	}
	data, err := read(r.Body)
	if err != nil {
		return consumererror.NewPermanent(fmt.Errorf("decode %s: %w", r.Signal, err))
	}
	return take(ctx, data)
}

func through[D any, F ~func(context.Context, D) error](ctx context.Context, d *Gate, data D, choose func(*Input) F) (err error) {
	r, err := d.enter(ctx)
	if err != nil {
		return err
	}
	defer r.calls.Done()
	take := choose(&r.Input)
	if take == nil {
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
	return take(ctx, data)
}
