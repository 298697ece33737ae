package exporters

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/kafkaexporter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/batchpersignal"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/pdatautil"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// A recordBatch holds the Kafka records of one request.
type recordBatch struct {
	cfg      *kafkaexporter.Config
	encoding string
	template kgo.Record // has the default topic and key, and the headers
	topicKey string     // the attribute of a resource that replaces the topic; may be empty

	records    []*kgo.Record
	sources    map[*kgo.Record]wire.Request // of the records that may have several items
	dropped    int                          // items that cannot be written
	dropReason error
}

func newRecordBatch(cfg *kafkaexporter.Config, signal wire.Signal, sender client.Metadata) *recordBatch {
	signalCfg := map[wire.Signal]kafkaexporter.SignalConfig{
		wire.Logs:    cfg.Logs,
		wire.Metrics: cfg.Metrics,
		wire.Traces:  cfg.Traces,
	}[signal]
	b := &recordBatch{
		cfg:      cfg,
		encoding: signalCfg.Encoding,
		template: kgo.Record{Topic: signalCfg.Topic},
		topicKey: cfg.TopicFromAttribute,
		sources:  map[*kgo.Record]wire.Request{},
	}

	if topic := cmp.Or(sender.Get(signalCfg.TopicFromMetadataKey)...); topic != "" {
		b.template.Topic = topic
		b.topicKey = ""
	}
	if key := cmp.Or(sender.Get(signalCfg.MessageKeyFromMetadataKey)...); key != "" {
		b.template.Key = []byte(key)
	}

	for _, h := range cfg.RecordHeaders {
		b.template.Headers = append(b.template.Headers, kgo.RecordHeader{Key: h.Name, Value: []byte(h.Value)})
	}
	for _, name := range cfg.IncludeMetadataKeys {
		for _, value := range sender.Get(name) {
			b.template.Headers = append(b.template.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
		}
	}
	return b
}

// addRequest splits a request by topic and key. It decodes the request only if they depend on its
// contents.
func (b *recordBatch) addRequest(r wire.Request) error {
	c := b.cfg
	isPartitioned := c.PartitionTracesByID || c.PartitionLogsByTraceID ||
		c.PartitionLogsByResourceAttributes || c.PartitionMetricsByResourceAttributes
	if b.topicKey == "" && !isPartitioned {
		b.addPart(r, b.template)
		return nil
	}
	return otel.Input{Logs: b.addLogs, Metrics: b.addMetrics, Traces: b.addTraces}.Decode(context.Background(), r)
}

// routeResource returns the record for the items of a resource, without its value.
func (b *recordBatch) routeResource(r pcommon.Resource, isKey bool) kgo.Record {
	record := b.template
	if topic, ok := r.Attributes().Get(b.topicKey); ok && b.topicKey != "" {
		record.Topic = cmp.Or(topic.Str(), record.Topic)
	}
	if isKey {
		record.Key = new(pdatautil.MapHash(r.Attributes()))[:]
	}
	return record
}

func (b *recordBatch) addMetrics(_ context.Context, data pmetric.Metrics) error {
	for _, r := range data.ResourceMetrics().All() {
		record := b.routeResource(r.Resource(), b.cfg.PartitionMetricsByResourceAttributes)
		part := pmetric.NewMetrics()
		r.MoveTo(part.ResourceMetrics().AppendEmpty())
		body, _ := new(pmetric.ProtoMarshaler).MarshalMetrics(part) // it cannot fail
		b.addPart(wire.Request{Signal: wire.Metrics, Items: part.DataPointCount(), Body: body}, record)
	}
	return nil
}

func (b *recordBatch) addLogs(_ context.Context, data plog.Logs) error {
	for _, r := range data.ResourceLogs().All() {
		record := b.routeResource(r.Resource(), b.cfg.PartitionLogsByResourceAttributes)
		parts := []plog.Logs{plog.NewLogs()}
		r.MoveTo(parts[0].ResourceLogs().AppendEmpty())
		if b.cfg.PartitionLogsByTraceID {
			parts = batchpersignal.SplitLogs(parts[0])
		}

		for _, part := range parts {
			if b.cfg.PartitionLogsByTraceID {
				record.Key = encodeTraceKey(part.ResourceLogs().At(0).ScopeLogs().At(0).LogRecords().At(0).TraceID())
			}
			body, _ := new(plog.ProtoMarshaler).MarshalLogs(part)
			b.addPart(wire.Request{Signal: wire.Logs, Items: part.LogRecordCount(), Body: body}, record)
		}
	}
	return nil
}

func (b *recordBatch) addTraces(_ context.Context, data ptrace.Traces) error {
	for _, r := range data.ResourceSpans().All() {
		record := b.routeResource(r.Resource(), false)
		parts := []ptrace.Traces{ptrace.NewTraces()}
		r.MoveTo(parts[0].ResourceSpans().AppendEmpty())
		if b.cfg.PartitionTracesByID {
			parts = batchpersignal.SplitTraces(parts[0])
		}

		for _, part := range parts {
			if b.cfg.PartitionTracesByID {
				record.Key = encodeTraceKey(part.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).TraceID())
			}
			body, _ := new(ptrace.ProtoMarshaler).MarshalTraces(part)
			b.addPart(wire.Request{Signal: wire.Traces, Items: part.SpanCount(), Body: body}, record)
		}
	}
	return nil
}

// encodeTraceKey returns nil for the empty ID, so that items without a trace use all partitions.
func encodeTraceKey(id pcommon.TraceID) []byte { return append([]byte(nil), id.String()...) }

// batchOverhead exceeds the headers of a batch and of its only record.
const batchOverhead = 128

var errTooLarge = errors.New("an item exceeds max_message_bytes")

func isTooLarge(err error) bool {
	return err == errTooLarge || errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// addPart encodes items with one topic and key. It halves them until they fit, and drops a single
// item that cannot be written.
func (b *recordBatch) addPart(r wire.Request, template kgo.Record) {
	if r.Items == 0 {
		return
	}

	maxBytes := b.cfg.Producer.MaxMessageBytes - batchOverhead
	for _, h := range template.Headers {
		maxBytes -= len(h.Key) + len(h.Value) + 2*binary.MaxVarintLen32
	}

	records, err := encodeRecords(r, b.encoding, template)
	if slices.ContainsFunc(records, func(r *kgo.Record) bool { return len(r.Key)+len(r.Value) > maxBytes }) {
		err = errTooLarge
	}

	if len(records) == 1 && err == nil {
		b.sources[records[0]] = r
	}

	if err == nil {
		b.records = append(b.records, records...)
	} else if halves := r.Halve(); len(halves) > 1 {
		b.addPart(halves[0], template)
		b.addPart(halves[1], template)
	} else {
		b.dropped += r.Items
		b.dropReason = err
	}
}

// divideRecord returns the records for the halves of one that a broker has rejected. It drops the
// record if smaller ones are impossible or would not help.
func (b *recordBatch) divideRecord(record *kgo.Record, cause error) []*kgo.Record {
	source := b.sources[record]
	if source.Items < 2 || !isTooLarge(cause) {
		b.dropped += max(source.Items, 1)
		b.dropReason = fmt.Errorf("write to topic %s: %w", record.Topic, cause)
		return nil
	}

	b.records = nil
	for _, half := range source.Halve() {
		b.addPart(half, *record)
	}
	return b.records
}
