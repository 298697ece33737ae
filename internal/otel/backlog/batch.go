package backlog

import (
	"context"
	"time"
)

// A Batch identifies requests that are sent together. It has the fields of otel.Batch.
type Batch struct {
	Number   uint64        // the same for all parts of a batch
	Wait     time.Duration // for the remaining parts; 0: this is the last
	MaxItems int           // of a request; 0: no limit
}

type batchKey struct{}

// WithBatch returns a context for data that is part of b.
func WithBatch(ctx context.Context, b Batch) context.Context {
	return context.WithValue(ctx, batchKey{}, b)
}
