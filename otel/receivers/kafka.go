package receivers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/kafka/configkafka"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componentstatus"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/receiverhelper"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/logs/kafka"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/servers"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

// Kafka returns the factory of a receiver with one consumer for each signal. Unlike the Collector's,
// it never commits a record that is not stored, and checks the size of a record before decoding it.
func Kafka() receiver.Factory {
	h := &kafkaHealth{problems: map[wire.Signal]error{}}
	return receiver.NewFactory(component.MustNewType("kafka"), newKafkaConfig,
		receiver.WithLogs(h.createLogs, component.StabilityLevelBeta),
		receiver.WithMetrics(h.createMetrics, component.StabilityLevelBeta),
		receiver.WithTraces(h.createTraces, component.StabilityLevelBeta))
}

// A kafkaHealth joins the problems of the signals of one component.
type kafkaHealth struct {
	mu       sync.Mutex
	problems map[wire.Signal]error
}

// setProblem returns the resulting status, and whether the signal has just begun to fail.
func (h *kafkaHealth) setProblem(signal wire.Signal, err error) (_ *componentstatus.Event, isNew bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	isNew = err != nil && h.problems[signal] == nil
	h.problems[signal] = err
	if err := cmp.Or(h.problems[wire.Metrics], h.problems[wire.Logs], h.problems[wire.Traces]); err != nil {
		return componentstatus.NewRecoverableErrorEvent(err), isNew
	}
	return componentstatus.NewEvent(componentstatus.StatusOK), false
}

func (h *kafkaHealth) createLogs(_ context.Context, set receiver.Settings, cfg component.Config, next consumer.Logs) (receiver.Logs, error) {
	r, err := newKafkaReceiver(set, cfg, wire.Logs, findLogsEncoding)
	r.health = h
	r.forward = func(ctx context.Context, data plog.Logs, record *kgo.Record) error {
		addHeaders(data.ResourceLogs().All(), r.cfg, record)
		ctx = r.report.StartLogsOp(ctx)
		n := data.LogRecordCount()
		err := next.ConsumeLogs(ctx, data)
		r.report.EndLogsOp(ctx, "kafka", n, err)
		return err
	}
	return r, err
}

func (h *kafkaHealth) createMetrics(_ context.Context, set receiver.Settings, cfg component.Config, next consumer.Metrics) (receiver.Metrics, error) {
	r, err := newKafkaReceiver(set, cfg, wire.Metrics, findMetricsEncoding)
	r.health = h
	r.forward = func(ctx context.Context, data pmetric.Metrics, record *kgo.Record) error {
		addHeaders(data.ResourceMetrics().All(), r.cfg, record)
		ctx = r.report.StartMetricsOp(ctx)
		n := data.DataPointCount()
		err := next.ConsumeMetrics(ctx, data)
		r.report.EndMetricsOp(ctx, "kafka", n, err)
		return err
	}
	return r, err
}

func (h *kafkaHealth) createTraces(_ context.Context, set receiver.Settings, cfg component.Config, next consumer.Traces) (receiver.Traces, error) {
	r, err := newKafkaReceiver(set, cfg, wire.Traces, findTracesEncoding)
	r.health = h
	r.forward = func(ctx context.Context, data ptrace.Traces, record *kgo.Record) error {
		addHeaders(data.ResourceSpans().All(), r.cfg, record)
		ctx = r.report.StartTracesOp(ctx)
		n := data.SpanCount()
		err := next.ConsumeTraces(ctx, data)
		r.report.EndTracesOp(ctx, "kafka", n, err)
		return err
	}
	return r, err
}

// addHeaders copies the selected headers of a record to each resource.
func addHeaders[R interface{ Resource() pcommon.Resource }](resources iter.Seq2[int, R], cfg *kafkaConfig, record *kgo.Record) {
	for _, name := range cfg.Headers.Names {
		i := slices.IndexFunc(record.Headers, func(h kgo.RecordHeader) bool { return h.Key == name })
		if i < 0 || !cfg.Headers.Extract {
			continue
		}

		value := string(record.Headers[i].Value)
		for _, r := range resources {
			r.Resource().Attributes().PutStr("kafka.header."+name, value)
		}
	}
}

// A kafkaReceiver consumes the topics of one signal, whose data has the type D.
type kafkaReceiver[D any] struct {
	cfg      *kafkaConfig
	signal   wire.Signal
	encoding recordEncoding[D]
	forward  func(context.Context, D, *kgo.Record) error
	health   *kafkaHealth
	report   *receiverhelper.ObsReport
	log      *zap.Logger

	retries sync.Map // has a *recordProgress for each kafkaPartition whose current record has failed

	memory                 *memory.Account // set by Start
	component.ShutdownFunc                 // set by Start
}

func newKafkaReceiver[D any](set receiver.Settings, cfg component.Config, signal wire.Signal, find func(string) (recordEncoding[D], error)) (r *kafkaReceiver[D], err error) {
	r = &kafkaReceiver[D]{cfg: cfg.(*kafkaConfig), signal: signal, log: set.Logger}
	if r.encoding, err = find(r.cfg.resolveSignal(signal).Encoding); err != nil {
		return r, fmt.Errorf("%s: %w", signal, err)
	}
	r.report, err = receiverhelper.NewObsReport(receiverhelper.ObsReportSettings{
		ReceiverID:             set.ID,
		Transport:              "kafka",
		ReceiverCreateSettings: set,
	})
	return r, err
}

