package otel

import (
	"context"
	"errors"
	"slices"

	"go.opentelemetry.io/collector/consumer/consumererror"

	"github.com/divvy-collector/divvy/base/memory"
)

// A sendFunc passes data to a target.
type sendFunc[D any] = func(*Gate, context.Context, D) error

// fanOut sends data to all targets. Targets may modify data, so the last one gets the original and
// the others get copies.
func fanOut[D interface{ CopyTo(D) }](
	ctx context.Context, data D, empty func() D, to []*Gate, send sendFunc[D],
) error {
	if len(to) > 1 {
		reserved, err := memory.ReserveCopy(ctx) // one copy exists at a time
		if err != nil {
			return downstreamError{ConvertRequestError(err).Err()}
		}
		defer reserved.Release()
	}

	send = skipAccepted(ctx, send)
	var errs []error
	for i, target := range to {
		part := data
		if i < len(to)-1 {
			part = empty()
			data.CopyTo(part)
		}
		if err := send(target, ctx, part); err != nil {
			errs = append(errs, err)
		}
	}
	return joinDownstream(errs)
}

// joinDownstream returns the errors of several targets as one, or nil.
func joinDownstream(errs []error) error {
	if len(errs) == 0 {
		return nil
	}

	all := errors.Join(errs...)
	isTemporary := func(err error) bool { return !consumererror.IsPermanent(err) }
	if len(errs) < 2 || !slices.ContainsFunc(errs, isTemporary) {
		return downstreamError{all}
	}

	// Without the wrapped errors, one permanent error does not make the result permanent.
	return downstreamError{errors.New(all.Error())}
}

// A downstreamError is the error of a target, as returned to the sending component.
type downstreamError struct{ error }

// Unwrap returns the error of the target.
func (d downstreamError) Unwrap() error { return d.error }

// MakeErrorsPermanent returns a processor whose own errors are permanent: a statement that fails on
// some data fails on it again, so the sender would retry for ever.
func MakeErrorsPermanent[D any](process func(context.Context, D) error) func(context.Context, D) error {
	if process == nil {
		return nil
	}

	return func(ctx context.Context, data D) error {
		err := process(ctx, data)
		_, isDownstream := errors.AsType[downstreamError](err)
		if err == nil || isDownstream || isMemoryError(err) {
			return err
		}
		return consumererror.NewPermanent(err)
	}
}
