package telemetry

import "context"

// This file marks the data of a request whose sender retries after an error. Such data is
// never kept in memory only: while the disk is full, a writer delivers it directly or fails.

type senderKey struct{}

// WithSender returns the context for the data of such a request.
func WithSender(ctx context.Context) context.Context {
	return context.WithValue(ctx, senderKey{}, true)
}

// HasSender reports whether ctx derives from WithSender.
func HasSender(ctx context.Context) bool { return ctx.Value(senderKey{}) != nil }
