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
	p     *Pipeline
	dry   bool // build nothing: for Validate
	tree  *tree
	texts map[string][]byte // text of every file, imported ones included
	ds    diag.Diagnostics
	known graph.Places // where ds begin

	doubts diag.Diagnostics    // in a dry run: what cannot be checked here
	export func(Evaluated) any // the same: see Evaluate

	body    map[string][]byte // the files of the configuration itself
	failed  map[*node]bool    // in error: what reads them waits, as if for an export
	nesting nesting
	built   []*instance // to be forgotten if the load fails
	updates []update
}

// An update is to be made by the commit.
type update struct {
	n    *node
	args any
}

func (p *Pipeline) newStage(sources map[string][]byte) *stage {
	return &stage{
		p: p, tree: newTree(), texts: maps.Clone(sources), body: sources, failed: map[*node]bool{},
		known: graph.Places{},
	}
}

// report adds mistakes to those that are known.
func (s *stage) report(ds diag.Diagnostics) {
	s.ds.Merge(ds)
	s.known.Add(ds)
}

// root stages the whole configuration. A text that does not parse says nothing
// about the rest. A plan with mistakes is evaluated all the same, so that the
// mistakes in arguments are reported in one go with those in structure.
func (s *stage) root() {
	body, ds := graph.Parse(names(s.body), s.body)
	if s.report(ds); len(s.ds) > 0 {
		return
	}
	plan, ds := s.p.lang.Root(body)
	s.report(ds)
	s.module(&frame{plan: plan, path: s.p.modulePath(s.body)})
}

// modulePath is the directory of the configuration.
func (p *Pipeline) modulePath(sources map[string][]byte) string {
	if p.cfg.Path != "" || len(sources) == 0 {
		return p.cfg.Path
	}
	return filepath.Dir(names(sources)[0])
}

// module evaluates the nodes of f in order. What reads a node that is in error
// is treated as if that had exported nothing yet: only what is wrong whatever
// the export will be is reported, since the rest would repeat the first error.
func (s *stage) module(f *frame) {
	f.nodes, f.exports = map[*graph.Node]*node{}, map[string]*node{}
	for _, plan := range f.plan.Nodes {
		n := &node{Node: plan, id: join(f.id, plan.ID()), frame: f}
		f.nodes[plan] = n
		if plan.Role == graph.Export {
			f.exports[plan.Label] = n
		}
		if plan.Unsound {
			s.fail(n)
			continue
		}
		n.reads = reads(n)
		s.tree.add(n)
		if n.pending = s.waitsFor(n); n.pending == "" && s.dry && n.Unset() {
			n.pending = n.id // the environment may be another one where this runs
		}
		before, start := len(s.ds), time.Now()
		s.evaluate(n)
		s.recordSharing(n)
		if len(n.under) == 0 { // or it would count those inside again
			s.p.metrics.evaluated(n.id, time.Since(start))
		}
		if len(s.ds) > before {
			s.fail(n)
		}
	}
}

// fail notes that n is in error.
func (s *stage) fail(n *node) { s.failed[n], n.pending = true, n.id }

// reads returns the nodes whose values n uses. What n takes from a module is
// read from the module's export blocks; what a module takes, its argument
// blocks read from the node that instantiates it.
func reads(n *node) []*node {
	var out []*node
	seen := map[*node]bool{nil: true}
	add := func(r *node) {
		if !seen[r] {
			seen[r] = true
			out = append(out, r)
		}
	}
	if n.Role == graph.Argument {
		add(n.frame.call)
	}
	for _, ref := range n.Refs {
		to := n.frame.find(ref.To)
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
		add(n.frame.find(n.From))
	}
	return out
}

// waitsFor returns the ID of a node that has to be there before n can be, or
// "" if all of them are.
func (s *stage) waitsFor(n *node) string {
	for _, r := range n.reads {
		if s.failed[r] || r.pending != "" && (r.inst == nil || !r.inst.built) {
			return r.id
		}
	}
	return ""
}

