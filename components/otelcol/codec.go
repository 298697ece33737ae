package otelcol

import (
	"cmp"
	"context"

	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

// Codec lets divvy try and divvy fleet plan use c without importing this package.
func (c Consumer) Codec() otlpjson.Codec { return jsonCodec{c.Door} }

// A jsonCodec is the otlpjson.Codec of a gate.
type jsonCodec struct{ gate *otel.Gate }

func (c jsonCodec) Decode(request []byte) (func(context.Context) error, error) {
	request = otlpjson.RemoveNulls(request)
	traces, err1 := new(ptrace.JSONUnmarshaler).UnmarshalTraces(request)
	records, err2 := new(plog.JSONUnmarshaler).UnmarshalLogs(request)
	metrics, err3 := new(pmetric.JSONUnmarshaler).UnmarshalMetrics(request)

	switch err := cmp.Or(err1, err2, err3); {
	case err != nil:
		return nil, err
	case traces.SpanCount() > 0:
		return func(ctx context.Context) error { return c.gate.Traces(ctx, traces) }, nil
	case records.LogRecordCount() > 0:
		return func(ctx context.Context) error { return c.gate.Logs(ctx, records) }, nil
	case metrics.MetricCount() > 0:
		return func(ctx context.Context) error { return c.gate.Metrics(ctx, metrics) }, nil
	}
	return nil, otlpjson.ErrNoItems
}

func (jsonCodec) NewInput(record func(request []byte) error) otlpjson.Input {
	recordEncoded := func(request []byte, err error) error {
		if err != nil {
			return err
		}
		return record(request)
	}

	gate := otel.NewGate("the output")
	gate.Open(otel.Input{
		Metrics: func(_ context.Context, d pmetric.Metrics) error {
			return recordEncoded(new(pmetric.JSONMarshaler).MarshalMetrics(d))
		},
		Logs: func(_ context.Context, d plog.Logs) error {
			return recordEncoded(new(plog.JSONMarshaler).MarshalLogs(d))
		},
		Traces: func(_ context.Context, d ptrace.Traces) error {
			return recordEncoded(new(ptrace.JSONMarshaler).MarshalTraces(d))
		},
	})
	return Consumer{Door: gate}
}
