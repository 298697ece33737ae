package pipeline

import (
	"errors"
	"slices"
	"time"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// propagateExports re-evaluates the dependants of changed exports, in order. The caller must hold
// loadLock.
//
// Changes that arrive meanwhile signal wake and are left for the next call. A burst of exports
// therefore causes one evaluation, and a component that exports continuously cannot starve a load.
// Structural changes are applied last.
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

// drainDirty returns the dependants of the components that have exported since the last call, and
// the nodes whose defects are due for a check. It sets needsReload if an import has exported.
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

// reevaluateTimed calls reevaluate and records its duration.
func (p *Pipeline) reevaluateTimed(n *node, needsReload *bool) (changed bool) {
	start := time.Now()
	defer func() { p.metrics.recordEvaluation(n.id, time.Since(start)) }()
	return p.reevaluate(n, needsReload)
}

// reevaluate evaluates n again and reports whether its dependants must be evaluated too. A
// component reports changes to its exports separately, through Env.Export. A foreach has no
// exports; a change to its collection sets needsReload.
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
	if n.From != nil && len(n.children) == 0 {
		return false // its import has no content yet, and will cause a reload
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

// setNodeError records or clears the evaluation error of a node without an instance.
func (p *Pipeline) setNodeError(n *node, ds diag.Diagnostics) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n.evalError = ""; len(ds) > 0 {
		n.evalError = ds[0].Message
	}
}

// reapplyBlock applies a global configuration block that refers to a component.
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
		p.log.Warn("cannot apply the component's arguments", "component", n.id, "err", err)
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

// findUnbuiltDependency returns the ID of a component that n reads, directly or through modules,
// and that is neither built nor deferred or is still fetching, or "" if there is none.
func (p *Pipeline) findUnbuiltDependency(n *node) string {
	for _, r := range n.dependencies {
		if r.inst != nil {
			if isUnbuilt := !r.inst.built && !isDeferred(r); isUnbuilt || p.isStillFetching(r) {
				return r.id
			}
		} else if id := p.findUnbuiltDependency(r); id != "" {
			return id
		}
	}
	return ""
}

// isStillFetching reports whether n has not fetched its first value. Its users must not run with an
// empty one, such as a missing tenant.
func (p *Pipeline) isStillFetching(n *node) bool {
	return n.inst != nil && n.Kind.IsRemote && !p.hasExported(n.inst)
}

// reloadModules reloads the current sources after a structural change. If that fails, the running
// components continue, and the import and foreach blocks become unhealthy with the error.
func (p *Pipeline) reloadModules() {
	err := p.loadLocked(p.sources)
	if err == nil {
		return
	}
	p.log.Error("cannot reload the changed modules", "err", err)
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
