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

// A stage evaluates a configuration and builds what is new in it, without
// touching what runs. It makes a tree and a list of updates, which the commit
// puts into force, or diagnostics.
//
// It goes through the modules depth first, in the order of evaluation: where it
// comes to an import block, it reads the file; where it comes to an instance of
// a declare block, it stages the inside before it goes on. So by the time that
// a node is evaluated, everything that it reads has a value.
//
// New components are built as they are reached, since what refers to them is
// evaluated with what they export when they are built. That is harmless:
// building starts nothing. Those that live on are evaluated with what they
// export now; if their update makes them export something else, settle follows.
type stage struct {
	p          *Pipeline
	dryRun     bool // build nothing: for Validate
	tree       *tree
	allSources map[string][]byte // text of every file, imported ones included
	ds         diag.Diagnostics
	reported   graph.Places // where ds begin

	warnings diag.Diagnostics    // in a dry run: what cannot be checked here
	export   func(Evaluated) any // the same: see Evaluate

	rootSources map[string][]byte // the files of the configuration itself
	failed      map[*node]bool    // in error: what reads them waits, as if for an export
	nesting     nesting
	built       []*instance // to be forgotten if the load fails
	updates     []stagedUpdate
}

// A stagedUpdate is to be made by the commit.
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

// reportErrors adds mistakes to those that are known.
func (s *stage) reportErrors(ds diag.Diagnostics) {
	s.ds.Merge(ds)
	s.reported.Add(ds)
}

// stageRoot stages the whole configuration. A text that does not parse says nothing
// about the rest. A plan with mistakes is evaluated all the same, so that the
// mistakes in arguments are reported in one go with those in structure.
func (s *stage) stageRoot() {
	body, ds := graph.Parse(sortedNames(s.rootSources), s.rootSources)
	if s.reportErrors(ds); len(s.ds) > 0 {
		return
	}
	plan, ds := s.p.lang.Root(body)
	s.reportErrors(ds)
	s.stageNodes(&frame{plan: plan, path: s.p.modulePath(s.rootSources)})
}

// modulePath is the directory of the configuration.
func (p *Pipeline) modulePath(sources map[string][]byte) string {
	if p.cfg.Path != "" || len(sources) == 0 {
		return p.cfg.Path
	}
	return filepath.Dir(sortedNames(sources)[0])
}

// stageNodes evaluates the nodes of f in order. What reads a node that is in error
// is treated as if that had exported nothing yet: only what is wrong whatever
// the export will be is reported, since the rest would repeat the first error.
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
			n.pending = n.id // the environment may be another one where this runs
		}
		before, start := len(s.ds), time.Now()
		s.stageNode(n)
		s.recordSharing(n)
		if len(n.children) == 0 { // or it would count those inside again
			s.p.metrics.recordEvaluation(n.id, time.Since(start))
		}
		if len(s.ds) > before {
			s.markFailed(n)
		}
	}
}

// markFailed notes that n is in error.
func (s *stage) markFailed(n *node) { s.failed[n], n.pending = true, n.id }

// listDependencies returns the nodes whose values n uses. What n takes from a module is
// read from the module's export blocks; what a module takes, its argument
// blocks read from the node that instantiates it.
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

// findBlockingDependency returns the ID of a node that has to be there before n can be, or
// "" if all of them are.
func (s *stage) findBlockingDependency(n *node) string {
	for _, r := range n.dependencies {
		if s.failed[r] || r.pending != "" && (r.inst == nil || !r.inst.built) {
			return r.id
		}
	}
	return ""
}

// warnIfFileMissing notes, in a dry run, that a file which n reads is not here.
func (s *stage) warnIfFileMissing(n *node, args any) {
	if reader, ok := args.(interface{ File() string }); ok {
		if _, err := os.Stat(reader.File()); err != nil {
			s.addWarning(graph.At(n.Block, "cannot check %s here: %v", n.ID(), err)[0])
		}
	}
}

// stageNode evaluates n, whose reads are evaluated. Of a node whose structure is
// wrong, what is left is examined.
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

