package pipeline

import (
	"reflect"
	"sync"
	"time"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A store holds the running tree, and gives other goroutines a consistent view of its nodes and
// instances while a load or an export changes them. It is safe for concurrent use.
type store struct {
	// mu guards the fields below, and the values in nodes and instances, including those of a stage. It is held
	// briefly, and never across a call into a component.
	mu      sync.Mutex
	tree    *tree     // the running configuration; nil before the first load
	changed time.Time // see recordChange

	removed []*instance // have left the tree, and are not in the archive yet
	archive accounting.Archive
}

// currentTree returns the running tree, or nil.
func (st *store) currentTree() *tree {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.tree
}

// replaceTree makes t the running tree, and returns the previous one or nil. The caller must hold
// Pipeline.loadLock.
func (st *store) replaceTree(t *tree) (old *tree) {
	st.mu.Lock()
	defer st.mu.Unlock()

	old = st.tree
	st.tree = t
	st.removed = append(st.removed, listRemovedInstances(old, t)...)
	return old
}

// findRunning returns the component with the given ID and its supervisor, if it is built.
func (st *store) findRunning(id string) (component.Running, *supervise.Supervisor, bool) {
	st.mu.Lock()
	defer st.mu.Unlock()

	n := st.tree.byID(id)
	if n == nil || n.inst == nil || !n.inst.built {
		return component.Running{}, nil, false
	}
	return n.inst.running, n.inst.generation.supervisor, true
}

// findReusableInstance returns the existing instance that n can reuse, or nil.
func (st *store) findReusableInstance(n *node) *instance {
	st.mu.Lock()
	defer st.mu.Unlock()

	old := st.tree.byID(n.id)
	if old == nil || old.inst == nil || old.Name != n.Name {
		return nil
	}
	if !old.inst.built || old.inst.health.State == component.Exited {
		return nil
	}
	return old.inst
}

// loadExports returns the value that references to n evaluate to.
func (st *store) loadExports(n *node) any {
	switch n.Role {
	case graph.Argument:
		return map[string]any{"value": st.loadValue(n)}
	case graph.Custom:
		out := map[string]any{}
		for name, e := range n.exportNodes() {
			out[name] = st.loadValue(e)
		}
		return out
	}

	st.mu.Lock()
	defer st.mu.Unlock()

	if n.inst != nil && n.inst.exports != nil {
		return n.inst.exports
	}
	return zeroExports(n.Kind.Exports)
}

// zeroExports returns the zero value of t, which is used until a component's first export.
func zeroExports(t reflect.Type) any {
	if t == nil {
		return nil
	}
	return reflect.Zero(t).Interface()
}

// sampleExports returns exports for type checking: the zero value of t with one element in each
// list, because an empty list converts to any list type.
func sampleExports(t reflect.Type) any {
	if t == nil || t.Kind() != reflect.Struct {
		return zeroExports(t)
	}

	v := reflect.New(t).Elem()
	for _, f := range v.Fields() {
		if f.CanSet() && f.Kind() == reflect.Slice {
			f.Set(reflect.MakeSlice(f.Type(), 1, 1))
		}
	}
	return v.Interface()
}

// loadValue reads n.value under mu.
func (st *store) loadValue(n *node) any {
	st.mu.Lock()
	defer st.mu.Unlock()
	return n.value
}

// findMissingExport returns the ID of a component that n reads, directly or through modules, and
// that has not exported yet, or "" if there is none. In a dry run, all exports count as missing.
func (st *store) findMissingExport(n *node, dryRun bool) string {
	for _, r := range n.dependencies {
		switch {
		case r.pending != "":
			return r.id
		case r.Role != graph.Component && r.Role != graph.Import:
			if id := st.findMissingExport(r, dryRun); id != "" {
				return id
			}
		case dryRun || !st.hasExported(r.inst):
			return r.id
		}
	}
	return ""
}

func (st *store) hasExported(i *instance) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return i.exports != nil
}

// findUnbuiltDependency returns the ID of a component that n reads, directly or through modules,
// and that is neither built nor deferred or is still fetching, or "" if there is none.
func (st *store) findUnbuiltDependency(n *node) string {
	for _, r := range n.dependencies {
		if r.inst == nil {
			if id := st.findUnbuiltDependency(r); id != "" {
				return id
			}
			continue
		}

		isUnbuilt := !r.inst.built && !isDeferred(r)
		if isUnbuilt || st.isStillFetching(r) {
			return r.id
		}
	}
	return ""
}

// isStillFetching reports whether n has not fetched its first value. Its users must not run with an
// empty one, such as a missing tenant.
func (st *store) isStillFetching(n *node) bool {
	return n.inst != nil && n.Kind.IsRemote && !st.hasExported(n.inst)
}

// setValue stores the value of a node without an instance, which then no longer waits.
func (st *store) setValue(n *node, value any) {
	st.mu.Lock()
	defer st.mu.Unlock()
	n.value = value
	n.pending = ""
}

// clearPending records that n no longer waits.
func (st *store) clearPending(n *node) {
	st.mu.Lock()
	defer st.mu.Unlock()
	n.pending = ""
}

// setNodeError records or clears the evaluation error of a node without an instance.
func (st *store) setNodeError(n *node, ds diag.Diagnostics) {
	st.mu.Lock()
	defer st.mu.Unlock()

	n.evalError = ""
	if len(ds) > 0 {
		n.evalError = ds[0].Message
	}
}

// setReloadError makes all import and foreach blocks unhealthy with err.
func (st *store) setReloadError(err error) {
	st.mu.Lock()
	defer st.mu.Unlock()

	for _, n := range st.tree.nodes {
		switch n.Role {
		case graph.Import:
			n.inst.evalError = component.Health{State: component.Unhealthy, Message: err.Error(), Since: time.Now()}
		case graph.Foreach:
			n.evalError = err.Error()
		}
	}
}
