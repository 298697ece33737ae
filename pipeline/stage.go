package pipeline

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax"
	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A stage evaluates a configuration and builds its new components without affecting running ones.
// It produces either diagnostics, or a tree and a list of updates for the commit.
//
// It visits modules depth first, in evaluation order. It reads the file of an import block, and
// stages the body of a custom component, before it continues. All dependencies of a node therefore
// have values when the node is evaluated.
//
// New components are built immediately, because their dependants need their initial exports. This
// is safe because building does not start a component. Existing components provide their current
// exports; if an update changes them, propagateExports runs afterwards.
type stage struct {
	p          *Pipeline
	dryRun     bool // validate without building components
	tree       *tree
	allSources map[string][]byte // all files, including imported ones
	ds         diag.Diagnostics
	reported   graph.Places // start positions of ds

	warnings diag.Diagnostics    // dry run only
	export   func(Evaluated) any // dry run only: see Evaluate

	rootSources map[string][]byte // the files of the configuration itself
	failed      map[*node]bool    // nodes with errors; their dependants wait as if for an export
	nesting     nesting
	built       []*instance // discarded if the load fails
	updates     []stagedUpdate
}

// A stagedUpdate holds new arguments for the commit to apply.
type stagedUpdate struct {
	n    *node
	args any
}

func (p *Pipeline) newStage(sources map[string][]byte) *stage {
	return &stage{
		p: p, tree: newTree(), allSources: maps.Clone(sources), rootSources: sources, failed: map[*node]bool{},
		reported: graph.Places{},
	}
}

// reportErrors adds errors that fail the load.
func (s *stage) reportErrors(ds diag.Diagnostics) {
	s.ds.Merge(ds)
	s.reported.Add(ds)
}

// stageRoot stages the whole configuration. It stops after syntax errors. A plan with errors is
// still evaluated, so that invalid arguments are reported together with structural errors.
func (s *stage) stageRoot() {
	body, ds := graph.Parse(sortedNames(s.rootSources), s.rootSources)
	if s.reportErrors(ds); len(s.ds) > 0 {
		return
	}
	plan, ds := s.p.lang.Root(body)
	s.reportErrors(ds)
	s.stageNodes(&frame{plan: plan, path: s.p.modulePath(s.rootSources)})
}

// modulePath returns the directory of the configuration.
func (p *Pipeline) modulePath(sources map[string][]byte) string {
	if p.cfg.Path != "" || len(sources) == 0 {
		return p.cfg.Path
	}
	return filepath.Dir(sortedNames(sources)[0])
}

// stageNodes evaluates the nodes of f in order. A failed node is treated as if it had not exported
// yet: its dependants report only errors that no export can fix, because others would repeat the
// first error.
func (s *stage) stageNodes(f *frame) {
	f.nodes, f.exports = map[*graph.Node]*node{}, map[string]*node{}
	for _, plan := range f.plan.Nodes {
		n := &node{Node: plan, id: joinID(f.id, plan.ID()), frame: f}
		f.nodes[plan] = n
		if plan.Role == graph.Export {
			f.exports[plan.Label] = n
		}
		if plan.Unsound {
			s.markFailed(n)
			continue
		}
		n.dependencies = listDependencies(n)
		s.tree.add(n)
		if n.pending = s.findBlockingDependency(n); n.pending == "" && s.dryRun && n.Unset() {
			n.pending = n.id // the variable may be set at run time
		}
		before, start := len(s.ds), time.Now()
		s.stageNode(n)
		s.recordSharing(n)
		if len(n.children) == 0 { // nested nodes must not be counted twice
			s.p.metrics.recordEvaluation(n.id, time.Since(start))
		}
		if len(s.ds) > before {
			s.markFailed(n)
		}
	}
}

// markFailed records that n has an error, so that its dependants wait.
func (s *stage) markFailed(n *node) { s.failed[n], n.pending = true, n.id }

// listDependencies returns the nodes whose values n uses. A reference to a module depends on the
// module's export blocks. An argument block depends on the node that instantiates its module.
func listDependencies(n *node) []*node {
	var out []*node
	seen := map[*node]bool{nil: true}
	add := func(r *node) {
		if !seen[r] {
			seen[r] = true
			out = append(out, r)
		}
	}
	if n.Role == graph.Argument {
		add(n.frame.caller)
	}
	for _, ref := range n.Refs {
		to := n.frame.findNode(ref.To)
		switch exports := to.exportNodes(); {
		case exports == nil:
			add(to)
		case len(ref.Path) > 0:
			add(exports[ref.Path[0]])
		default:
			for _, name := range slices.Sorted(maps.Keys(exports)) {
				add(exports[name])
			}
		}
	}
	if n.From != nil {
		add(n.frame.findNode(n.From))
	}
	return out
}