// absent notes, in a dry run, that a file which n reads is not here.
func (s *stage) absent(n *node, args any) {
	if reads, ok := args.(interface{ File() string }); ok {
		if _, err := os.Stat(reads.File()); err != nil {
			s.doubt(graph.At(n.Block, "cannot check %s here: %v", n.ID(), err)[0])
		}
	}
}

// evaluate evaluates n, whose reads are evaluated. Of a node whose structure is
// wrong, what is left is examined.
func (s *stage) evaluate(n *node) {
	if s.known.In(n.Block) {
		ds := n.Examine(s.p.vars(n), s.known)
		ds.Merge(s.types(n))
		s.problem(n, ds)
		s.fail(n)
		return
	}
	if n.Role == graph.Component || n.Role == graph.Import {
		s.component(n)
		return
	}
	s.checkPartialLists(n, nil)
	switch n.Role {
	case graph.Custom:
		s.custom(n)
	case graph.Foreach:
		s.foreach(n)
	default:
		value, ds := s.p.valueOf(n)
		s.problem(n, ds)
		n.value = value
	}
}

// problem reports ds, unless they may come from exports that are not there
// yet: then n waits for them, and only what they do not mend is reported.
func (s *stage) problem(n *node, ds diag.Diagnostics) {
	if len(ds) == 0 {
		return
	}
	if n.pending == "" && !(s.dry && onlyWired(n)) {
		if n.pending = s.p.unexported(n, s.dry); n.pending != "" {
			n.health = ds[0].Message
		}
	}
	for _, d := range ds {
		blamed := !misused(d) && n.Blame(&d)
		switch {
		case n.pending != "" && !lasting(d) && n.Depends(d):
		case s.dry && blamed && !n.Kind.IsMissing:
			s.doubt(d)
		default:
			s.report(diag.Diagnostics{d})
		}
	}
}

