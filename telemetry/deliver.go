package telemetry

import (
	"context"
	"time"
)

// A Deliverer is a Sink that tracks the delivery of the batches that it has accepted.
type Deliverer interface {
	// Delivered returns nil once the receivers have accepted or rejected all samples appended
	// before the call, so that samples sent later cannot overtake them. Otherwise it returns the
	// reason why that is impossible, or ctx's error.
	Delivered(ctx context.Context) error
}

// Delivered waits until s has delivered the batches appended before the call. If s is not a
// Deliverer, committed batches count as delivered.
func Delivered(ctx context.Context, s Sink) error {
	if d, ok := s.(Deliverer); ok {
		return d.Delivered(ctx)
	}
	return s.Flush(ctx)
}

type lastAppendKey struct{}

// WithLastAppend restricts Delivered to the batches appended up to t, and lets it return while they
// are queued, provided that later batches of other nodes cannot overtake them.
func WithLastAppend(ctx context.Context, t time.Time) context.Context {
	return context.WithValue(ctx, lastAppendKey{}, t)
}

// FindLastAppend returns the time that WithLastAppend has set.
func FindLastAppend(ctx context.Context) (t time.Time, ok bool) {
	t, ok = ctx.Value(lastAppendKey{}).(time.Time)
	return t, ok
}