// findBlockingDependency returns the ID of a dependency that n must wait for, or "".
func (s *stage) findBlockingDependency(n *node) string {
	for _, r := range n.dependencies {
		isWaiting := r.pending != "" && (r.inst == nil || !r.inst.built)
		if s.failed[r] || isWaiting || (!s.dryRun && s.p.isStillFetching(r)) {
			return r.id
		}
	}
	return ""
}

// warnIfFileMissing warns, in a dry run, if a file that n reads does not exist on this machine.
func (s *stage) warnIfFileMissing(n *node, args any) {
	if reader, ok := args.(interface{ File() string }); ok {
		if _, err := os.Stat(reader.File()); err != nil {
			s.addWarning(graph.At(n.Block, "cannot check %s here: %v", n.ID(), err)[0])
		}
	}
}

// stageNode evaluates n, whose dependencies have been evaluated. If n has a structural error,
// stageNode only checks it for further errors.
func (s *stage) stageNode(n *node) {
	if s.reported.In(n.Block) {
		ds := n.Examine(s.p.buildScope(n), s.reported)
		ds.Merge(s.checkExportTypes(n))
		s.reportOrWait(n, ds)
		s.markFailed(n)
		return
	}
	if n.Role == graph.Component || n.Role == graph.Import {
		s.stageComponent(n)
		return
	}
	s.checkPartialLists(n, nil)
	switch n.Role {
	case graph.Custom:
		s.stageCustom(n)
	case graph.Foreach:
		s.stageForeach(n)
	default:
		value, ds := s.p.evaluateValue(n)
		s.reportOrWait(n, ds)
		n.value = value
	}
}

// reportOrWait reports ds, unless missing exports may be the cause. In that case n waits for them,
// and only the errors that they cannot fix are reported.
func (s *stage) reportOrWait(n *node, ds diag.Diagnostics) {
	if len(ds) == 0 {
		return
	}
	if n.pending == "" && !(s.dryRun && n.Kind.Check != nil && refersOnlyToHandles(n)) {
		if n.pending = s.p.findMissingExport(n, s.dryRun); n.pending != "" {
			n.evalError = ds[0].Message
		}
	}
	for _, d := range ds {
		blamed := !rejectsAnyString(d) && n.Blame(&d)
		switch {
		case n.pending != "" && mayAwaitExport(n, d):
		case s.dryRun && blamed && !n.Kind.IsMissing:
			s.addWarning(d)
		default:
			s.reportErrors(diag.Diagnostics{d})
		}
	}
}

// mayAwaitExport reports whether a later export may fix d, an error of n. For an error of the whole
// block that takes a reference to a value.
func mayAwaitExport(n *node, d diag.Diagnostic) bool {
	isOfWholeBlock := d.StartPos == n.Block.NamePos.Position()
	return !isTypeError(d) && n.Depends(d) && !(isOfWholeBlock && refersOnlyToHandles(n))
}

// refersOnlyToHandles reports whether n refers only to inputs and handlers. Kind.Check does not
// inspect these, so its errors do not depend on exports.
func refersOnlyToHandles(n *node) bool {
	for _, ref := range n.Refs {
		to := n.frame.findNode(ref.To)
		if to.Role != graph.Component || to.Kind.Exports == nil {
			return false
		}
		for f := range to.Kind.Exports.Fields() {
			if !isHandle(f.Type) {
				return false
			}
		}
	}
	return true
}

// isHandle reports whether values of t refer to a running component, as a receiver does.
func isHandle(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[syntax.Capsule]()) && !t.Implements(reflect.TypeFor[syntax.ConvertibleIntoCapsule]())
}

// addWarning records a diagnostic that does not fail validation.
func (s *stage) addWarning(d diag.Diagnostic) {
	d.Severity = diag.SeverityLevelWarn
	s.warnings.Add(d)
}

// rejectsAnyString reports whether d is a type error that no string value can fix. A string may
// still convert to a number or a boolean.
func rejectsAnyString(d diag.Diagnostic) bool {
	_, expected, _ := strings.Cut(d.Message, "should be ")
	return expected != "" && !strings.HasPrefix(expected, "a number") && !strings.HasPrefix(expected, "true or false")
}

// isTypeError reports whether d is a type error, which later exports cannot fix.
func isTypeError(d diag.Diagnostic) bool {
	return strings.Contains(d.Message, "should be ") || strings.Contains(d.Message, "is a secret")
}

