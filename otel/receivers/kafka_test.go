package receivers

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/collector/consumer/consumererror"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// fuzzEncoding requires that a record is stored or skipped, within the memory that its size allows.
func fuzzEncoding[D any](t *testing.T, value []byte, find func(string) (recordEncoding[D], error), names string) {
	for name := range strings.FieldsSeq(names) {
		e, err := find(name)
		if err != nil {
			t.Fatal(err)
		}
		r := &kafkaReceiver[D]{cfg: &kafkaConfig{}, encoding: e, forward: func(context.Context, D, *kgo.Record) error { return nil }}
		fuzztest.CheckAllocation(t, len(value), func() {
			if err := r.storeRecord(t.Context(), &kgo.Record{Value: value}); err != nil && !consumererror.IsPermanent(err) {
				t.Errorf("%s: the record would block its partition: %v", name, err)
			}
		})
	}
}

func FuzzKafkaRecord(f *testing.F) {
	f.Add([]byte(`[{"traceId": "01", "id": "02", "tags": {"a": "b"}}]`))
	f.Add([]byte(`{"records": [{"time": "2026-03-01T10:00:00Z", "properties": {}}], "resourceSpans": [{}]}`))
	f.Add([]byte("\x0c\x7f\xff\xff\xff"))
	f.Add([]byte("\x0a\x04\x12\x02\x12\x00"))
	f.Fuzz(func(t *testing.T, value []byte) {
		fuzzEncoding(t, value, findMetricsEncoding, "otlp_proto otlp_json")
		fuzzEncoding(t, value, findLogsEncoding, "otlp_proto otlp_json azure_resource_logs raw json text_utf-16")
		fuzzEncoding(t, value, findTracesEncoding, "otlp_proto otlp_json jaeger_proto jaeger_json zipkin_proto zipkin_json zipkin_thrift")
	})
}
