package component

import "context"

// alloyMemoryAddr is Alloy's in-memory address of its own HTTP server. Existing configurations use
// it, so it connects to this collector too.
const alloyMemoryAddr = "alloy.internal:12345"

// IsMemoryAddr reports whether Dial connects to the collector itself for addr.
func (e Env) IsMemoryAddr(addr string) bool { return addr == e.MemoryAddr || addr == alloyMemoryAddr }

type untrustedKey struct{}

// WithUntrustedClient marks a request to a Server as coming from an anonymous client on the
// network. Such a client must not choose where the instance sends its credentials.
func WithUntrustedClient(ctx context.Context) context.Context {
	return context.WithValue(ctx, untrustedKey{}, true)
}

// HasUntrustedClient reports whether WithUntrustedClient has marked ctx.
func HasUntrustedClient(ctx context.Context) bool { return ctx.Value(untrustedKey{}) != nil }
