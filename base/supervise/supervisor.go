// Package supervise keeps a panic in a component from crashing the process.
//
// The pipeline gives each component a Supervisor, in the context of its Run. The component starts
// its goroutines in one of two ways:
//
//	Group     background work; a panic is reported, and the component restarts
//	Parallel  parts of one call; a panic continues in the caller
//
// Work for a single request, connection or scrape runs in Supervisor.Call. A panic there is
// reported and fails only that work, so that one sender cannot keep a component restarting.
//
// Invariant: a panic is reported once, with the stack of its origin.
//
// Limitations: fatal errors of the runtime cannot be recovered, nor can panics in goroutines that
// a library starts.
package supervise

import (
	"context"
	"log/slog"
	"net/http"
)

// A Supervisor receives the panics of one component. It is safe for concurrent use. A nil
// Supervisor lets them propagate.
type Supervisor struct {
	log     *slog.Logger
	onPanic func(p *Panic, restart bool)
}

// New returns a Supervisor that logs each panic and passes it to onPanic, which must not block.
func New(log *slog.Logger, onPanic func(p *Panic, restart bool)) *Supervisor {
	return &Supervisor{log: log, onPanic: onPanic}
}

type contextKey struct{}

// NewContext returns a context that carries s.
func NewContext(ctx context.Context, s *Supervisor) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

// FromContext returns the Supervisor of ctx, or nil.
func FromContext(ctx context.Context) *Supervisor {
	s, _ := ctx.Value(contextKey{}).(*Supervisor)
	return s
}

// Recover must be deferred. It stops a panic and triggers a restart of the component.
func (s *Supervisor) Recover() {
	if s == nil {
		return
	}
	if value := recover(); value != nil {
		s.report(NewPanic(value), true)
	}
}

// Catch returns the error of f, or its panic as a *Panic. It does not report the panic.
func Catch(f func() error) error { return (*Supervisor)(nil).Call(f) }

// Call is like Catch, and reports the panic unless s is nil. The component does not restart.
func (s *Supervisor) Call(f func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			p := NewPanic(value)
			s.Report(p)
			err = p
		}
	}()
	return f()
}

// Report reports a panic that has been caught. The component does not restart.
func (s *Supervisor) Report(p *Panic) { s.report(p, false) }

// Handle returns a handler that reports the panics of next, and then aborts the request. The
// context of the request carries s.
func (s *Supervisor) Handle(next http.Handler) http.Handler {
	if s == nil {
		return next
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if value := recover(); value != nil {
				if value != http.ErrAbortHandler {
					s.Report(NewPanic(value))
				}
				panic(http.ErrAbortHandler)
			}
		}()

		next.ServeHTTP(w, r.WithContext(NewContext(r.Context(), s)))
	})
}

func (s *Supervisor) report(p *Panic, restart bool) {
	if s == nil || p.reported {
		return
	}

	p.reported = true
	s.log.Error("BUG: panic in a component; please report this",
		"panic", p.Value, "at", p.Origin, "restart", restart, "stack", p.Stack)
	s.onPanic(p, restart)
}
