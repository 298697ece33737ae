package runner

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/exporter"
	"golang.org/x/sync/singleflight"
)

// An OnDemandFactory creates exporters that start with the first data of their signal. An exporter may
// prepare its server when it starts, which must neither happen nor fail for a signal that nobody sends.
type OnDemandFactory struct{ exporter.Factory }

func (inst *instance) createOnDemand(f exporter.Factory, s exporter.Settings, cfg component.Config) {
	inst.calls, inst.cancelCalls = context.WithCancel(context.Background())

	inst.in.Metrics = addOnDemand(inst, s, cfg, f.CreateMetrics, exporter.Metrics.ConsumeMetrics)
	inst.in.Logs = addOnDemand(inst, s, cfg, f.CreateLogs, exporter.Logs.ConsumeLogs)
	inst.in.Traces = addOnDemand(inst, s, cfg, f.CreateTraces, exporter.Traces.ConsumeTraces)
}

// addOnDemand adds the exporter of one signal, and returns its input. That is nil for an unsupported signal.
func addOnDemand[E component.Component, D any](
	inst *instance, s exporter.Settings, cfg component.Config,
	create func(context.Context, exporter.Settings, component.Config) (E, error),
	consume func(E, context.Context, D) error,
) func(context.Context, D) error {
	d := &onDemand{create: func() (component.Component, error) { return create(context.Background(), s, cfg) }}
	d.ctx, d.cancel = context.WithCancel(context.Background())

	var err error
	d.part, err = d.create()
	if !inst.addPart(d, err) {
		return nil
	}

	calls := inst.calls
	return func(ctx context.Context, data D) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(calls, cancel)()

		part, err := d.ensureStarted(ctx)
		if err != nil {
			return fmt.Errorf("start the exporter: %v", err) // without %w, it never counts as a rejection of data
		}

		export := func(ctx context.Context, data D) error { return consume(part.(E), ctx, data) }
		return exportWithRemainder(ctx, s.Logger, data, export)
	}
}

// An onDemand defers the start of a part. It is safe for concurrent use.
type onDemand struct {
	create func() (component.Component, error)
	host   component.Host
	starts singleflight.Group

	ctx       context.Context // of the starts; some exporters keep it
	cancel    func()
	isStarted atomic.Bool

	mu   sync.Mutex          // held during a start, so that Shutdown waits for it
	part component.Component // nil after a failed start, because a part cannot start twice
}

func (d *onDemand) Start(_ context.Context, host component.Host) error {
	d.host = host
	return nil
}

// ensureStarted returns when ctx is done, even if the start hangs. A handover waits for all requests.
func (d *onDemand) ensureStarted(ctx context.Context) (any, error) {
	select {
	case r := <-d.starts.DoChan("", d.startOnce):
		return r.Val, r.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (d *onDemand) startOnce() (any, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isStarted.Load() || d.ctx.Err() != nil {
		return d.part, d.ctx.Err()
	}

	if d.part == nil {
		part, err := d.create()
		if err != nil {
			return nil, err
		}
		d.part = part
	}

	if err := startPart(d.ctx, d.part, d.host); err != nil {
		_ = d.part.Shutdown(d.ctx) // it has no data to lose
		d.part = nil
		return nil, err
	}

	d.isStarted.Store(true)
	return d.part, nil
}

// Shutdown cancels a start that is in progress. A started part keeps its context while it flushes.
func (d *onDemand) Shutdown(ctx context.Context) error {
	defer d.cancel()
	if !d.isStarted.Load() {
		d.cancel()
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.part == nil {
		return nil
	}
	return d.part.Shutdown(ctx)
}