// Start joins the group in the background.
func (r *kafkaReceiver[D]) Start(ctx context.Context, host component.Host) error {
	r.memory = host.(memory.Provider).MemoryAccount()
	cfg := kafka.Config{
		Topics:     r.cfg.resolveSignal(r.signal).Topics,
		Group:      r.cfg.Consumer.GroupID,
		Handle:     r.storeRecords,
		IsPaused:   func() bool { return isPaused(host, r.signal) },
		Memory:     r.memory,
		StartAtEnd: r.cfg.Consumer.InitialOffset == configkafka.LatestOffset,
		LoadOptions: func(ctx context.Context) ([]kgo.Opt, error) {
			options, err := kafka.LoadClientOptions(ctx, r.cfg.Client, host)
			return append(options, r.cfg.buildOptions(r.signal)...), err
		},
		Report: func(err error) {
			event, isNew := r.health.setProblem(r.signal, err)
			componentstatus.ReportStatus(host, event)
			if isNew {
				r.log.Warn("cannot consume records; retrying", zap.Error(err))
			}
		},
	}

	ctx, cancel := context.WithCancel(telemetry.WithSender(ctx))
	running := supervise.NewGroup(ctx)
	running.Go(func() { kafka.Consume(ctx, cfg) })

	r.ShutdownFunc = func(context.Context) error {
		cancel()
		running.Wait()
		return nil
	}
	return nil
}

var itemUnits = map[wire.Signal]accounting.Unit{
	wire.Metrics: accounting.DataPoints,
	wire.Logs:    accounting.LogRecords,
	wire.Traces:  accounting.Spans,
}

// storeRecords is a kafka.Handler. It skips a record that would fail again.
func (r *kafkaReceiver[D]) storeRecords(ctx context.Context, _ *kafka.Partition, records []*kgo.Record) (int, error) {
	ledger := accounting.FromContext(ctx)
	for i, record := range records {
		partition := kafkaPartition{record.Topic, record.Partition}
		progress := r.takeProgress(partition, record.Offset)

		switch err := r.storeRecord(progress.StartAttempt(ctx), record); {
		case err == nil:
			ledger.AddForwarded(accounting.Requests, 1, nil)
		case consumererror.IsPermanent(err):
			position := fmt.Sprintf("offset %d in partition %d of %s", record.Offset, record.Partition, record.Topic)
			ledger.AddFailed(accounting.Requests, 1, accounting.Failure{Error: err.Error(), Example: position})
			r.log.Warn("record skipped", zap.String("position", position), zap.Error(err))
		default:
			r.retries.Store(partition, progress)
			return i, err
		}
	}
	return len(records), nil
}

type kafkaPartition struct {
	topic  string
	number int32
}

// A recordProgress has the outputs that have accepted the record at an offset.
type recordProgress struct {
	otel.Progress
	offset int64
}

// takeProgress removes and returns the progress of a record's earlier attempts, or returns a new one.
func (r *kafkaReceiver[D]) takeProgress(partition kafkaPartition, offset int64) *recordProgress {
	last, _ := r.retries.LoadAndDelete(partition)
	if progress, ok := last.(*recordProgress); ok && progress.offset == offset {
		return progress
	}
	return &recordProgress{offset: offset}
}

func (r *kafkaReceiver[D]) storeRecord(ctx context.Context, record *kgo.Record) error {
	reserved := r.memory.ReserveForRequest()
	defer reserved.Release()

	var data D
	err := servers.ReserveDecoded(&reserved, record.Value, r.encoding.estimate)
	if status.Code(err) == codes.Unavailable {
		return err
	} else if err == nil {
		err = supervise.Catch(func() (err error) { // a restart would read the same record again
			data, err = r.encoding.decode(record.Value)
			return err
		})
	}

	partial, isPartial := errors.AsType[*otlpjson.PartialError](err)
	if err != nil && !isPartial {
		return consumererror.NewPermanent(fmt.Errorf("decode %s: %s", r.cfg.resolveSignal(r.signal).Encoding, status.Convert(err).Message()))
	}

	err = r.forward(client.NewContext(reserved.AllowCopies(ctx), describeRecord(record)), data, record)
	if isPartial && err == nil { // otherwise the record is read again
		partial.CountAsFailed(accounting.FromContext(ctx), itemUnits[r.signal])
	}
	return err
}

// describeRecord returns the position and the headers of a record as the metadata of a request.
func describeRecord(record *kgo.Record) client.Info {
	metadata := map[string][]string{
		"kafka.topic": {record.Topic}, "kafka.partition": {fmt.Sprint(record.Partition)}, "kafka.offset": {fmt.Sprint(record.Offset)},
	}
	for _, h := range record.Headers {
		metadata[h.Key] = append(metadata[h.Key], string(h.Value))
	}
	return client.Info{Metadata: client.NewMetadata(metadata)}
}
