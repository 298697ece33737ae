package pipeline

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// commit makes the staged configuration the running one. If a block or component rejects its
// arguments, commit rolls back and adds the error to s.ds. The caller must hold loadLock.
//
// The order preserves in-flight data: existing components are updated to use the new ones, new
// sinks start, removed components stop (sources first), and finally new sources start.
func (p *Pipeline) commit(s *stage) {
	var undo []func()
	p.recordReload(s.tree)
	blocks := p.stagedBlocks(s)
	ok := p.applyBlocks(s, blocks, &undo) && p.updateAll(s, &undo)
	if !ok {
		for _, f := range slices.Backward(undo) {
			f()
		}
		return
	}
	for name, staged := range blocks {
		p.applied[name] = staged.args
	}
	p.mu.Lock()
	old := p.tree
	p.tree, p.ready = s.tree, true
	p.mu.Unlock()
	s.markHealth()
	p.startComponents(true)
	p.stopRemoved(old)
	// A removed component may still log while it stops.
	p.cfg.Secrets.Retain(func(id string) bool { return s.tree.byID(id) != nil || old.byID(id) != nil })
	p.startComponents(false)
}

// startComponents starts either the new components that have dependants or the remaining ones. A
// component with dependants may already receive data, so it starts before removed components stop.
// The others start afterwards, because they might use the same port or fetch the same data as a
// removed component.
func (p *Pipeline) startComponents(withDependants bool) {
	if p.phase != running {
		return
	}
	p.startedAt.CompareAndSwap(nil, new(time.Now()))
	for _, n := range p.tree.nodes {
		if n.inst != nil && len(p.tree.dependants[n]) > 0 == withDependants {
			n.inst.start()
		}
	}
}

// A stagedBlock holds the new arguments of a global configuration block.
type stagedBlock struct {
	n    *node // nil if the block is absent
	args any
}

// stagedBlocks returns the arguments of every global configuration block.
func (p *Pipeline) stagedBlocks(s *stage) map[string]stagedBlock {
	staged := map[string]stagedBlock{}
	for _, b := range p.cfg.Blocks {
		staged[b.Name] = stagedBlock{args: b.defaultArguments()}
	}
	for _, n := range s.tree.nodes {
		if n.Role == graph.Config && n.pending == "" {
			staged[n.Name] = stagedBlock{n, n.value}
		}
	}
	return staged
}

// applyBlocks applies the blocks whose arguments have changed.
func (p *Pipeline) applyBlocks(s *stage, staged map[string]stagedBlock, undo *[]func()) bool {
	for _, b := range p.cfg.Blocks {
		want := staged[b.Name]
		last, known := p.applied[b.Name]
		if known && graph.Equal(last, want.args) {
			continue
		}
		if err := b.apply(want.args); err != nil {
			s.reportRejection(want.n, b.Name, err)
			return false
		}
		if known {
			*undo = append(*undo, func() { p.logRollbackError(b.Name, b.apply(last)) })
		}
	}
	return true
}

// updateAll updates the components whose arguments have changed.
func (p *Pipeline) updateAll(s *stage, undo *[]func()) bool {
	for _, u := range s.updates {
		inst, last := u.n.inst, u.n.inst.args
		if err := inst.update(u.args); err != nil {
			s.reportRejection(u.n, u.n.ID(), err)
			return false
		}
		*undo = append(*undo, func() { p.logRollbackError(inst.id, inst.update(last)) })
	}
	return true
}

// logRollbackError logs a failure to restore the previous arguments, unless err is nil.
func (p *Pipeline) logRollbackError(name string, err error) {
	if err != nil {
		p.log.Error("cannot roll back to the previous configuration", "component", name, "err", err)
	}
}

// reportRejection reports that a component or block has rejected its arguments.
func (s *stage) reportRejection(n *node, name string, err error) {
	if n == nil {
		s.ds = append(s.ds, newDiagnostic(name+": "+err.Error()))
		return
	}
	s.ds.Merge(graph.At(n.Block, "%s: %v", name, err))
}

// markHealth sets the health of components that wait or have defects.
func (s *stage) markHealth() {
	for _, n := range s.tree.nodes {
		switch {
		case n.inst == nil:
		case n.pending != "":
			n.inst.setEvalError(formatWaitMessage(n))
		default:
			n.inst.clearEvalError()
		}
		if n.inst != nil {
			s.p.setDefects(n, n.defects)
		}
	}
}

// formatWaitMessage returns the health message of a pending node.
func formatWaitMessage(n *node) string {
	if n.evalError != "" {
		return "waiting for " + n.pending + ": " + n.evalError
	}
	return "waiting for " + n.pending
}

// stopRemoved stops the components of old that are not in the running tree, and waits up to
// stopGracePeriod. Slower components, such as a draining sink, finish in the background. A later
// load that reuses the ID waits for them, and so does Run before it returns.
func (p *Pipeline) stopRemoved(old *tree) {
	if old == nil {
		return
	}
	kept := map[*instance]bool{}
	for _, n := range p.tree.nodes {
		kept[n.inst] = true
	}
	removed := map[*node]bool{}
	for _, n := range old.nodes {
		if n.inst != nil && !kept[n.inst] {
			removed[n] = true
			p.stopping[n.id] = n.inst
		}
	}
	if len(removed) > 0 {
		p.stopAll(old, func(n *node) bool { return removed[n] }, time.After(stopGracePeriod))
	}
	for id, inst := range p.stopping {
		if inst.waitForExit(0) {
			delete(p.stopping, id)
		}
	}
}
