package pipeline

import (
	"errors"
	"slices"
	"time"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// settle evaluates what refers to changed exports, in order. The caller holds
// turn.
//
// Changes that arrive while it works leave another token in wake, for another
// settle: so a component that exports ten times in a moment has its dependants
// evaluated once, and one that never stops exporting does not keep a load from
// its turn. The structure is changed at the end.
func (p *Pipeline) settle() {
	p.metrics.evaluating.Set(1)
	defer p.metrics.evaluating.Set(0)
	restage := false
	work := p.takeDirty(&restage)
	for work.Len() > 0 {
		p.metrics.queue.Set(float64(work.Len()))
		n := work.first()
		if p.timed(n, &restage) {
			work.add(p.tree.dependants[n])
		}
	}
	p.metrics.queue.Set(0)
	if restage {
		p.restage()
	}
}

// takeDirty returns the nodes that refer to what has exported since the last
// call, and those whose defects are due for a check. An import that has exported changes the structure.
func (p *Pipeline) takeDirty(restage *bool) *agenda {
	p.mu.Lock()
	defer p.mu.Unlock()
	work := &agenda{waits: map[*node]bool{}}
	for inst, since := range p.dirty {
		n := p.tree.byID(inst.id)
		if n == nil || n.inst != inst {
			continue
		}
		p.metrics.wait.Observe(time.Since(since).Seconds())
		*restage = *restage || n.Role == graph.Import
		work.add(p.tree.dependants[n])
	}
	clear(p.dirty)
	work.add(slices.DeleteFunc(p.due, func(n *node) bool { return p.tree.byID(n.id) != n }))
	p.due = nil
	return work
}

// timed is reevaluate with its metrics.
func (p *Pipeline) timed(n *node, restage *bool) (changed bool) {
	start := time.Now()
	defer func() { p.metrics.evaluated(n.id, time.Since(start)) }()
	return p.reevaluate(n, restage)
}

// reevaluate evaluates n again and reports whether its value has changed, so
// that what reads it is to be evaluated, too. A component's value are its
// exports: it reports a change of those itself, through Env.Export. A foreach
// has no value; its collection is structure.
func (p *Pipeline) reevaluate(n *node, restage *bool) (changed bool) {
	if id := p.notBuilt(n); id != "" {
		if n.inst != nil {
			n.inst.fail("waiting for " + id)
		}
		return false
	}
	if n.Role == graph.Component || n.Role == graph.Import {
		return p.refresh(n)
	}
	trace, ds := p.recheckPartialLists(n, nil)
	if len(ds) > 0 {
		p.failed(n, ds)
		return false
	}
	if n.Role == graph.Foreach {
		v, ds := p.collection(n)
		*restage = *restage || len(ds) == 0 && !graph.Equal(p.value(n), v)
		p.failed(n, ds)
		return false
	}
	v, ds := p.valueOf(n)
	if p.failed(n, ds); len(ds) > 0 {
		return false
	}
	if changed = p.applyTrace(n, trace); n.pending == "" && graph.Equal(p.value(n), v) {
		return changed
	}
	if n.Role == graph.Config {
		p.reapply(n, v)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n.value, n.pending = v, ""
	return true
}

// failed records what was wrong with a node that is no component.
func (p *Pipeline) failed(n *node, ds diag.Diagnostics) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n.health = ""; len(ds) > 0 {
		n.health = ds[0].Message
	}
}

// reapply applies a block of the collector that refers to a component.
func (p *Pipeline) reapply(n *node, args any) {
	i := slices.IndexFunc(p.cfg.Blocks, func(b Block) bool { return b.Name == n.Name })
	if err := p.cfg.Blocks[i].apply(args); err != nil {
		p.log.Error("cannot apply the block", "component", n.id, "err", err)
		return
	}
	p.applied[n.Name] = args
}

// refresh evaluates the arguments of a component again: it is updated if they
// have changed, and built if that was not possible before. It reports whether
// its dependants must be evaluated: they can now be built, or an export has
// become partial or complete.
func (p *Pipeline) refresh(n *node) (changed bool) {
	args, unchanged, ds := p.evaluateArguments(n)
	trace, misuses := p.recheckPartialLists(n, args)
	var err error
	switch {
	case len(ds) > 0 && mayPass(n.defects): // the file may be incomplete
		p.setDefects(n, listPassingDefect(ds[0].Message))
	case len(ds) > 0:
		err = ds[0]
	case len(misuses) > 0:
		err = misuses[0]
	case n.inst.built:
		err = p.updateLater(n, args, unchanged)
	default:
		changed, err = p.buildLater(n, args)
	}
	if err != nil && n.inst.fail(err.Error()) {
		p.log.Warn("component cannot take its arguments", "component", n.id, "err", err)
	}
	if err == nil && len(ds) == 0 && p.applyTrace(n, trace) {
		return true
	}
	return changed
}

// updateLater updates a component outside a load.
func (p *Pipeline) updateLater(n *node, args any, unchanged bool) error {
	defects := findDefects(n, args)
	switch {
	case addsDefects(n, defects):
		if mayPass(defects) {
			p.scheduleRecheck(n)
		}
		return errors.New(describeDefects(defects))
	case unchanged:
		n.inst.fine()
	default:
		if err := n.inst.update(args); err != nil {
			return err
		}
	}
	p.setDefects(n, defects)
	return nil
}

// buildLater builds and starts a component outside a load.
func (p *Pipeline) buildLater(n *node, args any) (built bool, err error) {
	defects, err := findDefects(n, args), n.inst.build(args)
	if err != nil && len(defects) == 0 && mayPass(n.defects) { // the file may be incomplete
		defects = listPassingDefect(err.Error())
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

// notBuilt returns the ID of a component that n reads, through modules, and
// that is not built; "" if all are.
func (p *Pipeline) notBuilt(n *node) string {
	for _, r := range n.reads {
		if r.inst != nil {
			if !r.inst.built && !isDeferred(r) {
				return r.id
			}
		} else if id := p.notBuilt(r); id != "" {
			return id
		}
	}
	return ""
}

// restage loads the sources again, since their structure depends on values
// that have changed. If that fails, what runs goes on, and the blocks that make
// the structure say why they are not healthy.
func (p *Pipeline) restage() {
	err := p.loadLocked(p.sources)
	if err == nil {
		return
	}
	p.log.Error("cannot follow a change of the modules", "err", err)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range p.tree.nodes {
		if n.Role == graph.Import {
			n.inst.problem = component.Health{State: component.Unhealthy, Message: err.Error(), Since: time.Now()}
		}
		if n.Role == graph.Foreach {
			n.health = err.Error()
		}
	}
}
