package tailsampling

import (
	"context"
	"sync"
	"time"

	library "github.com/open-telemetry/opentelemetry-collector-contrib/processor/tailsamplingprocessor"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/otel/metric/noop"
)

// minOverflowTraces is the default of num_traces. With less room, a burst would stall its senders.
const minOverflowTraces = 50_000

// An overflow decides the undecided traces that num_traces evicts from the processor of a runner.
// It has a second processor, which waits as briefly as the library allows. While that one is full
// too, senders wait. It is safe for concurrent use.
type overflow struct {
	runner *runner

	mu        sync.Mutex
	processor processor.Traces // nil until the first eviction
}

// addSpans passes on the spans of an evicted trace.
func (o *overflow) addSpans(spans ptrace.Traces) {
	o.mu.Lock()
	if o.processor == nil {
		o.processor = o.startProcessor()
	}
	p := o.processor
	o.mu.Unlock()

	o.runner.sampler.forwardAll(p, []ptrace.Traces{spans})
}

func (o *overflow) startProcessor() processor.Traces {
	r := o.runner
	cfg := r.cfg
	cfg.DecisionWait = time.Second
	cfg.DecisionWaitAfterRootReceived = 0
	cfg.NumTraces = max(cfg.NumTraces, minOverflowTraces)
	cfg.BlockOnOverflow = true
	cfg.DropPendingTracesOnShutdown = false

	// The processor frees the entry of a trace only if it can cache the decision.
	cfg.DecisionCache = library.DecisionCacheConfig{
		SampledCacheSize:    minOverflowTraces,
		NonSampledCacheSize: minOverflowTraces,
	}
	newHook := func(isSampled bool) library.DecisionHook {
		return func(_ context.Context, id pcommon.TraceID, _ *library.TraceData) {
			r.sampler.table.recordEarlyDecision(id, isSampled)
		}
	}
	cfg.Options = []library.Option{library.WithSampledHooks(newHook(true)), library.WithNonSampledHooks(newHook(false))}

	settings := r.settings
	settings.MeterProvider = noop.NewMeterProvider() // its gauges would overwrite those of the first processor

	p, err := library.NewFactory().CreateTraces(context.Background(), settings, &cfg, r.output)
	if err == nil {
		err = p.Start(context.Background(), r.host)
	}
	if err != nil {
		panic("BUG: start a processor whose configuration has started before: " + err.Error())
	}
	return p
}

// close decides the remaining traces. The processor of the runner must have stopped.
func (o *overflow) close(ctx context.Context) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.processor != nil {
		_ = o.processor.Shutdown(ctx) // it never fails
		o.processor = nil
	}
}

// recordEarlyDecision receives the decision on an evicted trace, which its late spans then follow.
func (t *table) recordEarlyDecision(id pcommon.TraceID, isSampled bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	delete(t.evicted, id)
	d := t.newDecisionLocked(id, isSampled)
	d.isExternal = true
	t.decisions.put(id, d)
	t.queueDecisionLocked(id, d)
}
