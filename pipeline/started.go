package pipeline

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// startTimeout limits the wait for a component whose start hangs.
const startTimeout = 5 * time.Second

// moduleTimeout limits the wait for modules, which may or may not have listeners.
const moduleTimeout = 20 * time.Second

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
	if time.Since(*since) < moduleTimeout && slices.ContainsFunc(p.currentTree().nodes, p.isWaitingModule) {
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

// isWaitingModule reports whether n is a module or a foreach whose content is still being fetched.
func (p *Pipeline) isWaitingModule(n *node) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	isModule := n.From != nil || n.Role == graph.Foreach
	return isModule && n.pending != "" && len(n.children) == 0
}

// isStarting reports whether n is about to open its ports.
func (p *Pipeline) isStarting(n *node) bool {
	r, built := p.runningOf(n.id)
	return built && !r.HasStarted()
}
