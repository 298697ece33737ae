package pipeline

import (
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"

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
	lang      *graph.Language
	store     *store
	evaluator evaluator
	host      *instanceHost
	runner    *runner
	metrics   *metrics
	log       *slog.Logger

	dryRun     bool // validate without building components
	readsFiles bool // update the components whose named files have changed
	tree       *tree
	allSources map[string][]byte // all files, including imported ones
	bodies     []ast.Body        // of the configuration and of each import
	ds         diag.Diagnostics
	reported   graph.Places // start positions of ds

	warnings diag.Diagnostics            // dry run only
	export   func(Evaluated) any         // dry run only: see Evaluate
	overlay  func(string, []byte) []byte // dry run only: see Config

	rootSources map[string][]byte // the files of the configuration itself
	rootPath    string            // module_path of the configuration itself
	failed      map[*node]bool    // nodes with errors; their dependants wait as if for an export
	nesting     nesting
	built       []*instance // discarded if the load fails
	updates     []stagedUpdate
	replaced    map[string]bool // the IDs that get a new instance although they have a running one
}

// A stagedUpdate holds new arguments for the commit to apply.
type stagedUpdate struct {
	n    *node
	args any
}

func (p *Pipeline) newStage(sources map[string][]byte) *stage {
	return &stage{
		lang:      p.lang,
		store:     p.store,
		evaluator: p.evaluator,
		host:      p.host,
		runner:    p.runner,
		metrics:   p.metrics,
		log:       p.log,

		tree:        newTree(),
		allSources:  maps.Clone(sources),
		reported:    graph.Places{},
		rootSources: sources,
		rootPath:    resolveModulePath(p.cfg.Path, sources),
		failed:      map[*node]bool{},
	}
}

// stageRoot stages the whole configuration. It stops after syntax errors. A plan with errors is
// still evaluated, so that invalid arguments are reported together with structural errors.
func (s *stage) stageRoot() {
	body, ds := graph.Parse(sortedNames(s.rootSources), s.rootSources)
	s.reportErrors(ds)
	if len(s.ds) > 0 {
		return
	}

	s.bodies = append(s.bodies, body)
	plan, ds := s.lang.Root(body)
	s.reportErrors(ds)
	s.stageNodes(&frame{plan: plan, path: s.rootPath})
}

// resolveModulePath returns the directory of the configuration: path, or else that of its first file.
func resolveModulePath(path string, sources map[string][]byte) string {
	if path != "" || len(sources) == 0 {
		return path
	}
	return filepath.Dir(sortedNames(sources)[0])
}

// stageNodes evaluates the nodes of f in order. A failed node is treated as if it had not exported
// yet: its dependants report only errors that no export can fix, because others would repeat the
// first error.
func (s *stage) stageNodes(f *frame) {
	f.nodes = map[*graph.Node]*node{}
	f.exports = map[string]*node{}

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
		n.pending = s.findBlockingDependency(n)
		if n.pending == "" && s.dryRun && n.Unset() {
			n.pending = n.id // the variable may be set at run time
		}

		errorsBefore := len(s.ds)
		start := time.Now()
		s.stageNode(n)
		s.recordSharing(n)
		if len(n.children) == 0 { // nested nodes must not be counted twice
			s.metrics.recordEvaluation(n.id, time.Since(start))
		}
		if len(s.ds) > errorsBefore {
			s.markFailed(n)
		}
	}
}

// markFailed records that n has an error, so that its dependants wait.
func (s *stage) markFailed(n *node) {
	s.failed[n] = true
	n.pending = n.id
}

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
		isUnbuilt := r.inst == nil || !r.inst.built
		isWaiting := r.pending != "" && isUnbuilt
		if s.failed[r] || isWaiting {
			return r.id
		}
		if !s.dryRun && s.store.isStillFetching(r) {
			return r.id
		}
	}
	return ""
}

// stageNode evaluates n, whose dependencies have been evaluated. If n has a structural error,
// stageNode only checks it for further errors.
func (s *stage) stageNode(n *node) {
	defer s.evaluator.tracker.Commit(n.id) // the search for errors evaluates expressions too

	if s.reported.In(n.Block) {
		ds := n.Examine(s.evaluator.buildScope(n), s.reported)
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
		value, ds := s.evaluator.evaluateValue(n)
		s.reportOrWait(n, ds)
		n.value = value
	}
}

// discard unregisters the metrics of the components that the stage has built.
func (s *stage) discard() {
	for _, inst := range s.built {
		inst.unregisterMetrics()
	}
}
