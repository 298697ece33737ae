package pipeline

import (
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/foreach"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A tree is one loaded configuration: every node of every module, with its value. Its structure is
// immutable: a load creates a new tree and carries over the surviving instances.
//
// Invariant: a node's order is greater than that of its dependencies, so evaluating dirty nodes in
// order evaluates each once.
type tree struct {
	createdAt  time.Time
	nodes      []*node           // in the order of evaluation
	ids        map[string]*node  // by full ID
	dependants map[*node][]*node // inverse of node.dependencies

	discoverySharers int // running components that share discovery; store.mu guards it

	// The following results are computed on first use, after the tree is complete.
	links        func() map[*node]*links  // see computeLinks
	fingerprints func() map[string]string // see computeFingerprints
}

// A node is a block with its value. If a declare block is instantiated twice, each block in it has
// two nodes that share one *graph.Node.
//
// Writing a field that store.mu guards also requires Pipeline.loadLock. Either lock is enough for
// reading.
type node struct {
	*graph.Node
	id           string // unique in the tree: <module>/<local ID>
	order        int    // index in tree.nodes
	frame        *frame
	dependencies []*node   // nodes whose values it uses, across modules
	inst         *instance // of a Component or an Import, built or not; nil for others
	children     []*frame  // modules that it instantiates: Custom, Foreach, Import

	loop      *loop  // of a Foreach that does not wait
	itemError string // why it does not run for its item of a foreach; immutable after the commit

	partial partialLists // Pipeline.loadLock guards it

	// store.mu guards the following fields.
	pending   string             // ID of the node that it waits for; "" if it does not wait
	value     any                // Custom: arguments by name; Argument, Export, Config, Foreach: the value
	evalError string             // "" if the last evaluation succeeded
	defects   []component.Defect // of a Component
	sharing   sharingState       // of a Component that is built
	misuse    string             // the invalid use of a partial list since the load; "" if there is none
}

// A frame is a module that has been instantiated: the nodes of one body.
//
// Names that a frame does not define are resolved in outer frames. Scoping is lexical: a declare
// block sees the enclosing import blocks, and receives only arguments from its caller.
type frame struct {
	plan   *graph.Module
	id     string // full ID of the component that created it; "" for the root
	path   string // module_path
	vars   map[string]any
	outer  *frame // instance of the lexically enclosing module
	caller *node  // the node that instantiated it; nil for the root
	nodes  map[*graph.Node]*node

	exports map[string]*node // the export blocks among nodes, by name

	// These fields are set for the template of a foreach.
	item         *foreach.Item
	isDiscovered bool // the collection comes from other nodes, and this load has not changed the block
}

func newTree() *tree {
	t := &tree{createdAt: time.Now(), ids: map[string]*node{}, dependants: map[*node][]*node{}}
	t.links = sync.OnceValue(func() map[*node]*links { return computeLinks(t) })
	t.fingerprints = sync.OnceValue(func() map[string]string { return computeFingerprints(t) })
	return t
}

// byID returns the node with the given full ID, or nil.
func (t *tree) byID(id string) *node {
	if t == nil {
		return nil
	}
	return t.ids[id]
}

// listComponents returns the nodes that are shown as components, in order.
func (t *tree) listComponents() []*node {
	if t == nil {
		return nil
	}

	var out []*node
	for _, n := range t.nodes {
		if n.isComponent() {
			out = append(out, n)
		}
	}
	return out
}

// isComponent reports whether n is shown to users as a component.
func (n *node) isComponent() bool {
	switch n.Role {
	case graph.Component, graph.Import, graph.Custom, graph.Foreach:
		return true
	}
	return false
}

// add appends n to the evaluation order.
func (t *tree) add(n *node) {
	n.order = len(t.nodes)
	t.nodes = append(t.nodes, n)
	t.ids[n.id] = n

	for _, r := range n.dependencies {
		t.dependants[r] = append(t.dependants[r], n)
	}
}

// joinID returns the full ID for a local ID in the module id.
func joinID(id, local string) string {
	if id == "" {
		return local
	}
	return id + "/" + local
}

// findNode returns the node for plan node n in f or an enclosing frame, or nil.
func (f *frame) findNode(n *graph.Node) *node {
	for ; f != nil; f = f.outer {
		if found := f.nodes[n]; found != nil {
			return found
		}
	}
	return nil
}

// findFrame returns f or the enclosing frame that instantiates plan, or nil.
func (f *frame) findFrame(plan *graph.Module) *frame {
	for ; f != nil; f = f.outer {
		if f.plan == plan {
			return f
		}
	}
	return nil
}

// collectVariables returns the variables in scope in f, including foreach variables.
func (f *frame) collectVariables() graph.Vars {
	vars := graph.Vars{"module_path": f.path}
	for ; f != nil; f = f.outer {
		for name, v := range f.vars {
			if _, shadowed := vars[name]; !shadowed {
				vars[name] = v
			}
		}
	}
	return vars
}

// setVariable sets the variable with a dotted name.
func setVariable(vars graph.Vars, name string, value any) {
	parts := strings.Split(name, ".")
	at := map[string]any(vars)
	for _, part := range parts[:len(parts)-1] {
		next, ok := at[part].(map[string]any)
		if !ok {
			next = map[string]any{}
			at[part] = next
		}
		at = next
	}

	at[parts[len(parts)-1]] = value
}

// exportNodes returns the export blocks of a Custom by name, or nil while it waits for its module.
// The caller must not modify the map.
func (n *node) exportNodes() map[string]*node {
	if n.Role != graph.Custom || len(n.children) == 0 {
		return nil
	}
	return n.children[0].exports
}
