package memorylimit

import (
	"context"

	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/groupbyattrsprocessor"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"

	"github.com/divvy-collector/divvy/base/memory"
)

// GroupByAttributes returns the factory of the library's processor, which first reserves the memory
// for a copy of the resource in each group.
func GroupByAttributes() processor.Factory {
	f := groupbyattrsprocessor.NewFactory()

	createTraces := func(
		ctx context.Context, set processor.Settings, cfg component.Config, next consumer.Traces,
	) (processor.Traces, error) {
		inner, err := f.CreateTraces(ctx, set, cfg, next)
		return &grouper{Component: inner, cfg: cfg.(*groupbyattrsprocessor.Config), traces: inner}, err
	}

	createLogs := func(
		ctx context.Context, set processor.Settings, cfg component.Config, next consumer.Logs,
	) (processor.Logs, error) {
		inner, err := f.CreateLogs(ctx, set, cfg, next)
		return &grouper{Component: inner, cfg: cfg.(*groupbyattrsprocessor.Config), logs: inner}, err
	}

	createMetrics := func(
		ctx context.Context, set processor.Settings, cfg component.Config, next consumer.Metrics,
	) (processor.Metrics, error) {
		inner, err := f.CreateMetrics(ctx, set, cfg, next)
		return &grouper{Component: inner, cfg: cfg.(*groupbyattrsprocessor.Config), metrics: inner}, err
	}

	return processor.NewFactory(f.Type(), f.CreateDefaultConfig,
		processor.WithTraces(createTraces, f.TracesStability()),
		processor.WithLogs(createLogs, f.LogsStability()),
		processor.WithMetrics(createMetrics, f.MetricsStability()),
	)
}

// A grouper has the processor of one signal.
type grouper struct {
	component.Component
	cfg     *groupbyattrsprocessor.Config
	account *memory.Account

	traces  consumer.Traces
	logs    consumer.Logs
	metrics consumer.Metrics
}

func (g *grouper) Start(ctx context.Context, host component.Host) error {
	if p, ok := host.(memory.Provider); ok {
		g.account = p.MemoryAccount()
	}
	return g.Component.Start(ctx, host)
}

func (*grouper) Capabilities() consumer.Capabilities { return consumer.Capabilities{MutatesData: true} }

// findGroup returns the hash of the values by which an item is grouped.
func (g *grouper) findGroup(attributes pcommon.Map) uint64 {
	var group edgeSide
	for _, name := range g.cfg.GroupByKeys {
		group.addLabel(attributes, name)
	}
	return group.hash
}

func (g *grouper) ConsumeTraces(ctx context.Context, data ptrace.Traces) error {
	estimate := func() (bytes int) {
		for _, r := range data.ResourceSpans().All() {
			for _, s := range r.ScopeSpans().All() {
				groups := map[uint64]bool{}
				for _, span := range s.Spans().All() {
					groups[g.findGroup(span.Attributes())] = true
				}
				bytes += len(groups) * measureCopy(r.Resource(), s.Scope())
			}
		}
		return bytes
	}

	return Expand(g.account, estimate, func() error { return g.traces.ConsumeTraces(ctx, data) })
}

func (g *grouper) ConsumeLogs(ctx context.Context, data plog.Logs) error {
	estimate := func() (bytes int) {
		for _, r := range data.ResourceLogs().All() {
			for _, s := range r.ScopeLogs().All() {
				groups := map[uint64]bool{}
				for _, record := range s.LogRecords().All() {
					groups[g.findGroup(record.Attributes())] = true
				}
				bytes += len(groups) * measureCopy(r.Resource(), s.Scope())
			}
		}
		return bytes
	}

	return Expand(g.account, estimate, func() error { return g.logs.ConsumeLogs(ctx, data) })
}

func (g *grouper) ConsumeMetrics(ctx context.Context, data pmetric.Metrics) error {
	estimate := func() (bytes int) {
		for _, r := range data.ResourceMetrics().All() {
			for _, s := range r.ScopeMetrics().All() {
				groups := map[uint64]bool{}
				for _, m := range s.Metrics().All() {
					removePoints(m, func(attributes pcommon.Map, _ int) bool {
						groups[g.findGroup(attributes)] = true
						return false
					})
				}
				bytes += len(groups) * measureCopy(r.Resource(), s.Scope())
			}
		}
		return bytes
	}

	return Expand(g.account, estimate, func() error { return g.metrics.ConsumeMetrics(ctx, data) })
}
