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
	upstream, level := batchprocessor.NewFactory(), component.StabilityLevelBeta
	return processor.NewFactory(upstream.Type(), upstream.CreateDefaultConfig,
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
	cfg      *batchprocessor.Config
	next     otel.Input
	log      *zap.Logger
	logLimit rate.Sometimes
	metrics  *batchMetrics

	supervisor *supervise.Supervisor // set by Start

	mu   sync.Mutex
	open batch
}

// A batch is the one that is being filled.
type batch struct {
	number       uint64
	items, bytes int
	deadline     time.Time
	timer        *time.Timer // ends it then; nil: it is empty
}

func newBatcher(set processor.Settings, cfg component.Config, next otel.Input) (*batcher, error) {
	m, err := newBatchMetrics(set)
	return &batcher{cfg: cfg.(*batchprocessor.Config), next: next, log: set.Logger, logLimit: rate.Sometimes{Interval: time.Minute}, metrics: m}, err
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
	return b.filterError(b.next.Metrics(b.attachBatch(ctx, d.DataPointCount(), (&pmetric.ProtoMarshaler{}).MetricsSize(d)), d))
}

// ConsumeLogs passes logs on.
func (b *batcher) ConsumeLogs(ctx context.Context, d plog.Logs) error {
	return b.filterError(b.next.Logs(b.attachBatch(ctx, d.LogRecordCount(), (&plog.ProtoMarshaler{}).LogsSize(d)), d))
}

// ConsumeTraces passes traces on.
func (b *batcher) ConsumeTraces(ctx context.Context, d ptrace.Traces) error {
	return b.filterError(b.next.Traces(b.attachBatch(ctx, d.SpanCount(), (&ptrace.ProtoMarshaler{}).TracesSize(d)), d))
}

// Forward implements otel.Forwarder.
func (b *batcher) Forward(ctx context.Context, r wire.Request) error {
	return b.filterError(b.next.Forward(b.attachBatch(ctx, r.Items, len(r.Body)), r))
}

// filterError returns what the sender hears of an error behind the processor: only what another
// attempt can mend. Behind the collector's processor senders hear of none.
func (b *batcher) filterError(err error) error {
	if !consumererror.IsPermanent(err) {
		return err
	}
	b.logLimit.Do(func() { b.log.Warn("the next component refuses data; they are discarded", zap.Error(err)) })
	return nil
}

// attachBatch returns the context for data of a size. Of the sender it keeps only metadata_keys, as
// the collector's processor does.
func (b *batcher) attachBatch(ctx context.Context, items, bytes int) context.Context {
	headers := map[string][]string{}
	for _, name := range b.cfg.MetadataKeys {
		headers[name] = client.FromContext(ctx).Metadata.Get(name)
	}
	return otel.WithBatch(client.NewContext(ctx, client.Info{Metadata: client.NewMetadata(headers)}), b.addToBatch(items, bytes))
}

// addToBatch adds data to the open batch.
func (b *batcher) addToBatch(items, bytes int) otel.Batch {
	b.mu.Lock()
	defer b.mu.Unlock()
	o := &b.open
	part := otel.Batch{Number: o.number, MaxItems: int(b.cfg.SendBatchMaxSize)}
	if o.timer == nil {
		o.deadline, o.timer = time.Now().Add(b.cfg.Timeout), time.AfterFunc(b.cfg.Timeout, func() { b.expireBatch(part.Number) })
	}
	if o.items, o.bytes = o.items+items, o.bytes+bytes; o.items >= int(b.cfg.SendBatchSize) || b.cfg.Timeout == 0 {
		b.closeBatchLocked(b.metrics.full)
	} else {
		part.Wait = max(time.Until(o.deadline), 0)
	}
	return part
}

// expireBatch ends a batch whose time is over, unless it was filled.
func (b *batcher) expireBatch(number uint64) {
	defer b.supervisor.Recover()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open.number == number {
		b.closeBatchLocked(b.metrics.timedOut)
	}
}

// closeBatchLocked begins the next batch. It needs mu.
func (b *batcher) closeBatchLocked(cause metric.Int64Counter) {
	b.open.timer.Stop()
	b.metrics.recordBatch(b.open, cause)
	b.open = batch{number: b.open.number + 1}
}
