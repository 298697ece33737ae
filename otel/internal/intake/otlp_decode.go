package intake

import (
	"context"

	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"go.opentelemetry.io/collector/receiver/receiverhelper"

	"github.com/divvy-collector/divvy/internal/decodesize"
	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/internal/otel/otlpjson"
	"github.com/divvy-collector/divvy/internal/otelserver"
	"github.com/divvy-collector/divvy/internal/writer"
	"github.com/divvy-collector/divvy/otel/internal/connect"
	"github.com/divvy-collector/divvy/otel/wire"
)

// An encodedRequest is an OTLP request from either transport.
type encodedRequest struct {
	signal wire.Signal
	body   []byte
	isJSON bool
	report *receiverhelper.ObsReport
}

// An unmarshaler is the decoded request of one signal.
type unmarshaler interface {
	UnmarshalProto([]byte) error
	UnmarshalJSON([]byte) error
}

// decode reserves the memory of the decoded request, and then decodes it. The error is a status.
func (r encodedRequest) decode(to unmarshaler, message *decodesize.Message, reserved *memory.Reservation) error {
	estimate, unmarshal := message.Estimate, to.UnmarshalProto
	if r.isJSON {
		estimate, unmarshal = decodesize.EstimateJSON, to.UnmarshalJSON
		r.body = otlpjson.RemoveNulls(r.body)
	}
	if err := otelserver.ReserveDecoded(reserved, r.body, estimate); err != nil {
		return err
	}
	if err := unmarshal(r.body); err != nil {
		return otelserver.ConvertError(err).Err()
	}
	return nil
}

// validate returns r for a Forwarder, with an estimator of its decoded size. That is nil if r must
// be decoded.
func (r encodedRequest) validate() (request wire.Request, estimate func([]byte) (int, error)) {
	if r.isJSON {
		return request, nil
	}
	request, bytes, ok := wire.Validate(r.signal, r.body)
	switch {
	case !ok:
		return request, nil
	case bytes > maxRoughBytes:
		return request, connect.SelectBySignal(r.signal, decodesize.OTLPMetrics, decodesize.OTLPLogs, decodesize.OTLPTraces).Estimate
	}
	return request, func([]byte) (int, error) { return bytes, nil }
}

// maxRoughBytes is the size from which a reservation is worth a second pass for a closer estimate.
const maxRoughBytes = 16 << 20

// formatLabel is the format in metrics for both protobuf and JSON, as in the collector's receiver.
const formatLabel = "protobuf"

// consumeRequest forwards a request, and decodes it first unless it passes wire.Validate. The error
// is a status.
func (in *otlpReceiver) consumeRequest(ctx context.Context, r encodedRequest, reserved *memory.Reservation) (err error) {
	ctx = writer.WithRetryingSender(ctx)
	if next, ok := connect.SelectBySignal[any](r.signal, in.metrics, in.logs, in.traces).(connect.Forwarder); ok {
		if request, estimate := r.validate(); estimate != nil {
			if err := otelserver.ReserveDecoded(reserved, r.body, estimate); err != nil { // a later component may decode it
				return err
			}
			start := connect.SelectBySignal(r.signal, r.report.StartMetricsOp, r.report.StartLogsOp, r.report.StartTracesOp)
			end := connect.SelectBySignal(r.signal, r.report.EndMetricsOp, r.report.EndLogsOp, r.report.EndTracesOp)
			return otelserver.ConvertConsumerError(forwardAndCount(reserved.AllowCopies(ctx), request, request.Items, next.Forward, start, end))
		}
	}
	switch r.signal {
	case wire.Metrics:
		d := pmetricotlp.NewExportRequest()
		if err = r.decode(d, decodesize.OTLPMetrics, reserved); err == nil {
			err = forwardAndCount(reserved.AllowCopies(ctx), d.Metrics(), d.Metrics().DataPointCount(), in.metrics.ConsumeMetrics, r.report.StartMetricsOp, r.report.EndMetricsOp)
		}
	case wire.Logs:
		d := plogotlp.NewExportRequest()
		if err = r.decode(d, decodesize.OTLPLogs, reserved); err == nil {
			err = forwardAndCount(reserved.AllowCopies(ctx), d.Logs(), d.Logs().LogRecordCount(), in.logs.ConsumeLogs, r.report.StartLogsOp, r.report.EndLogsOp)
		}
	default:
		d := ptraceotlp.NewExportRequest()
		if err = r.decode(d, decodesize.OTLPTraces, reserved); err == nil {
			err = forwardAndCount(reserved.AllowCopies(ctx), d.Traces(), d.Traces().SpanCount(), in.traces.ConsumeTraces, r.report.StartTracesOp, r.report.EndTracesOp)
		}
	}
	return otelserver.ConvertConsumerError(err)
}

// forwardAndCount passes data with the given number of items to a consumer, and counts the result.
func forwardAndCount[D any](ctx context.Context, data D, items int, consume func(context.Context, D) error,
	start func(context.Context) context.Context, end func(context.Context, string, int, error),
) error {
	if items == 0 {
		return nil
	}
	ctx = start(ctx)
	err := consume(ctx, data)
	end(ctx, formatLabel, items, err)
	return err
}