// stageComponent evaluates the arguments of a component, and builds it if it is new.
func (s *stage) stageComponent(n *node) {
	old := s.p.findReusableInstance(n)
	if n.inst = old; old == nil {
		n.inst = s.p.newInstance(n)
	}
	args, unchanged, ds := s.p.evaluateArguments(n)
	s.exportEvaluated(n, args, ds)
	s.checkPartialLists(n, args)
	if ds.Merge(s.checkExportTypes(n)); old == nil && s.deferForAddress(n, ds) {
		return
	}
	if s.reportOrWait(n, ds); len(ds) == 0 {
		s.examineDefects(n, args)
		s.lint(n, args)
	}
	if len(ds) > 0 || n.pending != "" {
		return
	}
	switch {
	case s.dryRun:
		s.warnIfFileMissing(n, args)
	case old == nil:
		s.buildComponent(n, args)
	case addsDefects(n, n.defects):
		for _, d := range n.defects {
			d.Text = n.ID() + " would stop working: " + d.Text
			s.reportErrors(diag.Diagnostics{n.Locate(d)})
		}
	case !unchanged:
		s.updates = append(s.updates, stagedUpdate{n, args})
	}
	if n.Role == graph.Import {
		s.stageImport(n, args)
	}
}

// evaluateArguments evaluates the arguments of a component, and reports whether it is built with
// equal ones. It registers their secrets before they can be logged. The search for secrets costs
// more than the evaluation, so it is skipped for unchanged arguments.
func (p *Pipeline) evaluateArguments(n *node) (args any, unchanged bool, ds diag.Diagnostics) {
	if args, ds = n.Arguments(p.buildScope(n)); len(ds) > 0 {
		return args, false, ds
	}
	i := n.inst
	unchanged = i.built && graph.Equal(i.args, args)
	if !unchanged || !i.hasCurrentSecrets {
		p.cfg.Secrets.Add(n.id, args)
	}
	i.hasCurrentSecrets = unchanged
	return args, unchanged, ds
}

// checkExportTypes checks the arguments of n against the types of exports that are still missing.
func (s *stage) checkExportTypes(n *node) diag.Diagnostics {
	if n.Kind.Arguments == nil || s.p.findMissingExport(n, s.dryRun) == "" {
		return nil
	}
	vars := s.p.buildScope(n)
	for _, ref := range n.Refs {
		if to := n.frame.findNode(ref.To); to.Role == graph.Component && (s.dryRun || to.inst == nil || !s.p.hasExported(to.inst)) {
			setVariable(vars, to.Node.ID(), sampleExports(to.Kind.Exports))
		}
	}
	ds := graph.Attempt(n.Block, n.Kind.Arguments(), vars)
	return slices.DeleteFunc(ds, func(d diag.Diagnostic) bool { return !isTypeError(d) })
}

// buildComponent builds a new component. It first waits for a removed component with the same ID to
// drain.
func (s *stage) buildComponent(n *node, args any) {
	if removed := s.p.stopping[n.id]; removed != nil && !removed.waitForExit(s.p.cfg.Env.Drain+stopGracePeriod) {
		s.reportErrors(graph.At(n.Block, "%s: the component that had this name is still stopping; try again", n.id))
		return
	}
	switch err := n.inst.build(args); {
	case err == nil:
		s.built, n.inst.hasCurrentSecrets = append(s.built, n.inst), true
	case len(n.defects) == 0 && lacksScheme(err.Error()) && n.Role != graph.Import && !exportsHandle(n.Kind):
		n.defects = []component.Defect{{Mistake: component.Mistake{Text: err.Error() + schemeHint}}}
	case len(n.defects) == 0:
		s.reportErrors(graph.At(n.Block, "%s: %v", n.ID(), err))
	case !isDeferred(n):
		n.pending = n.id
	}
}

// stopGracePeriod is how long a load waits for removed components to exit before it starts new
// ones.
const stopGracePeriod = 5 * time.Second

// stageCustom evaluates the arguments of a custom component and stages its module.
func (s *stage) stageCustom(n *node) {
	body, outer, path, ok := s.findDefinition(n)
	if !ok {
		return
	}
	value, ds := s.p.evaluateValue(n)
	if s.reportOrWait(n, ds); len(ds) > 0 && n.pending == "" {
		return
	}
	n.value = value
	s.stageModule(n, &frame{plan: body, id: n.id, path: path, outer: outer, caller: n})
}

// findDefinition returns the module that n instantiates, its enclosing frame and its module_path.
// ok is false if n waits for an import, or if an error has been reported.
func (s *stage) findDefinition(n *node) (body *graph.Module, outer *frame, path string, ok bool) {
	if n.Declare != nil {
		s.reportDeclareErrors(n.Declare)
		outer = n.frame.findFrame(n.Declare.Scope)
		return n.Declare.Body, outer, outer.path, true
	}
	from := n.frame.findNode(n.From)
	if len(from.children) == 0 {
		n.pending = from.id
		return nil, nil, "", false
	}
	lib := from.children[0]
	_, name := graph.Split(n.Name)
	d := lib.plan.Declare(name)
	if d == nil {
		s.reportErrors(graph.At(n.Block, "%s declares no %q%s", from.ID(), name, lib.plan.DeclareNames(name)))
		return nil, nil, "", false
	}
	if ds := graph.CheckCall(n.Block, d.Body); len(ds) > 0 {
		s.reportErrors(ds)
		return nil, nil, "", false
	}
	s.reportDeclareErrors(d)
	return d.Body, lib, lib.path, true
}

