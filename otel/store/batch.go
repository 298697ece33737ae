package store

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/otel/wire"
)

// A Batch identifies data that a Store sends together. It is passed in the context, so that the
// batch fills on disk and not in a processor.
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

// Batching holds the settings of an exporter that forms its own batches. The zero value forms none.
type Batching struct {
	Timeout time.Duration // after which a batch is sent regardless of its size
	MinSize int           // at which a batch is sent at once
	MaxSize int           // of a request; 0: no limit
	InBytes bool          // the sizes count bytes instead of items
}

func (b Batching) isEnabled() bool { return b.Timeout > 0 }

// limits returns the maximum size of a request.
func (b Batching) limits() (items, bytes int) {
	limit := min(cmp.Or(b.MaxSize, math.MaxInt32), math.MaxInt32)
	if b.InBytes {
		return math.MaxInt32, limit
	}
	return limit, math.MaxInt32
}

// mustSplit reports whether r exceeds the limits. A single item is sent regardless of its size.
func (b Batching) mustSplit(r wire.Request) bool {
	items, bytes := b.limits()
	return r.Items > 1 && (r.Items > items || len(r.Body) > bytes)
}

// An openBatch assigns requests to batches. It is safe for concurrent use.
type openBatch struct {
	mu       sync.Mutex
	number   uint64
	size     int
	deadline time.Time
}

// add returns the batch of r.
func (o *openBatch) add(b Batching, r wire.Request, now time.Time) Batch {
	o.mu.Lock()
	defer o.mu.Unlock()

	if !now.Before(o.deadline) {
		o.number++
		o.size = 0
		o.deadline = now.Add(b.Timeout)
	}

	if b.InBytes {
		o.size += len(r.Body)
	} else {
		o.size += r.Items
	}
	if o.size >= b.MinSize {
		o.deadline = time.Time{}
	}

	items, _ := b.limits()
	return Batch{Number: o.number, Wait: max(o.deadline.Sub(now), 0), MaxItems: items}
}
