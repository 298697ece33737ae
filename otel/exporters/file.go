package exporters

import (
	"cmp"
	"context"
	"encoding/binary"
	"iter"

	"github.com/klauspost/compress/zstd"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componentstatus"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/accounting"
)

// File returns the factory of an exporter for files in the Collector's formats. The Collector's
// exporter acknowledges buffered data and truncates its file at each start. This one always appends.
func File() component.Factory {
	return exporter.NewFactory(component.MustNewType("file"), newFileConfig,
		exporter.WithLogs(createFileExporter[exporter.Logs], component.StabilityLevelBeta),
		exporter.WithMetrics(createFileExporter[exporter.Metrics], component.StabilityLevelBeta),
		exporter.WithTraces(createFileExporter[exporter.Traces], component.StabilityLevelBeta))
}

func createFileExporter[E any](_ context.Context, _ exporter.Settings, cfg component.Config) (_ E, err error) {
	e := &fileExporter{cfg: cfg.(*fileConfig)}
	e.writer = fileWriter{rotation: e.cfg.Rotation.Get()}

	if e.cfg.Compression != "" {
		level := zstd.EncoderLevelFromZstd(cmp.Or(int(e.cfg.Parameters.Level), 3))
		e.compressor, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(level))
	}
	return any(e).(E), err
}

type fileExporter struct {
	component.ShutdownFunc
	cfg        *fileConfig
	compressor *zstd.Encoder // may be nil
	writer     fileWriter
	host       component.Host
	ledger     *accounting.Ledger
}

// Start creates the file, so that an invalid path is detected before data arrives.
func (e *fileExporter) Start(ctx context.Context, host component.Host) error {
	e.host = host
	e.ledger = accounting.FromContext(ctx)

	if e.cfg.GroupBy.Enabled {
		return nil
	}
	return e.writer.appendFrame(e.cfg.Path, nil)
}

// Capabilities implements the consumer interfaces.
func (*fileExporter) Capabilities() consumer.Capabilities {
	return consumer.Capabilities{MutatesData: true}
}

// ConsumeLogs implements consumer.Logs.
func (e *fileExporter) ConsumeLogs(_ context.Context, data plog.Logs) error {
	groups := groupResources(e.cfg, data, plog.NewLogs, plog.Logs.ResourceLogs)
	err := groups.writeFiles(e, new(plog.JSONMarshaler).MarshalLogs, new(plog.ProtoMarshaler).MarshalLogs)
	if err == nil {
		groups.countItems(e.ledger, accounting.LogRecords, plog.Logs.LogRecordCount)
	}
	return err
}

// ConsumeMetrics implements consumer.Metrics.
func (e *fileExporter) ConsumeMetrics(_ context.Context, data pmetric.Metrics) error {
	groups := groupResources(e.cfg, data, pmetric.NewMetrics, pmetric.Metrics.ResourceMetrics)
	err := groups.writeFiles(e, new(pmetric.JSONMarshaler).MarshalMetrics, new(pmetric.ProtoMarshaler).MarshalMetrics)
	if err == nil {
		groups.countItems(e.ledger, accounting.DataPoints, pmetric.Metrics.DataPointCount)
	}
	return err
}

// ConsumeTraces implements consumer.Traces.
func (e *fileExporter) ConsumeTraces(_ context.Context, data ptrace.Traces) error {
	groups := groupResources(e.cfg, data, ptrace.NewTraces, ptrace.Traces.ResourceSpans)
	err := groups.writeFiles(e, new(ptrace.JSONMarshaler).MarshalTraces, new(ptrace.ProtoMarshaler).MarshalTraces)
	if err == nil {
		groups.countItems(e.ledger, accounting.Spans, ptrace.Traces.SpanCount)
	}
	return err
}

// encodeFrame returns a request as a line of JSON, or else with a length prefix.
//
//	| length: 4, big-endian | request, compressed or not |
func (e *fileExporter) encodeFrame(request []byte) []byte {
	if e.compressor != nil {
		request = e.compressor.EncodeAll(request, nil)
	} else if e.cfg.Format == "json" {
		return append(request, '\n')
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...)
}

// fileGroups are the parts of one request.
type fileGroups[D any] struct {
	byPath   map[string]D
	rejected D     // the resources without a path
	reason   error // nil if there are none
}

type resourceItem[R any] interface {
	Resource() pcommon.Resource
	MoveTo(R)
}

type resourceList[R any] interface {
	All() iter.Seq2[int, R]
	AppendEmpty() R
	Len() int
}

// groupResources moves the resources of data to the parts for their files.
func groupResources[D any, R resourceItem[R], L resourceList[R]](
	cfg *fileConfig, data D, newData func() D, list func(D) L,
) (g fileGroups[D]) {
	if !cfg.GroupBy.Enabled && list(data).Len() > 0 {
		return fileGroups[D]{byPath: map[string]D{cfg.Path: data}}
	}

	g.byPath = map[string]D{}
	g.rejected = newData()
	for _, r := range list(data).All() {
		name, err := cfg.choosePath(r.Resource())
		part, exists := g.byPath[name]
		if err != nil {
			part = g.rejected
			g.reason = err
		} else if !exists {
			part = newData()
			g.byPath[name] = part
		}

		r.MoveTo(list(part).AppendEmpty())
	}
	return g
}

// countItems corrects the balance, in which all items of a successful call count as converted.
func (g fileGroups[D]) countItems(ledger *accounting.Ledger, unit accounting.Unit, count func(D) int) {
	e := accounting.Entry{Unit: unit}
	if g.reason != nil {
		n := int64(count(g.rejected))
		e.Counts = accounting.Counts{Failed: n, Out: -n, Merged: -n}
		e.Failure.Error = g.reason.Error()
	}

	for _, data := range g.byPath {
		e.Merged -= int64(count(data))
	}

	ledger.Add(e)
}

func (g fileGroups[D]) writeFiles(e *fileExporter, marshal, marshalProto func(D) ([]byte, error)) error {
	if e.cfg.Format == "proto" {
		marshal = marshalProto
	}

	for name, data := range g.byPath {
		request, err := marshal(data)
		if err != nil {
			return consumererror.NewPermanent(err)
		}

		if err := e.writer.appendFrame(name, e.encodeFrame(request)); err != nil {
			componentstatus.ReportStatus(e.host, componentstatus.NewRecoverableErrorEvent(err))
			return err
		}
	}

	componentstatus.ReportStatus(e.host, componentstatus.NewEvent(componentstatus.StatusOK))
	return nil
}
