package deliver

import (
	"runtime"
	"sync"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// A senderPool runs functions concurrently and reuses their goroutines, because growing a new stack
// is a large part of the cost of a small request. It is safe for concurrent use.
type senderPool struct {
	group  *supervise.Group
	client *receiverClient

	mu       sync.Mutex
	idle     []chan func() // at most Settings.MaxSenders; the last was used most recently
	isClosed bool
}

// run calls f in an idle goroutine, or else in a new one. It never waits for other functions.
func (p *senderPool) run(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()

	last := len(p.idle) - 1
	if last < 0 {
		p.group.Go(func() { p.serve(f) })
		return
	}

	p.idle[last] <- f
	p.idle = p.idle[:last]
}

// serve calls f, and further functions for as long as the pool keeps the goroutine.
func (p *senderPool) serve(f func()) {
	next := make(chan func(), 1)
	for f != nil {
		growStack()
		f()
		if !p.addIdle(next) {
			return
		}
		f = <-next
	}
}

// senderStack is an estimate of the bytes of stack that a request needs.
const senderStack = 12 << 10

// growStack grows the stack while it has few frames. The garbage collector shrinks the stack of an
// idle goroutine, and the cost of growing it during a request is proportional to the frames.
//
//go:noinline
func growStack() {
	var frame [senderStack]byte
	runtime.KeepAlive(&frame)
}

// addIdle reports whether the pool keeps the goroutine that receives from next.
func (p *senderPool) addIdle(next chan func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.isClosed || len(p.idle) >= p.client.settings.Load().MaxSenders {
		return false
	}
	p.idle = append(p.idle, next)
	return true
}

// close ends each goroutine once it is idle.
func (p *senderPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, next := range p.idle {
		close(next)
	}
	p.idle = nil
	p.isClosed = true
}
