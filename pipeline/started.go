package pipeline

import (
	"slices"
	"time"
)

// startTimeout limits the wait for a component whose start hangs.
const startTimeout = 5 * time.Second

// HasStarted reports whether the components of the first configuration have tried to open their
// ports. That includes those that still wait for a value, however long that takes. Once it is true,
// it stays true.
func (p *Pipeline) HasStarted() bool {
	if p.hasStarted.Load() {
		return true
	}
	since := p.startedAt.Load()
	if since == nil {
		return false
	}

	components := p.currentTree().listComponents()
	if slices.ContainsFunc(components, p.isWaitingListener) {
		p.startedAt.Store(new(time.Now())) // its own start has not begun
		return false
	}
	if time.Since(*since) < startTimeout && slices.ContainsFunc(components, p.isStarting) {
		return false
	}

	p.hasStarted.Store(true)
	return true
}

// isWaitingListener reports whether n will open ports once it has its arguments.
func (p *Pipeline) isWaitingListener(n *node) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return n.inst != nil && n.Kind.OpensPorts && !n.inst.built && len(n.defects) == 0
}

// isStarting reports whether n is about to open its ports, or is a module that may have some.
func (p *Pipeline) isStarting(n *node) bool {
	if n.From != nil && len(n.children) == 0 {
		return true
	}

	r, built := p.runningOf(n.id)
	return built && !r.HasStarted()
}
