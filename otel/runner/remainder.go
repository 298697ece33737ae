package runner

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/instrument"
)

// The backoff for the remainder of a request. It starts low, because the receiver has just accepted data.
const (
	minRemainderBackoff = time.Second
	maxRemainderBackoff = 30 * time.Second
)

// A remainderError is a consumererror.Metrics, Logs or Traces. It has the data that was not delivered.
type remainderError[D any] interface {
	error
	Data() D
}

// exportWithRemainder calls export with data. Once a part has been delivered, it retries the remainder
// itself, because the queue would repeat the whole request.
func exportWithRemainder[D any](
	ctx context.Context, log *zap.Logger, data D, export func(context.Context, D) error,
) error {
	total := otel.CountItems(data)
	remaining := total
	retry := backoff.Backoff{Min: minRemainderBackoff, Max: maxRemainderBackoff}

	for {
		err := export(ctx, data)
		if remainder, ok := errors.AsType[remainderError[D]](err); ok {
			data = remainder.Data()
			remaining = otel.CountItems(data)
		}

		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil: // some exporters report a cancellation as permanent
			return errors.New(err.Error())
		case remaining >= total:
			return err
		case consumererror.IsPermanent(err):
			return otel.PartialError{Err: err, Rejected: remaining}
		}

		log.Info(instrument.ExportRetried, zap.Error(err))
		if !backoff.Sleep(ctx, max(retry.Next(), otel.FindRetryAfter(err))) {
			return err
		}
	}
}
