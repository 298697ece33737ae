package pipeline

import (
	"errors"
	"slices"
	"time"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// propagateExports evaluates what refers to changed exports, in order. The caller holds
// turn.
//
// Changes that arrive while it works leave another token in wake, for another
// settle: so a component that exports ten times in a moment has its dependants
// evaluated once, and one that never stops exporting does not keep a load from
// its turn. The structure is changed at the end.
func (p *Pipeline) propagateExports() {
	p.metrics.evaluating.Set(1)
	defer p.metrics.evaluating.Set(0)
	needsReload := false
	work := p.drainDirty(&needsReload)
	for work.Len() > 0 {
		p.metrics.queue.Set(float64(work.Len()))
		n := work.popFirst()
		if p.reevaluateTimed(n, &needsReload) {
			work.add(p.tree.dependants[n])
		}
	}
	p.metrics.queue.Set(0)
	if needsReload {
		p.reloadModules()
	}
}

// drainDirty returns the nodes that refer to what has exported since the last
// call, and those whose defects are due for a check. An import that has exported changes the structure.
func (p *Pipeline) drainDirty(needsReload *bool) *evalQueue {
	p.mu.Lock()
	defer p.mu.Unlock()
	work := &evalQueue{queued: map[*node]bool{}}
	for inst, since := range p.dirty {
		n := p.tree.byID(inst.id)
		if n == nil || n.inst != inst {
			continue
		}
		p.metrics.wait.Observe(time.Since(since).Seconds())
		*needsReload = *needsReload || n.Role == graph.Import
		work.add(p.tree.dependants[n])
	}
	clear(p.dirty)
	work.add(slices.DeleteFunc(p.dueRechecks, func(n *node) bool { return p.tree.byID(n.id) != n }))
	p.dueRechecks = nil
	return work
}

// reevaluateTimed is reevaluate with its metrics.
func (p *Pipeline) reevaluateTimed(n *node, needsReload *bool) (changed bool) {
	start := time.Now()
	defer func() { p.metrics.recordEvaluation(n.id, time.Since(start)) }()
	return p.reevaluate(n, needsReload)
}

// reevaluate evaluates n again and reports whether its value has changed, so
// that what reads it is to be evaluated, too. A component's value are its
// exports: it reports a change of those itself, through Env.Export. A foreach
// has no value; its collection is structure.
func (p *Pipeline) reevaluate(n *node, needsReload *bool) (changed bool) {
	if id := p.findUnbuiltDependency(n); id != "" {
		if n.inst != nil {
			n.inst.setEvalError("waiting for " + id)
		}
		return false
	}
	if n.Role == graph.Component || n.Role == graph.Import {
		return p.reevaluateComponent(n)
	}
	trace, ds := p.recheckPartialLists(n, nil)
	if len(ds) > 0 {
		p.setNodeError(n, ds)
		return false
	}
	if n.Role == graph.Foreach {
		v, ds := p.evaluateForeach(n)
		*needsReload = *needsReload || len(ds) == 0 && !graph.Equal(p.loadValue(n), v)
		p.setNodeError(n, ds)
		return false
	}
	v, ds := p.evaluateValue(n)
	if p.setNodeError(n, ds); len(ds) > 0 {
		return false
	}
	if changed = p.applyTrace(n, trace); n.pending == "" && graph.Equal(p.loadValue(n), v) {
		return changed
	}
	if n.Role == graph.Config {
		p.reapplyBlock(n, v)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n.value, n.pending = v, ""
	return true
}

// setNodeError records what was wrong with a node that is no component.
func (p *Pipeline) setNodeError(n *node, ds diag.Diagnostics) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n.evalError = ""; len(ds) > 0 {
		n.evalError = ds[0].Message
	}
}

// reapplyBlock applies a block of the collector that refers to a component.
func (p *Pipeline) reapplyBlock(n *node, args any) {
	i := slices.IndexFunc(p.cfg.Blocks, func(b Block) bool { return b.Name == n.Name })
	if err := p.cfg.Blocks[i].apply(args); err != nil {
		p.log.Error("cannot apply the block", "component", n.id, "err", err)
		return
	}
	p.applied[n.Name] = args
}

// reevaluateComponent evaluates the arguments of a component again: it is updated if they
// have changed, and built if that was not possible before. It reports whether
// its dependants must be evaluated: they can now be built, or an export has
// become partial or complete.
func (p *Pipeline) reevaluateComponent(n *node) (changed bool) {
	args, unchanged, ds := p.evaluateArguments(n)
	trace, misuses := p.recheckPartialLists(n, args)
	var err error
	switch {
	case len(ds) > 0 && hasTransientDefect(n.defects): // the file may be incomplete
		p.setDefects(n, listTransientDefect(ds[0].Message))
	case len(ds) > 0:
		err = ds[0]
	case len(misuses) > 0:
		err = misuses[0]
	case n.inst.built:
		err = p.updateComponent(n, args, unchanged)
	default:
		changed, err = p.buildAndStart(n, args)
	}
	if err != nil && n.inst.setEvalError(err.Error()) {
		p.log.Warn("component cannot take its arguments", "component", n.id, "err", err)
	}
	if err == nil && len(ds) == 0 && p.applyTrace(n, trace) {
		return true
	}
	return changed
}

// updateComponent updates a component outside a load.
func (p *Pipeline) updateComponent(n *node, args any, unchanged bool) error {
	defects := findDefects(n, args)
	switch {
	case addsDefects(n, defects):
		if hasTransientDefect(defects) {
			p.scheduleRecheck(n)
		}
		return errors.New(describeDefects(defects))
	case unchanged:
		n.inst.clearEvalError()
	default:
		if err := n.inst.update(args); err != nil {
			return err
		}
	}
	p.setDefects(n, defects)
	return nil
}

// buildAndStart builds and starts a component outside a load.
func (p *Pipeline) buildAndStart(n *node, args any) (built bool, err error) {
	defects, err := findDefects(n, args), n.inst.build(args)
	if err != nil && len(defects) == 0 && hasTransientDefect(n.defects) { // the file may be incomplete
		defects = listTransientDefect(err.Error())
	}
	p.setDefects(n, defects)
	switch {
	case err != nil && len(defects) > 0:
		return isDeferred(n), nil
	case err != nil:
		return false, err
	}
	p.mu.Lock()
	n.pending = ""
	p.mu.Unlock()
	if p.phase == running {
		n.inst.start()
	}
	return true, nil
}

// findUnbuiltDependency returns the ID of a component that n reads, through modules, and
// that is not built; "" if all are.
func (p *Pipeline) findUnbuiltDependency(n *node) string {
	for _, r := range n.dependencies {
		if r.inst != nil {
			if !r.inst.built && !isDeferred(r) {
				return r.id
			}
		} else if id := p.findUnbuiltDependency(r); id != "" {
			return id
		}
	}
	return ""
}

// reloadModules loads the sources again, since their structure depends on values
// that have changed. If that fails, what runs goes on, and the blocks that make
// the structure say why they are not healthy.
func (p *Pipeline) reloadModules() {
	err := p.loadLocked(p.sources)
	if err == nil {
		return
	}
	p.log.Error("cannot follow a change of the modules", "err", err)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range p.tree.nodes {
		if n.Role == graph.Import {
			n.inst.evalError = component.Health{State: component.Unhealthy, Message: err.Error(), Since: time.Now()}
		}
		if n.Role == graph.Foreach {
			n.evalError = err.Error()
		}
	}
}
