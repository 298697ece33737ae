package receivers

import (
	"context"
	"errors"

	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"go.opentelemetry.io/collector/receiver/receiverhelper"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/decodesize"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/servers"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

// An otlpRequest is an OTLP request from either transport.
type otlpRequest struct {
	signal wire.Signal
	body   []byte
	isJSON bool
	report *receiverhelper.ObsReport
}

// An exportRequest is the decoded request of one signal.
type exportRequest interface {
	UnmarshalProto([]byte) error
	UnmarshalJSON([]byte) error
}

// decodeOTLP reserves the memory of the decoded request, and then decodes it. invalid is nil
// unless items were left out. The error is a status.
func decodeOTLP[R exportRequest](
	r otlpRequest, newRequest func() R, message *decodesize.Message, reserved *memory.Reservation,
) (decoded R, invalid *otlpjson.PartialError, err error) {
	estimate := message.Estimate
	if r.isJSON {
		estimate = decodesize.EstimateJSON
	}
	if err := servers.ReserveDecoded(reserved, r.body, estimate); err != nil {
		return decoded, nil, err
	}

	decode := skipInvalid(r.signal.Prune, func(body []byte) (R, error) {
		request := newRequest()
		return request, request.UnmarshalProto(body)
	})
	if r.isJSON {
		decode = otlpjson.Tolerate(func(text []byte) (R, error) {
			request := newRequest()
			return request, request.UnmarshalJSON(text)
		})
	}

	decoded, err = decode(r.body)
	invalid, isPartial := errors.AsType[*otlpjson.PartialError](err)
	if err != nil && !isPartial {
		return decoded, nil, otel.ConvertRequestError(err).Err()
	}
	return decoded, invalid, nil
}

// encodeResponse returns the response to an accepted request in protobuf. All signals have the same
// field numbers. invalid may be nil.
func encodeResponse(invalid *otlpjson.PartialError) []byte {
	if invalid == nil {
		return nil
	}

	response := plogotlp.NewExportResponse()
	response.PartialSuccess().SetRejectedLogRecords(int64(invalid.Items))
	response.PartialSuccess().SetErrorMessage(invalid.Error())
	body, _ := response.MarshalProto() // it cannot fail
	return body
}

// validate returns r for a Forwarder, with an estimator of its decoded size. That is nil if r must
// be decoded.
func (r otlpRequest) validate() (request wire.Request, estimate func([]byte) (int, error)) {
	if r.isJSON {
		return request, nil
	}

	request, bytes, ok := wire.Validate(r.signal, r.body)
	switch {
	case !ok:
		return request, nil
	case bytes > maxRoughBytes:
		message := otel.SelectBySignal(r.signal, decodesize.OTLPMetrics, decodesize.OTLPLogs, decodesize.OTLPTraces)
		return request, message.Estimate
	}
	return request, func([]byte) (int, error) { return bytes, nil }
}

// maxRoughBytes is the size from which a reservation is worth a second pass for a closer estimate.
const maxRoughBytes = 16 << 20

// formatLabel is the format in metrics for both protobuf and JSON, as in the collector's receiver.
const formatLabel = "protobuf"

// consumeRequest forwards a request, and decodes it first unless it passes wire.Validate. invalid is
// nil unless items were left out. The error is a status.
func (in *otlpReceiver) consumeRequest(
	ctx context.Context, r otlpRequest, reserved *memory.Reservation,
) (invalid *otlpjson.PartialError, err error) {
	ctx = telemetry.WithSender(ctx)

	if next, ok := otel.SelectBySignal[any](r.signal, in.metrics, in.logs, in.traces).(otel.Forwarder); ok {
		if request, estimate := r.validate(); estimate != nil {
			// A later component may decode the request.
			if err := servers.ReserveDecoded(reserved, r.body, estimate); err != nil {
				return nil, err
			}

			start := otel.SelectBySignal(r.signal, r.report.StartMetricsOp, r.report.StartLogsOp, r.report.StartTracesOp)
			end := otel.SelectBySignal(r.signal, r.report.EndMetricsOp, r.report.EndLogsOp, r.report.EndTracesOp)
			err = forwardAndCount(reserved.AllowCopies(ctx), request, request.Items, next.Forward, start, end)
			return nil, servers.ConvertConsumerError(err)
		}
	}

	invalid, err = in.consumeDecoded(ctx, r, reserved)
	if invalid != nil && err == nil {
		invalid.CountAsFailed(accounting.FromContext(in.Context()), otel.FindUnit(r.signal))
	}
	return invalid, servers.ConvertConsumerError(err)
}

func (in *otlpReceiver) consumeDecoded(
	ctx context.Context, r otlpRequest, reserved *memory.Reservation,
) (*otlpjson.PartialError, error) {
	switch r.signal {
	case wire.Metrics:
		request, invalid, err := decodeOTLP(r, pmetricotlp.NewExportRequest, decodesize.OTLPMetrics, reserved)
		if err != nil {
			return nil, err
		}
		d := request.Metrics()
		return invalid, forwardAndCount(reserved.AllowCopies(ctx), d, d.DataPointCount(),
			in.metrics.ConsumeMetrics, r.report.StartMetricsOp, r.report.EndMetricsOp)

	case wire.Logs:
		request, invalid, err := decodeOTLP(r, plogotlp.NewExportRequest, decodesize.OTLPLogs, reserved)
		if err != nil {
			return nil, err
		}
		d := request.Logs()
		return invalid, forwardAndCount(reserved.AllowCopies(ctx), d, d.LogRecordCount(),
			in.logs.ConsumeLogs, r.report.StartLogsOp, r.report.EndLogsOp)

	default:
		request, invalid, err := decodeOTLP(r, ptraceotlp.NewExportRequest, decodesize.OTLPTraces, reserved)
		if err != nil {
			return nil, err
		}
		d := request.Traces()
		return invalid, forwardAndCount(reserved.AllowCopies(ctx), d, d.SpanCount(),
			in.traces.ConsumeTraces, r.report.StartTracesOp, r.report.EndTracesOp)
	}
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
