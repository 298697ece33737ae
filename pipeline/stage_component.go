package pipeline

import (
	"os"
	"slices"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/base/filewatch"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// stageComponent evaluates the arguments of a component, and builds it if it is new.
func (s *stage) stageComponent(n *node) {
	n.inst = s.store.findReusableInstance(n)
	isNew := n.inst == nil || s.replaced[n.id]
	if isNew {
		n.inst = s.host.newInstance(n)
		n.inst.sharesID = s.replaced[n.id]
	}

	args, unchanged, ds := s.evaluator.evaluateArguments(n)
	s.exportEvaluated(n, args, ds)
	s.checkPartialLists(n, args)
	ds.Merge(s.checkExportTypes(n))
	if isNew && s.deferForAddress(n, ds) {
		return
	}

	s.reportOrWait(n, ds)
	if len(ds) > 0 {
		return
	}

	s.examineDefects(n, args)
	s.lint(n, args)
	if n.pending != "" {
		return
	}

	switch {
	case s.dryRun:
		s.warnIfFileMissing(n, args)
	case isNew:
		s.buildComponent(n, args)
	case addsDefects(n, n.defects):
		for _, d := range n.defects {
			d.Text = n.ID() + " would stop working: " + d.Text
			s.reportErrors(diag.Diagnostics{n.Locate(d)})
		}
	case !unchanged, s.readsFiles && filewatch.StatArguments(args) != n.inst.files:
		s.updates = append(s.updates, stagedUpdate{n, args})
	}

	if n.Role == graph.Import {
		s.stageImport(n, args)
	}
}

// checkExportTypes checks the arguments of n against the types of exports that are still missing.
func (s *stage) checkExportTypes(n *node) diag.Diagnostics {
	if n.Kind.Arguments == nil || s.store.findMissingExport(n, s.dryRun) == "" {
		return nil
	}

	vars := s.evaluator.buildScope(n)
	for _, ref := range n.Refs {
		to := n.frame.findNode(ref.To)
		if to.Role != graph.Component {
			continue
		}
		if s.dryRun || to.inst == nil || !s.store.hasExported(to.inst) {
			setVariable(vars, to.Node.ID(), sampleExports(to.Kind.Exports))
		}
	}

	ds := graph.Attempt(n.Block, n.Kind.Arguments(), vars)
	return slices.DeleteFunc(ds, func(d diag.Diagnostic) bool { return !graph.IsTypeError(d) })
}

// warnIfFileMissing warns, in a dry run, if a file that n reads does not exist on this machine.
func (s *stage) warnIfFileMissing(n *node, args any) {
	if reader, ok := args.(interface{ File() string }); ok {
		if _, err := os.Stat(reader.File()); err != nil {
			s.addWarning(graph.At(n.Block, "cannot check %s here: %v", n.ID(), err)[0])
		}
	}
}

// buildComponent builds a new component. It first waits for a removed component with the same ID to
// drain.
func (s *stage) buildComponent(n *node, args any) {
	if !s.runner.waitForRemoved(n.id, s.host.env.Drain+stopGracePeriod) {
		s.reportErrors(graph.At(n.Block, "%s: the component that had this name is still stopping; try again", n.id))
		return
	}

	err := n.inst.build(args)
	switch {
	case err == nil:
		s.built = append(s.built, n.inst)
		n.inst.hasCurrentSecrets = true
	case len(n.defects) == 0 && lacksScheme(err.Error()) && isDeferrable(n):
		n.defects = []component.Defect{{Text: err.Error() + schemeHint}}
	case len(n.defects) == 0:
		s.reportErrors(graph.At(n.Block, "%s: %v", n.ID(), err))
	case !isDeferred(n):
		n.pending = n.id
	}
}
