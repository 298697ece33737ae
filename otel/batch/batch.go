// Package batch is otelcol.processor.batch without its loss. The collector's processor tells
// a sender "taken" and then keeps the data in memory. This one passes them on at once, marked
// with an otel.Batch, and the otel.Store of each exporter joins them on disk.
//
// Invariant: the processor holds no data.
//
// Limitation: components without a Store get data in the pieces in which they came.
package batch

import (
	"context"
	"sync"
	"time"

	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/collector/processor/batchprocessor"
	"go.opentelemetry.io/otel/metric"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// NewFactory returns the factory of otelcol.processor.batch.
func NewFactory() processor.Factory {
	library, level := batchprocessor.NewFactory(), component.StabilityLevelBeta
	return processor.NewFactory(library.Type(), library.CreateDefaultConfig,
		processor.WithMetrics(func(_ context.Context, set processor.Settings, cfg component.Config, next consumer.Metrics) (processor.Metrics, error) {
			return newBatcher(set, cfg, otel.Input{Metrics: next.ConsumeMetrics, Validated: findForward(next)})
		}, level),
		processor.WithLogs(func(_ context.Context, set processor.Settings, cfg component.Config, next consumer.Logs) (processor.Logs, error) {
			return newBatcher(set, cfg, otel.Input{Logs: next.ConsumeLogs, Validated: findForward(next)})
		}, level),
		processor.WithTraces(func(_ context.Context, set processor.Settings, cfg component.Config, next consumer.Traces) (processor.Traces, error) {
			return newBatcher(set, cfg, otel.Input{Traces: next.ConsumeTraces, Validated: findForward(next)})
		}, level),
	)
}

// findForward returns the method of a consumer that is an otel.Forwarder, or nil.
func findForward(next any) func(context.Context, wire.Request) error {
	if f, ok := next.(otel.Forwarder); ok {
		return f.Forward
	}
	return nil
}

// A batcher says of the data of one signal which batch they belong to.
type batcher struct {
	component.ShutdownFunc
	cfg    *batchprocessor.Config
	next   otel.Input
	log    *zap.Logger
	rarely rate.Sometimes
	meters *meters

	supervisor *supervise.Supervisor // set by Start

	mu   sync.Mutex
	open batch
}

// A batch is the one that is being filled.
type batch struct {
	number       uint64
	items, bytes int
	due          time.Time
	timer        *time.Timer // ends it then; nil: it is empty
}

func newBatcher(set processor.Settings, cfg component.Config, next otel.Input) (*batcher, error) {
	m, err := newMeters(set)
	return &batcher{cfg: cfg.(*batchprocessor.Config), next: next, log: set.Logger, rarely: rate.Sometimes{Interval: time.Minute}, meters: m}, err
}

// Start starts nothing.
func (b *batcher) Start(ctx context.Context, _ component.Host) error {
	b.supervisor = supervise.FromContext(ctx)
	return nil
}

// Capabilities says that data stay as they are.
func (*batcher) Capabilities() consumer.Capabilities { return consumer.Capabilities{} }

// ConsumeMetrics passes metrics on.
func (b *batcher) ConsumeMetrics(ctx context.Context, d pmetric.Metrics) error {
	return b.answer(b.next.Metrics(b.mark(ctx, d.DataPointCount(), (&pmetric.ProtoMarshaler{}).MetricsSize(d)), d))
}

// ConsumeLogs passes logs on.
func (b *batcher) ConsumeLogs(ctx context.Context, d plog.Logs) error {
	return b.answer(b.next.Logs(b.mark(ctx, d.LogRecordCount(), (&plog.ProtoMarshaler{}).LogsSize(d)), d))
}

// ConsumeTraces passes traces on.
func (b *batcher) ConsumeTraces(ctx context.Context, d ptrace.Traces) error {
	return b.answer(b.next.Traces(b.mark(ctx, d.SpanCount(), (&ptrace.ProtoMarshaler{}).TracesSize(d)), d))
}

// Forward implements otel.Forwarder.
func (b *batcher) Forward(ctx context.Context, r wire.Request) error {
	return b.answer(b.next.Forward(b.mark(ctx, r.Items, len(r.Body)), r))
}

// answer returns what the sender hears of an error behind the processor: only what another
// attempt can mend. Behind the collector's processor senders hear of none.
func (b *batcher) answer(err error) error {
	if !consumererror.IsPermanent(err) {
		return err
	}
	b.rarely.Do(func() { b.log.Warn("the next component refuses data; they are discarded", zap.Error(err)) })
	return nil
}

// mark returns the context for data of a size. Of the sender it keeps only metadata_keys, as
// the collector's processor does.
func (b *batcher) mark(ctx context.Context, items, bytes int) context.Context {
	headers := map[string][]string{}
	for _, name := range b.cfg.MetadataKeys {
		headers[name] = client.FromContext(ctx).Metadata.Get(name)
	}
	return otel.WithBatch(client.NewContext(ctx, client.Info{Metadata: client.NewMetadata(headers)}), b.add(items, bytes))
}

// add adds data to the open batch.
func (b *batcher) add(items, bytes int) otel.Batch {
	b.mu.Lock()
	defer b.mu.Unlock()
	o := &b.open
	part := otel.Batch{Number: o.number, MaxItems: int(b.cfg.SendBatchMaxSize)}
	if o.timer == nil {
		o.due, o.timer = time.Now().Add(b.cfg.Timeout), time.AfterFunc(b.cfg.Timeout, func() { b.expire(part.Number) })
	}
	if o.items, o.bytes = o.items+items, o.bytes+bytes; o.items >= int(b.cfg.SendBatchSize) || b.cfg.Timeout == 0 {
		b.endLocked(b.meters.full)
	} else {
		part.Wait = max(time.Until(o.due), 0)
	}
	return part
}

// expire ends a batch whose time is over, unless it was filled.
func (b *batcher) expire(number uint64) {
	defer b.supervisor.Recover()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open.number == number {
		b.endLocked(b.meters.late)
	}
}

// endLocked begins the next batch. It needs mu.
func (b *batcher) endLocked(cause metric.Int64Counter) {
	b.open.timer.Stop()
	b.meters.count(b.open, cause)
	b.open = batch{number: b.open.number + 1}
}
