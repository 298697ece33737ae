package pipeline

import (
	"log/slog"
	"slices"
	"time"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// commit makes the staged configuration the running one. If a block or component rejects its
// arguments, commit rolls back and adds the error to s.ds. The caller must hold loadLock.
//
// The order preserves in-flight data: existing components are updated to use the new ones, new
// sinks start, removed components stop (sources first), and finally new sources start.
func (p *Pipeline) commit(s *stage) {
	if running := p.store.currentTree(); running != nil {
		s.recordReload(running, time.Now())
		s.expectItems(time.Now())
		s.tree.notifyInserted()
	}

	var undo undoLog
	blocks := p.blocks.collectStaged(s.tree)
	accepted := p.blocks.applyStaged(s, blocks, &undo) && s.applyUpdates(&undo)
	if !accepted {
		undo.rollBack(p.log)
		return
	}

	// The commit cannot fail from here on.
	p.blocks.recordApplied(blocks)
	old := p.store.replaceTree(s.tree)
	p.store.recordChange(s, old)
	p.propagator.markHealth(s.tree)
	s.tree.recordCutOffs(time.Now())

	p.runner.replaceComponents(old, s.tree)
	p.store.updateArchive(time.Now())
	p.saveLoops(s.tree)

	// A removed component may still log while it stops.
	p.cfg.Secrets.Retain(func(id string) bool { return s.tree.byID(id) != nil || old.byID(id) != nil })
	p.runner.startComponents(s.tree, (*node).isComponent)
}

// notifyInserted notifies the new components of a staged tree that get data from running ones,
// directly or through other new components: see component.Insertable.
func (t *tree) notifyInserted() {
	isFed := map[*node]bool{}
	for _, n := range slices.Backward(t.nodes) { // dependants come first
		isRunning := n.inst != nil && n.inst.cancel != nil
		isFed[n] = isRunning || slices.ContainsFunc(t.dependants[n], func(d *node) bool { return isFed[d] })
		if n.inst == nil || isRunning || !isFed[n] {
			continue
		}

		if c, ok := n.inst.running.As[component.Insertable](); ok {
			c.NoteInserted()
		}
	}
}

// applyUpdates updates the components whose arguments have changed. If one rejects them, it reports
// the error and returns false.
func (s *stage) applyUpdates(undo *undoLog) bool {
	for _, u := range s.updates {
		inst := u.n.inst
		last := inst.args
		if err := inst.update(u.args); err != nil {
			if s.tryIsolateRejection(u.n, err) {
				continue
			}

			s.reportRejection(u.n, u.n.ID(), err)
			return false
		}
		undo.add(inst.id, func() error { return inst.update(last) })
	}
	return true
}

// reportRejection reports that a component or block has rejected its arguments.
func (s *stage) reportRejection(n *node, name string, err error) {
	if n == nil {
		s.ds = append(s.ds, newDiagnostic(name+": "+err.Error()))
		return
	}
	s.ds.Merge(graph.At(n.Block, "%s: %v", name, err))
}

// newDiagnostic returns an error without a position.
func newDiagnostic(message string) diag.Diagnostic {
	return diag.Diagnostic{Severity: diag.SeverityLevelError, Message: message}
}

// An undoLog lists the blocks and components that a commit has changed so far.
type undoLog []undoStep

// An undoStep restores the previous arguments of one block or component.
type undoStep struct {
	name    string
	restore func() error
}

func (u *undoLog) add(name string, restore func() error) { *u = append(*u, undoStep{name, restore}) }

// rollBack restores the previous arguments in reverse order. It continues after a failure.
func (u *undoLog) rollBack(log *slog.Logger) {
	for _, step := range slices.Backward(*u) {
		if err := step.restore(); err != nil {
			log.Error("cannot roll back to the previous configuration", "component", step.name, "err", err)
		}
	}
}
