package tailsampling

import (
	"context"
	"errors"
	"math"
	"time"

	library "github.com/open-telemetry/opentelemetry-collector-contrib/processor/tailsamplingprocessor"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/otel/loadbalance"
)

var errStopped = errors.New("the sampler has stopped")

// NewFactory returns a factory with the configuration of the library's processor. Starting one of
// its processors replaces the previous one, whose Shutdown then becomes a no-op.
func (s *Sampler) NewFactory() component.Factory {
	f := library.NewFactory()
	create := func(
		_ context.Context, settings processor.Settings, cfg component.Config, next consumer.Traces,
	) (processor.Traces, error) {
		return &runner{sampler: s, settings: settings, cfg: *cfg.(*library.Config), output: next}, nil
	}
	return processor.NewFactory(f.Type(), f.CreateDefaultConfig, processor.WithTraces(create, f.TracesStability()))
}

// A runner runs the processor and the mover of one configuration. Start and Shutdown of all runners
// of a Sampler are called one after the other.
type runner struct {
	sampler  *Sampler
	settings processor.Settings
	cfg      library.Config
	output   consumer.Traces

	// Start sets these fields.
	host      component.Host
	processor processor.Traces
	overflow  overflow
	stopMover func()
}

// Capabilities implements consumer.Traces.
func (*runner) Capabilities() consumer.Capabilities { return consumer.Capabilities{MutatesData: true} }

// ConsumeTraces passes spans to the current processor, which may be that of a successor.
func (r *runner) ConsumeTraces(ctx context.Context, d ptrace.Traces) error {
	s := r.sampler
	s.table.recordRequest(loadbalance.IsRoutedByTrace(ctx))

	s.replacing.RLock()
	defer s.replacing.RUnlock()
	if s.current == nil {
		return errStopped
	}
	return s.current.processor.ConsumeTraces(ctx, d)
}

// Start starts the processor, and passes it the undecided traces of its predecessor.
func (r *runner) Start(ctx context.Context, host component.Host) (err error) {
	s := r.sampler
	r.host = host
	r.overflow.runner = r

	cfg := r.cfg
	cfg.DropPendingTracesOnShutdown = true // they stay in the table
	r.processor, err = r.startProcessor(ctx, cfg)
	if err != nil {
		return err
	}

	previous := s.current
	if previous != nil {
		previous.stopMover() // without the lock, since a request may take seconds
	}

	s.replacing.Lock()
	defer s.replacing.Unlock()

	maxTraces := int(min(cfg.NumTraces, math.MaxInt32))
	maxDecisions := max(maxTraces, cfg.DecisionCache.SampledCacheSize, cfg.DecisionCache.NonSampledCacheSize)
	s.table.setLimits(maxTraces, maxDecisions)

	if previous != nil {
		s.stopProcessor(ctx, previous.processor)
		previous.overflow.close(ctx)

		// Frequent reloads must not postpone a decision forever, and the new limit must evict no trace.
		r.decideNow(ctx, s.table.restartOldest(time.Now().Add(-cfg.DecisionWait), maxTraces))
		s.forwardAll(r.processor, s.table.restartOldest(time.Time{}, 0))
	}

	s.current = r
	r.startMover(ctx)
	return nil
}

// startMover starts the goroutine that transfers traces to the nodes that own them.
func (r *runner) startMover(ctx context.Context) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	m := &mover{sampler: r.sampler, processor: r.processor, output: r.output}
	group := supervise.NewGroup(ctx)
	group.Go(func() { m.run(ctx) })

	r.stopMover = func() {
		cancel()
		group.Wait()
	}
}

// Shutdown transfers the traces of other nodes, and decides the rest.
func (r *runner) Shutdown(ctx context.Context) error {
	s := r.sampler
	if s.current != r {
		return nil
	}

	r.stopMover()
	s.replacing.Lock()
	s.current = nil
	s.replacing.Unlock()
	s.stopProcessor(ctx, r.processor)
	r.overflow.close(ctx)

	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.cfg.ShutdownTimeout)
	defer cancel()
	(&mover{sampler: s, output: r.output}).flush(limited)

	rest := s.table.restartOldest(time.Time{}, 0)
	if !r.cfg.DropPendingTracesOnShutdown {
		r.decideNow(ctx, rest)
	}
	s.table.detachProcessor() // removes the dropped traces
	s.onStopped()
	return nil
}

// decideNow decides traces with a temporary processor, which does so at its shutdown.
func (r *runner) decideNow(ctx context.Context, list []ptrace.Traces) {
	if len(list) == 0 {
		return
	}

	cfg := r.cfg
	cfg.NumTraces = uint64(len(list))
	cfg.DropPendingTracesOnShutdown = false
	p, err := r.startProcessor(ctx, cfg)
	if err != nil {
		panic("BUG: start a processor whose configuration has started before: " + err.Error())
	}

	r.sampler.forwardAll(p, list)
	r.sampler.stopProcessor(ctx, p)
}

// stopProcessor returns when all spans that p has received are decided or in the table.
func (s *Sampler) stopProcessor(ctx context.Context, p processor.Traces) {
	if err := p.Shutdown(ctx); err != nil {
		s.cfg.Log.Warn("the processor has stopped with an error", "err", err)
	}
	s.table.detachProcessor()
}
