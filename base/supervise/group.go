package supervise

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"
)

// A Group is a sync.WaitGroup for the background goroutines of a component. The zero Group has no
// Supervisor until Attach.
type Group struct {
	sync.WaitGroup
	supervisor atomic.Pointer[Supervisor]
}

// NewGroup returns a Group with the Supervisor of ctx.
func NewGroup(ctx context.Context) *Group {
	g := &Group{}
	g.Attach(ctx)
	return g
}

// Attach gives g the Supervisor of ctx.
func (g *Group) Attach(ctx context.Context) { g.supervisor.Store(FromContext(ctx)) }

// Supervisor returns the Supervisor of g, or nil.
func (g *Group) Supervisor() *Supervisor { return g.supervisor.Load() }

// Go calls f in a new goroutine. A panic of f restarts the component.
func (g *Group) Go(f func()) {
	g.WaitGroup.Go(func() {
		defer g.Supervisor().Recover()
		f()
	})
}

// Wait waits for the goroutines. A deferred Wait first reports the panic of its caller: only the
// restart cancels the context for which the goroutines wait.
func (g *Group) Wait() {
	if s := g.Supervisor(); s != nil {
		if value := recover(); value != nil {
			p := NewPanic(value)
			s.report(p, true)
			defer panic(p)
		}
	}
	g.WaitGroup.Wait()
}

// A Parallel runs the parts of one call concurrently. The zero value is ready for use.
type Parallel struct {
	running sync.WaitGroup
	first   atomic.Pointer[Panic]
}

// Go calls f in a new goroutine.
func (p *Parallel) Go(f func()) {
	p.running.Go(func() {
		defer func() {
			if value := recover(); value != nil {
				p.first.CompareAndSwap(nil, NewPanic(value))
			}
		}()
		f()
	})
}

// Wait waits for the goroutines. It panics if one of them panicked, so that the caller never
// continues with a partial result.
func (p *Parallel) Wait() {
	p.running.Wait()
	if first := p.first.Swap(nil); first != nil {
		panic(first)
	}
}

// Iterate yields the values that send writes to its channel, such as the metrics of a
// prometheus.Collector. A panic of send continues in the caller.
func Iterate[T any](send func(chan<- T)) iter.Seq[T] {
	return func(yield func(T) bool) {
		values := make(chan T, 8)
		var sender Parallel
		sender.Go(func() {
			defer close(values)
			send(values)
		})
		defer sender.Wait()
		defer func() {
			for range values { // send cannot be interrupted
			}
		}()

		for v := range values {
			if !yield(v) {
				return
			}
		}
	}
}
