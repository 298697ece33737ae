package otel

import (
	"context"
	"maps"
	"time"

	"github.com/divvy-collector/divvy/otel/store"
)

// A Batch identifies data that a Store sends together. It is passed in the context, so that the
// batch fills on disk and not in a processor.
type Batch struct {
	Number   uint64        // the same for all parts of a batch
	Wait     time.Duration // for the remaining parts; 0: this is the last
	MaxItems int           // of a request; 0: no limit
}

// WithBatch returns a context for data that is part of b.
func WithBatch(ctx context.Context, b Batch) context.Context {
	return store.WithBatch(ctx, store.Batch(b))
}

// Needs lists the metadata of a sender that an exporter requires, such as the tenant header. A
// Store keeps only this metadata with the data.
type Needs struct {
	Headers    []string          // of the sender's request
	Attributes []string          // set by the authenticator
	Defaults   map[string]string // for the Attributes that a sender lacks
}

// NeedsOf returns the combined Needs of extensions.
func NeedsOf(list []*Extension) (all Needs) {
	all.Defaults = map[string]string{}
	for _, e := range list {
		maps.Copy(all.Defaults, e.Needs.Defaults)
		all.Headers = append(all.Headers, e.Needs.Headers...)
		all.Attributes = append(all.Attributes, e.Needs.Attributes...)
	}
	return all
}
