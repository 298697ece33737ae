package exporters

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"iter"

	"github.com/gogo/protobuf/jsonpb"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/jaeger"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinv2"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// encodeRecords returns copies of template with the items of a request as their values.
func encodeRecords(r wire.Request, encoding string, template kgo.Record) ([]*kgo.Record, error) {
	if encoding == "otlp_proto" {
		template.Value = bytes.Clone(r.Body) // the client may still hold it after a timeout
		return []*kgo.Record{&template}, nil
	}

	e := &recordEncoder{encoding: encoding, template: template}
	err := supervise.Catch(func() error { // a restart would encode the same request again
		return otel.Input{Logs: e.encodeLogs, Metrics: e.encodeMetrics, Traces: e.encodeTraces}.Decode(context.Background(), r)
	})
	return e.records, err
}

type recordEncoder struct {
	encoding string
	template kgo.Record
	records  []*kgo.Record
}

// addValue adds the result of a marshaler, and returns its error.
func (e *recordEncoder) addValue(value []byte, err error) error {
	record := e.template
	record.Value = value
	e.records = append(e.records, &record)
	return err
}

func (e *recordEncoder) encodeMetrics(_ context.Context, data pmetric.Metrics) error {
	return e.addValue(new(pmetric.JSONMarshaler).MarshalMetrics(data))
}

func (e *recordEncoder) encodeLogs(_ context.Context, data plog.Logs) (err error) {
	if e.encoding == "otlp_json" {
		return e.addValue(new(plog.JSONMarshaler).MarshalLogs(data))
	}

	for record := range iterateRecords(data) {
		switch body := record.Body().AsRaw().(type) {
		case nil:
			return errors.New("the encoding raw needs a body")
		case []byte:
			_ = e.addValue(body, nil)
		default:
			err = cmp.Or(err, e.addValue(json.Marshal(body)))
		}
	}
	return err
}

func (e *recordEncoder) encodeTraces(_ context.Context, data ptrace.Traces) (err error) {
	switch e.encoding {
	case "otlp_json":
		return e.addValue(new(ptrace.JSONMarshaler).MarshalTraces(data))
	case "zipkin_proto":
		return e.addValue(zipkinv2.NewProtobufTracesMarshaler().MarshalTraces(data))
	case "zipkin_json":
		return e.addValue(zipkinv2.NewJSONTracesMarshaler().MarshalTraces(data))
	}

	hasKey := e.template.Key != nil
	for _, batch := range jaeger.ProtoFromTraces(data) {
		for _, span := range batch.Spans {
			span.Process = batch.Process
			if !hasKey {
				e.template.Key = []byte(span.TraceID.String())
			}

			if e.encoding == "jaeger_proto" {
				err = cmp.Or(err, e.addValue(span.Marshal()))
				continue
			}
			text, failed := new(jsonpb.Marshaler).MarshalToString(span)
			err = cmp.Or(err, e.addValue([]byte(text), failed))
		}
	}
	return err
}

func iterateRecords(data plog.Logs) iter.Seq[plog.LogRecord] {
	return func(yield func(plog.LogRecord) bool) {
		for _, resource := range data.ResourceLogs().All() {
			for _, scope := range resource.ScopeLogs().All() {
				for _, record := range scope.LogRecords().All() {
					if !yield(record) {
						return
					}
				}
			}
		}
	}
}