// reportOrWait reports ds, unless they may come from exports that are not there
// yet: then n waits for them, and only what they do not mend is reported.
func (s *stage) reportOrWait(n *node, ds diag.Diagnostics) {
	if len(ds) == 0 {
		return
	}
	if n.pending == "" && !(s.dryRun && refersOnlyToHandles(n)) {
		if n.pending = s.p.findMissingExport(n, s.dryRun); n.pending != "" {
			n.evalError = ds[0].Message
		}
	}
	for _, d := range ds {
		blamed := !rejectsAnyString(d) && n.Blame(&d)
		switch {
		case n.pending != "" && !isTypeError(d) && n.Depends(d):
		case s.dryRun && blamed && !n.Kind.IsMissing:
			s.addWarning(d)
		default:
			s.reportErrors(diag.Diagnostics{d})
		}
	}
}

// refersOnlyToHandles reports whether n is of a derived kind, and refers only to inputs and handlers of
// others. The check of such a kind does not look into them, so its verdict stands.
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
	return n.Kind.Check != nil
}

// isHandle reports whether values of t lead into a running component, as a receiver does.
func isHandle(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[syntax.Capsule]()) && !t.Implements(reflect.TypeFor[syntax.ConvertibleIntoCapsule]())
}

// addWarning notes what can only be judged where the configuration runs.
func (s *stage) addWarning(d diag.Diagnostic) {
	d.Severity = diag.SeverityLevelWarn
	s.warnings.Add(d)
}

// rejectsAnyString reports whether d is about a text where none can stand, whatever it
// is: of a number or a boolean it may turn out to be one.
func rejectsAnyString(d diag.Diagnostic) bool {
	_, expected, _ := strings.Cut(d.Message, "should be ")
	return expected != "" && !strings.HasPrefix(expected, "a number") && !strings.HasPrefix(expected, "true or false")
}

// isTypeError reports whether d is about types, which values to come do not mend.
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
// equal ones. It learns their secrets before anything can log them. That search costs more than the
// evaluation, so it is not repeated for the same arguments.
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

// checkExportTypes checks the arguments of n against the types of exports that are not
// there yet.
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

// buildComponent builds a component that is new. It waits for a removed one of the same name to drain.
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

// stopGracePeriod is how long a load waits for a removed component to end, before
// it starts new ones.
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

// findDefinition finds the module that n instantiates, where it is written, and its
// module_path. It is not ok if n waits for an import, or is a mistake; then
// that has been reported.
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

// reportDeclareErrors reports the mistakes in d, once.
func (s *stage) reportDeclareErrors(d *graph.Declare) {
	if len(d.Faults) > 0 && !s.reported.In(d.Block) {
		s.reportErrors(d.Faults)
	}
}

// evaluateValue evaluates a node that is no component: for a block of the collector,
// its arguments; for an argument or export block, the value that it passes on;
// for a custom component, its arguments by name.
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

// evaluateArgumentBlock returns what was passed for the argument block n, or its default.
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

// buildScope returns what the expressions of n may use.
func (p *Pipeline) buildScope(n *node) graph.Vars {
	vars := n.frame.collectVariables()
	for _, ref := range n.Refs {
		setVariable(vars, ref.To.ID(), p.loadExports(n.frame.findNode(ref.To)))
	}
	return vars
}

// discard takes back what the stage has built.
func (s *stage) discard() {
	for _, inst := range s.built {
		inst.unregisterMetrics()
	}
}

// stageImport evaluates an imported file.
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

// loadImport returns what n imports; false if nothing is there yet. What can be
// read at once is read anew by each load, so that a load follows a file that
// has changed; what comes over the network is what the import block has.
func (s *stage) loadImport(n *node, args any) (importContent, bool) {
	if f, ok := args.(fetcher); ok {
		content, err := f.fetch()
		switch {
		case err != nil && s.dryRun: // it may be there where this runs
			s.addWarning(graph.At(n.Block, "cannot check what %s declares: %v", n.ID(), err)[0])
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

// requireContent reports whether n has imported something; if not, n waits for it.
func (s *stage) requireContent(n *node, content importContent) bool {
	if len(content.files) > 0 {
		return true
	}
	n.pending, n.evalError = n.id, "nothing is imported yet"
	return false
}
