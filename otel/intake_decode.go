package otel

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"go.opentelemetry.io/collector/receiver/receiverhelper"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/internal/decodesize"
	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/internal/writer"
	"github.com/divvy-collector/divvy/otel/wire"
)

// An encodedRequest is a request of OTLP, from either transport.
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

// maxDecodedBytes is the limit of the memory for the elements of one request. Requests of real
// senders take about five times their length.
const maxDecodedBytes = 512 << 20

// decode reserves the memory of the decoded request, and then decodes it. The error is a status.
func (r encodedRequest) decode(to unmarshaler, message *decodesize.Message, reserved *memory.Reservation) error {
	estimate, unmarshal := message.Estimate, to.UnmarshalProto
	if r.isJSON {
		estimate, unmarshal = decodesize.EstimateJSON, to.UnmarshalJSON
	}
	elements, err := estimate(r.body)
	if most := max(maxDecodedBytes, 8*len(r.body)); err == nil && elements > most {
		err = &memory.Error{Needed: int64(elements), Free: int64(most), TooLarge: true}
	}
	if err == nil {
		err = reserved.Grow(elements + 2*len(r.body)) // the strings, and the record for the queue
	}
	if err == nil {
		err = unmarshal(r.body)
	}
	if err != nil {
		return convertError(err).Err()
	}
	return nil
}

// convertError returns the status for a request that could not be read or decoded.
func convertError(err error) *status.Status {
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		err = fmt.Errorf("the limit is %d bytes; send smaller requests, or raise max_request_body_size", tooLarge.Limit)
	} else if memory.IsExhausted(err) {
		return status.New(codes.Unavailable, err.Error())
	} else if !memory.IsTooLarge(err) {
		return status.New(codes.InvalidArgument, err.Error())
	}
	return status.New(codes.ResourceExhausted, tooLargePrefix+err.Error())
}

// tooLargePrefix distinguishes a request that is too large from one that a rate limit rejects.
const tooLargePrefix = "request body too large: "

// format is what the metrics call both protobuf and JSON, as the library's do.
const format = "protobuf"

// consume decodes a request and passes it on. The error is a status.
func (in *intake) consume(ctx context.Context, r encodedRequest, reserved *memory.Reservation) (err error) {
	if ctx = writer.WithRetryingSender(ctx); !r.isJSON {
		ctx = withReceived(ctx, r.body)
	}
	switch r.signal {
	case wire.Metrics:
		d := pmetricotlp.NewExportRequest()
		if err = r.decode(d, decodesize.OTLPMetrics, reserved); err == nil {
			err = forward(ctx, d.Metrics(), d.Metrics().DataPointCount(), in.metrics.ConsumeMetrics, r.report.StartMetricsOp, r.report.EndMetricsOp)
		}
	case wire.Logs:
		d := plogotlp.NewExportRequest()
		if err = r.decode(d, decodesize.OTLPLogs, reserved); err == nil {
			err = forward(ctx, d.Logs(), d.Logs().LogRecordCount(), in.logs.ConsumeLogs, r.report.StartLogsOp, r.report.EndLogsOp)
		}
	default:
		d := ptraceotlp.NewExportRequest()
		if err = r.decode(d, decodesize.OTLPTraces, reserved); err == nil {
			err = forward(ctx, d.Traces(), d.Traces().SpanCount(), in.traces.ConsumeTraces, r.report.StartTracesOp, r.report.EndTracesOp)
		}
	}
	return refusal(err)
}

// forward passes data with the given number of items to a consumer, and counts the result.
func forward[D any](ctx context.Context, data D, items int, consume func(context.Context, D) error,
	start func(context.Context) context.Context, end func(context.Context, string, int, error),
) error {
	if items == 0 {
		return nil
	}
	ctx = start(ctx)
	err := consume(ctx, data)
	end(ctx, format, items, err)
	return err
}

// refusal returns err as a status of gRPC. Unless it is permanent, the sender tries again.
func refusal(err error) error {
	if err == nil {
		return nil
	}
	if s, ok := status.FromError(err); ok {
		return s.Err()
	}
	if consumererror.IsPermanent(err) {
		return status.Error(codes.Internal, err.Error())
	}
	return status.Error(codes.Unavailable, err.Error())
}
