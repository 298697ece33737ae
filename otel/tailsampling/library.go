package tailsampling

import (
	"context"
	"errors"
	"fmt"
	"maps"

	library "github.com/open-telemetry/opentelemetry-collector-contrib/processor/tailsamplingprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/tailsamplingprocessor/cache"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/featuregate"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"
)

const storageGate = "processor.tailsamplingprocessor.tailstorageextension"

var storageID = component.MustNewID("divvy_table")

// A storageHost adds the storage to the extensions of a host.
type storageHost struct {
	component.Host
	storage storage
}

// GetExtensions implements component.Host.
func (h storageHost) GetExtensions() map[component.ID]component.Component {
	all := map[component.ID]component.Component{storageID: h.storage}
	maps.Copy(all, h.Host.GetExtensions())
	return all
}

// startProcessor starts a processor of the library that keeps its state in the table.
func (r *runner) startProcessor(ctx context.Context, cfg library.Config) (processor.Traces, error) {
	if err := featuregate.GlobalRegistry().Set(storageGate, true); err != nil {
		return nil, fmt.Errorf("enable the storage of the processor: %w", err)
	}

	// The processor frees the entry of a trace only if it can cache the decision, and would block for ever.
	if sizes := &cfg.DecisionCache; cfg.BlockOnOverflow {
		sizes.SampledCacheSize = max(sizes.SampledCacheSize, 1)
		sizes.NonSampledCacheSize = max(sizes.NonSampledCacheSize, 1)
	}

	t := r.sampler.table
	sampled, sampledErr := newDecisionCache(t, true, cfg.DecisionCache.SampledCacheSize)
	rejected, rejectedErr := newDecisionCache(t, false, cfg.DecisionCache.NonSampledCacheSize)
	if err := errors.Join(sampledErr, rejectedErr); err != nil {
		return nil, err
	}

	cfg.TailStorageID = &storageID
	cfg.DecisionCache = library.DecisionCacheConfig{}
	cfg.Options = []library.Option{
		library.WithSampledDecisionCache(sampled),
		library.WithSampledHooks(newHook(t, true, cfg.MaximumTraceSizeBytes)),
		library.WithNonSampledDecisionCache(rejected),
		library.WithNonSampledHooks(newHook(t, false, cfg.MaximumTraceSizeBytes)),
	}

	next, err := consumer.NewTraces(func(ctx context.Context, d ptrace.Traces) error {
		if d.SpanCount() == 0 {
			return nil // a placeholder
		}
		return r.output.ConsumeTraces(ctx, d)
	})
	if err != nil {
		return nil, err
	}

	p, err := library.NewFactory().CreateTraces(context.WithoutCancel(ctx), r.settings, &cfg, next)
	if err != nil {
		return nil, err
	}
	return p, p.Start(ctx, storageHost{r.host, storage{table: t, overflow: &r.overflow}})
}

func newDecisionCache(t *table, isSampled bool, size int) (_ cache.Cache, err error) {
	c := decisionCache{table: t, isSampled: isSampled, configured: cache.NewNopDecisionCache()}
	if size > 0 {
		c.configured, err = cache.NewLRUDecisionCache(size)
	}
	return c, err
}

// newHook returns a hook that records decisions. A decision without the stored spans is conclusive
// if the strategy span-ingest has made it on new spans, or if the trace is too large.
func newHook(t *table, isSampled bool, maxBytes uint64) library.DecisionHook {
	return func(_ context.Context, id pcommon.TraceID, d *library.TraceData) {
		t.recordDecision(id, isSampled, func() bool {
			isTooLarge := maxBytes > 0 && d.SizeBytes > maxBytes
			return d.ReceivedBatches.SpanCount() > 0 || isTooLarge
		})
	}
}