// onlyWired reports whether n is of a derived kind, and refers only to inputs and handlers of
// others. The check of such a kind does not look into them, so its verdict stands.
func onlyWired(n *node) bool {
	for _, ref := range n.Refs {
		to := n.frame.find(ref.To)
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

// doubt notes what can only be judged where the configuration runs.
func (s *stage) doubt(d diag.Diagnostic) {
	d.Severity = diag.SeverityLevelWarn
	s.doubts.Add(d)
}

// misused reports whether d is about a text where none can stand, whatever it
// is: of a number or a boolean it may turn out to be one.
func misused(d diag.Diagnostic) bool {
	_, due, _ := strings.Cut(d.Message, "should be ")
	return due != "" && !strings.HasPrefix(due, "a number") && !strings.HasPrefix(due, "true or false")
}

// lasting reports whether d is about types, which values to come do not mend.
func lasting(d diag.Diagnostic) bool {
	return strings.Contains(d.Message, "should be ") || strings.Contains(d.Message, "is a secret")
}

// component evaluates the arguments of a component, and builds it if it is new.
func (s *stage) component(n *node) {
	old := s.p.alive(n)
	if n.inst = old; old == nil {
		n.inst = s.p.newInstance(n)
	}
	args, unchanged, ds := s.p.evaluateArguments(n)
	s.exportEvaluated(n, args, ds)
	s.checkPartialLists(n, args)
	if ds.Merge(s.types(n)); old == nil && s.deferForAddress(n, ds) {
		return
	}
	if s.problem(n, ds); len(ds) == 0 {
		s.examineDefects(n, args)
		s.lint(n, args)
	}
	if len(ds) > 0 || n.pending != "" {
		return
	}
	switch {
	case s.dry:
		s.absent(n, args)
	case old == nil:
		s.build(n, args)
	case addsDefects(n, n.defects):
		for _, d := range n.defects {
			d.Text = n.ID() + " would stop working: " + d.Text
			s.report(diag.Diagnostics{n.Locate(d)})
		}
	case !unchanged:
		s.updates = append(s.updates, update{n, args})
	}
	if n.Role == graph.Import {
		s.library(n, args)
	}
}

// evaluateArguments evaluates the arguments of a component, and reports whether it is built with
// equal ones. It learns their secrets before anything can log them. That search costs more than the
// evaluation, so it is not repeated for the same arguments.
func (p *Pipeline) evaluateArguments(n *node) (args any, unchanged bool, ds diag.Diagnostics) {
	if args, ds = n.Arguments(p.vars(n)); len(ds) > 0 {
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

// types checks the arguments of n against the types of exports that are not
// there yet.
func (s *stage) types(n *node) diag.Diagnostics {
	if n.Kind.Arguments == nil || s.p.unexported(n, s.dry) == "" {
		return nil
	}
	vars := s.p.vars(n)
	for _, ref := range n.Refs {
		if to := n.frame.find(ref.To); to.Role == graph.Component && (s.dry || to.inst == nil || !s.p.hasExported(to.inst)) {
			put(vars, to.Node.ID(), sample(to.Kind.Exports))
		}
	}
	ds := graph.Attempt(n.Block, n.Kind.Arguments(), vars)
	return slices.DeleteFunc(ds, func(d diag.Diagnostic) bool { return !lasting(d) })
}

// build builds a component that is new. It waits for a removed one of the same name to drain.
func (s *stage) build(n *node, args any) {
	if gone := s.p.leaving[n.id]; gone != nil && !gone.joined(s.p.cfg.Env.Drain+leaveGrace) {
		s.report(graph.At(n.Block, "%s: the component that had this name is still stopping; try again", n.id))
		return
	}
	switch err := n.inst.build(args); {
	case err == nil:
		s.built, n.inst.hasCurrentSecrets = append(s.built, n.inst), true
	case len(n.defects) == 0 && lacksScheme(err.Error()) && n.Role != graph.Import && !exportsHandle(n.Kind):
		n.defects = []component.Defect{{Mistake: component.Mistake{Text: err.Error() + schemeRemedy}}}
	case len(n.defects) == 0:
		s.report(graph.At(n.Block, "%s: %v", n.ID(), err))
	case !isDeferred(n):
		n.pending = n.id
	}
}

// leaveGrace is how long a load waits for a removed component to end, before
// it starts new ones.
const leaveGrace = 5 * time.Second

// custom evaluates the arguments of a custom component and stages its module.
func (s *stage) custom(n *node) {
	body, outer, path, ok := s.definition(n)
	if !ok {
		return
	}
	value, ds := s.p.valueOf(n)
	if s.problem(n, ds); len(ds) > 0 && n.pending == "" {
		return
	}
	n.value = value
	s.stageModule(n, &frame{plan: body, id: n.id, path: path, outer: outer, call: n})
}

// definition finds the module that n instantiates, where it is written, and its
// module_path. It is not ok if n waits for an import, or is a mistake; then
// that has been reported.
func (s *stage) definition(n *node) (body *graph.Module, outer *frame, path string, ok bool) {
	if n.Declare != nil {
		s.faults(n.Declare)
		outer = n.frame.of(n.Declare.Scope)
		return n.Declare.Body, outer, outer.path, true
	}
	from := n.frame.find(n.From)
	if len(from.under) == 0 {
		n.pending = from.id
		return nil, nil, "", false
	}
	lib := from.under[0]
	_, name := graph.Split(n.Name)
	d := lib.plan.Declare(name)
	if d == nil {
		s.report(graph.At(n.Block, "%s declares no %q%s", from.ID(), name, lib.plan.DeclareNames(name)))
		return nil, nil, "", false
	}
	if ds := graph.CheckCall(n.Block, d.Body); len(ds) > 0 {
		s.report(ds)
		return nil, nil, "", false
	}
	s.faults(d)
	return d.Body, lib, lib.path, true
}

// faults reports the mistakes in d, once.
func (s *stage) faults(d *graph.Declare) {
	if len(d.Faults) > 0 && !s.known.In(d.Block) {
		s.report(d.Faults)
	}
}

// valueOf evaluates a node that is no component: for a block of the collector,
// its arguments; for an argument or export block, the value that it passes on;
// for a custom component, its arguments by name.
func (p *Pipeline) valueOf(n *node) (any, diag.Diagnostics) {
	switch n.Role {
	case graph.Config:
		args, ds := graph.Decode(n.Block, n.Kind.Arguments(), p.vars(n))
		p.cfg.Secrets.Add(n.id, args)
		return args, ds
	case graph.Argument:
		return p.argument(n)
	case graph.Export:
		return graph.Value(n.Block.Body[0].(*ast.AttributeStmt).Value, p.vars(n))
	}
	args := map[string]any{}
	var all diag.Diagnostics
	vars := p.vars(n)
	for _, stmt := range n.Block.Body {
		if a, ok := stmt.(*ast.AttributeStmt); ok {
			value, ds := graph.Value(a.Value, vars)
			all.Merge(ds)
			args[a.Name.Name] = value
		}
	}
	return args, all
}

// argument returns what was passed for the argument block n, or its default.
func (p *Pipeline) argument(n *node) (any, diag.Diagnostics) {
	passed, _ := p.value(n.frame.call).(map[string]any)
	if v, ok := passed[n.Label]; ok {
		return v, nil
	}
	args, ds := graph.Decode(n.Block, argumentArguments, p.vars(n))
	if len(ds) > 0 {
		return nil, ds
	}
	return args.(graph.ArgumentArguments).Default, nil
}

var argumentArguments = reflect.TypeFor[graph.ArgumentArguments]()

// vars returns what the expressions of n may use.
func (p *Pipeline) vars(n *node) graph.Vars {
	vars := n.frame.variables()
	for _, ref := range n.Refs {
		put(vars, ref.To.ID(), p.exports(n.frame.find(ref.To)))
	}
	return vars
}

// discard takes back what the stage has built.
func (s *stage) discard() {
	for _, inst := range s.built {
		inst.unregisterMetrics()
	}
}

// library evaluates an imported file.
func (s *stage) library(n *node, args any) {
	content, ok := s.content(n, args)
	if !ok {
		return
	}
	maps.Copy(s.texts, content.files)
	body, ds := graph.Parse(names(content.files), content.files)
	if s.report(ds); len(ds) > 0 {
		return
	}
	plan, ds := s.p.lang.Library(body)
	s.report(ds)
	path := content.path
	if path == "" {
		path = n.frame.path
	}
	s.stageLibrary(n, &frame{plan: plan, id: n.id, path: path}, content)
}

// content returns what n imports; false if nothing is there yet. What can be
// read at once is read anew by each load, so that a load follows a file that
// has changed; what comes over the network is what the import block has.
func (s *stage) content(n *node, args any) (imported, bool) {
	if f, ok := args.(fetcher); ok {
		content, err := f.fetch()
		switch {
		case err != nil && s.dry: // it may be there where this runs
			s.doubt(graph.At(n.Block, "cannot check what %s declares: %v", n.ID(), err)[0])
			return imported{}, s.arrived(n, imported{})
		case err != nil:
			s.report(graph.At(n.Block, "%s: %v", n.ID(), err))
			return imported{}, false
		}
		return content.called(n.id), s.arrived(n, content)
	}
	content, _ := s.p.exports(n).(imported)
	return content.called(n.id), s.arrived(n, content)
}

// arrived reports whether n has imported something; if not, n waits for it.
func (s *stage) arrived(n *node, content imported) bool {
	if len(content.files) > 0 {
		return true
	}
	n.pending, n.health = n.id, "nothing is imported yet"
	return false
}
