package pipeline

import (
	"slices"
	"time"
)

// startTimeout limits the wait for a component whose start hangs.
const startTimeout = 5 * time.Second

// HasStarted reports whether the components of the first configuration have tried to open their
// ports. The result stays true through reloads and restarts of components.
func (p *Pipeline) HasStarted() bool {
	if p.hasStarted.Load() {
		return true
	}
	since := p.startedAt.Load()
	if since == nil || time.Since(*since) < startTimeout && slices.ContainsFunc(p.currentTree().listComponents(), p.isStarting) {
		return false
	}
	p.hasStarted.Store(true)
	return true
}

func (p *Pipeline) isStarting(n *node) bool {
	r, built := p.runningOf(n.id)
	return built && !r.HasStarted()
}
