package pipeline

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// commit makes what s has staged the configuration that runs. If something
// refuses, everything is as it was, and s.ds says why. The caller holds turn.
//
// The order keeps what is on its way: first those that live on learn of the
// new ones, then the new sinks start, then the old ones end, the sources among
// them first, and at last the new sources start.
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

// startComponents starts the components that are new: those that others refer to if
// referred is true, all others if not. What is referred to may be sent to from
// now on, so it starts before anything is stopped. What nobody refers to
// starts after that: it might listen where a removed one still does, or fetch
// what that one still fetches.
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

// A stagedBlock is what a block of the collector is to be set to.
type stagedBlock struct {
	n    *node // nil if the block is not given
	args any
}

// stagedBlocks returns the arguments of every block of the collector.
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

// applyBlocks applies the blocks that differ from what is applied.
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

// logRollbackError logs that what was in force could not be put in force again.
func (p *Pipeline) logRollbackError(name string, err error) {
	if err != nil {
		p.log.Error("cannot go back to the last configuration", "component", name, "err", err)
	}
}

// reportRejection reports that a component or block has refused its arguments.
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

// formatWaitMessage is the health message of a node that waits.
func formatWaitMessage(n *node) string {
	if n.evalError != "" {
		return "waiting for " + n.pending + ": " + n.evalError
	}
	return "waiting for " + n.pending
}

// stopRemoved stops what is in old and not in the tree that runs, and waits for it
// a little. What takes longer, such as a sink that delivers what it has, ends
// in the background: it is joined by a later load that needs its name, or by
// Run before it returns.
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
