package receivers

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gogo/protobuf/jsonpb"
	model "github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/azure"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/jaeger"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinv2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.uber.org/zap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"

	"github.com/divvy-collector/divvy/base/decodesize"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

// A recordEncoding decodes the value of a Kafka record.
type recordEncoding[D any] struct {
	estimate func([]byte) (int, error) // see package decodesize
	decode   func([]byte) (D, error)
}

func findEncoding[D any](name string, known map[string]recordEncoding[D]) (recordEncoding[D], error) {
	e, ok := known[name]
	if !ok {
		return e, fmt.Errorf("encoding %q is not known; use %s", name, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
	}
	return e, nil
}

func findMetricsEncoding(name string) (recordEncoding[pmetric.Metrics], error) {
	return findEncoding(name, map[string]recordEncoding[pmetric.Metrics]{
		"otlp_proto": {decodesize.OTLPMetrics.Estimate, skipInvalid(wire.Metrics.Prune, new(pmetric.ProtoUnmarshaler).UnmarshalMetrics)},
		"otlp_json":  {decodesize.EstimateJSON, otlpjson.Tolerate(new(pmetric.JSONUnmarshaler).UnmarshalMetrics)},
	})
}

func findTracesEncoding(name string) (recordEncoding[ptrace.Traces], error) {
	unmarshalJSON := func(s *model.Span, text []byte) error { return jsonpb.Unmarshal(bytes.NewReader(text), s) }
	return findEncoding(name, map[string]recordEncoding[ptrace.Traces]{
		"otlp_proto":    {decodesize.OTLPTraces.Estimate, skipInvalid(wire.Traces.Prune, new(ptrace.ProtoUnmarshaler).UnmarshalTraces)},
		"otlp_json":     {decodesize.EstimateJSON, otlpjson.Tolerate(new(ptrace.JSONUnmarshaler).UnmarshalTraces)},
		"jaeger_proto":  {jaegerRequest[1].Inner[1].Inner.Estimate, newJaegerDecoder((*model.Span).Unmarshal)},
		"jaeger_json":   {estimateZipkinJSON, newJaegerDecoder(unmarshalJSON)},
		"zipkin_proto":  newZipkinProto(false, false),
		"zipkin_json":   newZipkinJSON(zipkinv2.NewJSONTracesUnmarshaler(false)),
		"zipkin_thrift": newZipkinThrift(),
	})
}

// newJaegerDecoder returns a decoder for records with one span each.
func newJaegerDecoder(unmarshal func(*model.Span, []byte) error) func([]byte) (ptrace.Traces, error) {
	return func(value []byte) (ptrace.Traces, error) {
		var s model.Span
		if err := unmarshal(&s, value); err != nil {
			return ptrace.Traces{}, err
		}
		return jaeger.ProtoToTraces([]*model.Batch{{Process: s.Process, Spans: []*model.Span{&s}}})
	}
}

func findLogsEncoding(name string) (recordEncoding[plog.Logs], error) {
	estimateText := func(value []byte) (int, error) { return 3 * len(value), nil }
	charset := unicode.UTF8
	if label, ok := strings.CutPrefix(name, "text_"); ok {
		if found, err := htmlindex.Get(label); err == nil {
			name, charset = "text", found
		}
	}

	return findEncoding(name, map[string]recordEncoding[plog.Logs]{
		"otlp_proto":          {decodesize.OTLPLogs.Estimate, skipInvalid(wire.Logs.Prune, new(plog.ProtoUnmarshaler).UnmarshalLogs)},
		"otlp_json":           {decodesize.EstimateJSON, otlpjson.Tolerate(new(plog.JSONUnmarshaler).UnmarshalLogs)},
		"azure_resource_logs": {decodesize.EstimateJSON, decodeAzureLogs},
		"raw":                 {estimateText, newBodyDecoder(func(value []byte) (any, error) { return value, nil })},
		"text":                {estimateText, newBodyDecoder(func(value []byte) (any, error) { return charset.NewDecoder().String(string(value)) })},
		"json": {decodesize.EstimateJSON, newBodyDecoder(func(value []byte) (body any, err error) {
			err = json.Unmarshal(value, &body)
			return body, err
		})},
	})
}

func decodeAzureLogs(value []byte) (plog.Logs, error) {
	var message struct{ Records json.RawMessage }
	if err := json.Unmarshal(value, &message); err != nil {
		return plog.Logs{}, err
	}

	return skipInvalid(pruneJSONList, func(list []byte) (plog.Logs, error) {
		var records []struct{}
		if err := json.Unmarshal(list, &records); err != nil {
			return plog.Logs{}, errors.New(`"records" is not a list of objects`)
		}

		data, err := azure.ResourceLogsUnmarshaler{Logger: zap.NewNop()}.UnmarshalLogs(fmt.Appendf(nil, `{"records":%s}`, list))
		if err == nil && data.LogRecordCount() < len(records) { // the library only logs this
			err = errors.New("a resource log has no valid time")
		}
		return data, err
	})(message.Records)
}

// newBodyDecoder returns a decoder for records that are the body of one log record.
func newBodyDecoder(parse func([]byte) (any, error)) func([]byte) (plog.Logs, error) {
	return func(value []byte) (plog.Logs, error) {
		body, err := parse(value)
		data := plog.NewLogs()
		record := data.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
		record.SetObservedTimestamp(pcommon.NewTimestampFromTime(time.Now()))
		return data, cmp.Or(err, record.Body().FromRaw(body))
	}
}