// reportDeclareErrors reports the errors in d, once.
func (s *stage) reportDeclareErrors(d *graph.Declare) {
	if len(d.Faults) > 0 && !s.reported.In(d.Block) {
		s.reportErrors(d.Faults)
	}
}

// evaluateValue evaluates a node without an instance. It returns the arguments of a global
// configuration block, the value of an argument or export block, or the arguments of a custom
// component by name.
func (p *Pipeline) evaluateValue(n *node) (any, diag.Diagnostics) {
	switch n.Role {
	case graph.Config:
		args, ds := graph.Decode(n.Block, n.Kind.Arguments(), p.buildScope(n))
		p.cfg.Secrets.Add(n.id, args)
		return args, ds
	case graph.Argument:
		return p.evaluateArgumentBlock(n)
	case graph.Export:
		return graph.Value(n.Block.Body[0].(*ast.AttributeStmt).Value, p.buildScope(n))
	}
	args := map[string]any{}
	var all diag.Diagnostics
	vars := p.buildScope(n)
	for _, stmt := range n.Block.Body {
		if a, ok := stmt.(*ast.AttributeStmt); ok {
			value, ds := graph.Value(a.Value, vars)
			all.Merge(ds)
			args[a.Name.Name] = value
		}
	}
	return args, all
}

// evaluateArgumentBlock returns the value passed for the argument block n, or its default.
func (p *Pipeline) evaluateArgumentBlock(n *node) (any, diag.Diagnostics) {
	passed, _ := p.loadValue(n.frame.caller).(map[string]any)
	if v, ok := passed[n.Label]; ok {
		return v, nil
	}
	args, ds := graph.Decode(n.Block, argumentArguments, p.buildScope(n))
	if len(ds) > 0 {
		return nil, ds
	}
	return args.(graph.ArgumentArguments).Default, nil
}

var argumentArguments = reflect.TypeFor[graph.ArgumentArguments]()

// buildScope returns the variables and exports that the expressions of n may use.
func (p *Pipeline) buildScope(n *node) graph.Vars {
	vars := n.frame.collectVariables()
	for _, ref := range n.Refs {
		setVariable(vars, ref.To.ID(), p.loadExports(n.frame.findNode(ref.To)))
	}
	return vars
}

// discard unregisters the metrics of the components that the stage has built.
func (s *stage) discard() {
	for _, inst := range s.built {
		inst.unregisterMetrics()
	}
}

// stageImport parses, plans and stages the library that n imports.
func (s *stage) stageImport(n *node, args any) {
	content, ok := s.loadImport(n, args)
	if !ok {
		return
	}
	maps.Copy(s.allSources, content.files)
	body, ds := graph.Parse(sortedNames(content.files), content.files)
	if s.reportErrors(ds); len(ds) > 0 {
		return
	}
	plan, ds := s.p.lang.Library(body)
	s.reportErrors(ds)
	path := content.path
	if path == "" {
		path = n.frame.path
	}
	s.stageLibrary(n, &frame{plan: plan, id: n.id, path: path}, content)
}

// loadImport returns the content that n imports, or false if it is not available. Each load reads
// local content again, to pick up changed files. Remote content comes from the import block's
// latest export.
func (s *stage) loadImport(n *node, args any) (importContent, bool) {
	if f, ok := args.(fetcher); ok {
		content, err := f.fetch()
		switch {
		case err != nil && s.dryRun: // the file may exist at run time
			s.addWarning(graph.At(n.Block, "cannot check the declarations of %s: %v", n.ID(), err)[0])
			return importContent{}, s.requireContent(n, importContent{})
		case err != nil:
			s.reportErrors(graph.At(n.Block, "%s: %v", n.ID(), err))
			return importContent{}, false
		}
		return content.withDefaultName(n.id), s.requireContent(n, content)
	}
	content, _ := s.p.loadExports(n).(importContent)
	return content.withDefaultName(n.id), s.requireContent(n, content)
}

// requireContent reports whether content has any files, and marks n as pending if not.
func (s *stage) requireContent(n *node, content importContent) bool {
	if len(content.files) > 0 {
		return true
	}
	n.pending, n.evalError = n.id, "nothing is imported yet"
	return false
}
