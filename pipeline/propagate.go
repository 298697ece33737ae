package pipeline

import (
	"errors"
	"log/slog"
	"time"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A propagator keeps the running tree up to date between loads. It evaluates the nodes that the
// changeQueue yields, and updates or builds their components. Pipeline.loadLock guards it.
type propagator struct {
	store     *store
	changes   *changeQueue
	evaluator evaluator
	blocks    *blockSet
	runner    *runner
	metrics   *metrics
	log       *slog.Logger

	needsReload bool // the current call of propagate has found a structural change
}

// markHealth sets the health of the components of a new tree that wait or have defects.
func (pr *propagator) markHealth(t *tree) {
	for _, n := range t.nodes {
		if n.inst == nil {
			continue
		}

		if n.pending != "" {
			n.inst.setEvalError(formatWaitMessage(n))
		} else {
			n.inst.clearEvalError()
		}
		pr.setDefects(n, n.defects)
	}
}

// propagate re-evaluates the dependants of changed exports, in order. It reports whether there is a
// structural change, which only a reload can apply.
//
// Changes that arrive meanwhile are left for the next call. A burst of exports therefore causes one
// evaluation, and a component that exports continuously cannot starve a load.
func (pr *propagator) propagate() (needsReload bool) {
	t := pr.store.currentTree()
	work, hasImport := pr.changes.drain(t, pr.metrics.wait)
	pr.needsReload = hasImport

	for work.Len() > 0 {
		pr.metrics.queue.Set(float64(work.Len()))
		n := work.popFirst()
		if pr.reevaluateTimed(n) {
			work.add(t.dependants[n])
		}
	}

	pr.metrics.queue.Set(0)
	return pr.needsReload
}

// reevaluateTimed calls reevaluate and records its duration.
func (pr *propagator) reevaluateTimed(n *node) (changed bool) {
	start := time.Now()
	defer func() { pr.metrics.recordEvaluation(n.id, time.Since(start)) }()
	return pr.reevaluate(n)
}

// reevaluate evaluates n again and reports whether its dependants must be evaluated too. A
// component reports changes to its exports separately, through Env.Export.
func (pr *propagator) reevaluate(n *node) (changed bool) {
	id := pr.store.findUnbuiltDependency(n)
	if n.itemError != "" {
		// A dependency that has failed to build exports in every load, which must not cause the next one.
		pr.needsReload = pr.needsReload || id == ""
		return false
	}
	if id != "" {
		if n.inst != nil {
			n.inst.setEvalError("waiting for " + id)
		}
		return false
	}

	if n.Role == graph.Component || n.Role == graph.Import {
		return pr.reevaluateComponent(n)
	}
	if n.From != nil && len(n.children) == 0 {
		return false // its import has no content yet, and will cause a reload
	}

	trace, ds := pr.store.recheckPartialLists(n, nil)
	if len(ds) > 0 {
		pr.store.setNodeError(n, ds)
		return false
	}

	if n.Role == graph.Foreach {
		pr.reevaluateForeach(n)
		return false // it has no exports
	}
	return pr.reevaluateValue(n, trace)
}

// reevaluateForeach sets needsReload if the collection of n has changed.
func (pr *propagator) reevaluateForeach(n *node) {
	v, ds := pr.evaluator.evaluateForeach(n)
	if !pr.needsReload && len(ds) == 0 {
		pr.needsReload = !graph.Equal(pr.store.loadValue(n), v)
	}
	pr.store.setNodeError(n, ds)
}

// reevaluateValue is reevaluate for a node that has a value instead of an instance.
func (pr *propagator) reevaluateValue(n *node, trace partialTrace) (changed bool) {
	v, ds := pr.evaluator.evaluateValue(n)
	pr.store.setNodeError(n, ds)
	if len(ds) > 0 {
		return false
	}

	traceChanged := pr.store.applyTrace(n, trace)
	if n.pending == "" && graph.Equal(pr.store.loadValue(n), v) {
		return traceChanged
	}

	if n.Role == graph.Config {
		pr.blocks.reapply(n, v)
	}
	pr.store.setValue(n, v)
	return true
}

// reevaluateComponent evaluates the arguments of a component again: it is updated if they
// have changed, and built if that was not possible before. It reports whether
// its dependants must be evaluated: they can now be built, or an export has
// become partial or complete.
func (pr *propagator) reevaluateComponent(n *node) (changed bool) {
	args, unchanged, ds := pr.evaluator.evaluateArguments(n)
	trace, misuses := pr.store.recheckPartialLists(n, args)

	var err error
	switch {
	case len(ds) > 0 && hasTransientDefect(n.defects): // the file may be incomplete
		pr.setDefects(n, listTransientDefect(ds[0].Message))
	case len(ds) > 0:
		err = ds[0]
	case len(misuses) > 0:
		err = misuses[0]
	case n.inst.built:
		err = pr.updateComponent(n, args, unchanged)
	default:
		changed, err = pr.buildAndStart(n, args)
	}
	if err != nil {
		isNew := n.inst.setEvalError(err.Error())
		if isNew {
			pr.log.Warn("cannot apply the component's arguments", "component", n.id, "err", err)
		}
		return changed
	}

	if len(ds) > 0 {
		return changed
	}
	traceChanged := pr.store.applyTrace(n, trace)
	return changed || traceChanged
}

// updateComponent updates a component outside a load.
func (pr *propagator) updateComponent(n *node, args any, unchanged bool) error {
	defects := findDefects(n, args)
	switch {
	case addsDefects(n, defects):
		if hasTransientDefect(defects) {
			pr.changes.scheduleRecheck(n)
		}
		return errors.New(describeDefects(defects))
	case unchanged:
		n.inst.clearEvalError()
	default:
		if err := n.inst.update(args); err != nil {
			return err
		}
	}

	pr.setDefects(n, defects)
	return nil
}

// buildAndStart builds and starts a component outside a load.
func (pr *propagator) buildAndStart(n *node, args any) (built bool, err error) {
	defects := findDefects(n, args)
	err = n.inst.build(args)
	if err != nil && len(defects) == 0 && hasTransientDefect(n.defects) { // the file may be incomplete
		defects = listTransientDefect(err.Error())
	}
	pr.setDefects(n, defects)

	switch {
	case err != nil && len(defects) > 0:
		return isDeferred(n), nil
	case err != nil:
		return false, err
	}

	pr.store.clearPending(n)
	if n.storesData() {
		pr.runner.replaceComponents(nil, pr.store.currentTree())
	}
	pr.runner.startInstance(n.inst)
	return true, nil
}
