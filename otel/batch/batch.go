// Package batch is otelcol.processor.batch without the risk of data loss. The collector's processor
// acknowledges data and then keeps it in memory. This one forwards data at once, marked with an
// store.Batch, and the store.Store of each exporter joins it on disk.
//
// Invariant: the processor holds no data.
//
// Limitation: components without a Store receive the data unbatched.
package batch

import (
	"context"
	"sync"
	"time"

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

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/store"
	"github.com/divvy-collector/divvy/otel/wire"
)

// NewFactory returns the factory of otelcol.processor.batch.
func NewFactory() processor.Factory {
	createMetrics := func(
		_ context.Context, set processor.Settings, cfg component.Config, next consumer.Metrics,
	) (processor.Metrics, error) {
		return newBatcher(set, cfg, otel.Input{Metrics: next.ConsumeMetrics, Validated: findForward(next)})
	}

	createLogs := func(
		_ context.Context, set processor.Settings, cfg component.Config, next consumer.Logs,
	) (processor.Logs, error) {
		return newBatcher(set, cfg, otel.Input{Logs: next.ConsumeLogs, Validated: findForward(next)})
	}

	createTraces := func(
		_ context.Context, set processor.Settings, cfg component.Config, next consumer.Traces,
	) (processor.Traces, error) {
		return newBatcher(set, cfg, otel.Input{Traces: next.ConsumeTraces, Validated: findForward(next)})
	}

	const level = component.StabilityLevelBeta
	upstream := batchprocessor.NewFactory()
	return processor.NewFactory(upstream.Type(), upstream.CreateDefaultConfig,
		processor.WithMetrics(createMetrics, level),
		processor.WithLogs(createLogs, level),
		processor.WithTraces(createTraces, level),
	)
}

// findForward returns the method of a consumer that is an otel.Forwarder, or nil.
func findForward(next any) func(context.Context, wire.Request) error {
	if f, ok := next.(otel.Forwarder); ok {
		return f.Forward
	}
	return nil
}

// A batcher assigns the data of one signal to batches.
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

// A batch holds the size and the deadline of the open batch.
type batch struct {
	number       uint64
	items, bytes int
	deadline     time.Time
	timer        *time.Timer // fires at the deadline; nil: the batch is empty
}

func newBatcher(set processor.Settings, cfg component.Config, next otel.Input) (*batcher, error) {
	m, err := newBatchMetrics(set)
	return &batcher{
		cfg:      cfg.(*batchprocessor.Config),
		next:     next,
		log:      set.Logger,
		logLimit: rate.Sometimes{Interval: time.Minute},
		metrics:  m,
	}, err
}

// Start records the supervisor for the timers.
func (b *batcher) Start(ctx context.Context, _ component.Host) error {
	b.supervisor = supervise.FromContext(ctx)
	return nil
}

// Capabilities reports that the processor does not modify data.
func (*batcher) Capabilities() consumer.Capabilities { return consumer.Capabilities{} }

// ConsumeMetrics forwards metrics.
func (b *batcher) ConsumeMetrics(ctx context.Context, d pmetric.Metrics) error {
	ctx = b.attachBatch(ctx, d.DataPointCount(), (&pmetric.ProtoMarshaler{}).MetricsSize(d))
	return b.filterError(b.next.Metrics(ctx, d))
}

// ConsumeLogs forwards logs.
func (b *batcher) ConsumeLogs(ctx context.Context, d plog.Logs) error {
	ctx = b.attachBatch(ctx, d.LogRecordCount(), (&plog.ProtoMarshaler{}).LogsSize(d))
	return b.filterError(b.next.Logs(ctx, d))
}

// ConsumeTraces forwards traces.
func (b *batcher) ConsumeTraces(ctx context.Context, d ptrace.Traces) error {
	ctx = b.attachBatch(ctx, d.SpanCount(), (&ptrace.ProtoMarshaler{}).TracesSize(d))
	return b.filterError(b.next.Traces(ctx, d))
}

// Forward implements otel.Forwarder.
func (b *batcher) Forward(ctx context.Context, r wire.Request) error {
	ctx = b.attachBatch(ctx, r.Items, len(r.Body))
	return b.filterError(b.next.Forward(ctx, r))
}

// filterError returns a downstream error only if a retry can fix it, and logs other errors. The
// collector's processor returns no downstream errors.
func (b *batcher) filterError(err error) error {
	if !consumererror.IsPermanent(err) {
		return err
	}
	b.logLimit.Do(func() { b.log.Warn("the next component has rejected data; it is dropped", zap.Error(err)) })
	return nil
}

// attachBatch returns the context for data of the given size. It keeps the sender's metadata
// regardless of metadata_keys, because a Store joins no data of different origins.
func (b *batcher) attachBatch(ctx context.Context, items, bytes int) context.Context {
	return store.WithBatch(ctx, b.addToBatch(items, bytes))
}

// addToBatch adds data to the open batch.
func (b *batcher) addToBatch(items, bytes int) store.Batch {
	b.mu.Lock()
	defer b.mu.Unlock()

	o := &b.open
	part := store.Batch{Number: o.number, MaxItems: int(b.cfg.SendBatchMaxSize)}
	if o.timer == nil {
		o.deadline = time.Now().Add(b.cfg.Timeout)
		o.timer = time.AfterFunc(b.cfg.Timeout, func() { b.expireBatch(part.Number) })
	}
	o.items += items
	o.bytes += bytes

	if o.items >= int(b.cfg.SendBatchSize) || b.cfg.Timeout == 0 {
		b.closeBatchLocked(b.metrics.full)
	} else {
		part.Wait = max(time.Until(o.deadline), 0)
	}
	return part
}

// expireBatch closes a batch at its deadline, unless it is already closed.
func (b *batcher) expireBatch(number uint64) {
	defer b.supervisor.Recover()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open.number == number {
		b.closeBatchLocked(b.metrics.timedOut)
	}
}

// closeBatchLocked counts the open batch and starts the next. The caller must hold mu.
func (b *batcher) closeBatchLocked(cause metric.Int64Counter) {
	b.open.timer.Stop()
	b.metrics.recordBatch(b.open, cause)
	b.open = batch{number: b.open.number + 1}
}
