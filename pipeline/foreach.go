package pipeline

import (
	"fmt"
	"path/filepath"
	"reflect"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/foreach"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A loop is the state of a foreach block. Pipeline.loadLock guards it.
type loop struct {
	dir    foreach.Dir
	items  []foreach.Item
	owners []foreach.Owner // include the items only after the commit

	problem string // describes the invalid items; immutable after the stage
	invalid int    // their number
}

// stageForeach evaluates the collection of n and stages the template once for each item.
func (s *stage) stageForeach(n *node) {
	if n.pending != "" {
		return
	}

	v, ds := s.evaluator.evaluateForeach(n)
	s.reportOrWait(n, ds)
	if len(ds) > 0 {
		return
	}

	// Old directories are assigned by position, which needs the whole collection.
	l := s.openLoop(n)
	if source := s.store.findMissingExport(n, s.dryRun); source != "" && len(l.dir.ListUnmigrated(l.owners)) > 0 {
		n.pending = source
		return
	}

	naming := foreach.Config{
		Field:       v.ID,
		HashStrings: v.HashStringID,
		IsSecret:    s.evaluator.secrets.IsDerived,
		NameHandle:  s.findExporter,
	}
	l.items = foreach.Identify(naming, v.Collection, l.dir.ListHolders(l.owners))
	n.value = v
	n.loop = l

	s.lintItems(n, v.ID)
	s.stageItems(n, v)
}

// lintItems warns of the first item that a change would separate from its data.
func (s *stage) lintItems(n *node, field string) {
	for _, item := range n.loop.items {
		var text string
		switch {
		case item.LacksField:
			text = fmt.Sprintf(" has no field %q, so all its fields identify it", field)
		case item.IsAmbiguous:
			text = " cannot be told from other items once it changes; set id to a unique field that is not a secret"
		default:
			continue
		}

		s.warn(n, component.ArgumentError{Path: []string{"id"}, Text: item.Description + text})
		return
	}
}

// openLoop returns the state of n without its items.
func (s *stage) openLoop(n *node) *loop {
	if old := s.store.currentTree().byID(n.id); old != nil && old.loop != nil {
		return &loop{dir: old.loop.dir, owners: old.loop.owners}
	}
	if s.dryRun || s.host.env.Dir == "" {
		return &loop{}
	}

	dir := foreach.Dir(filepath.Join(s.host.env.Dir, filepath.FromSlash(n.id)))
	owners, err := dir.LoadOwners()
	if err != nil { // only items with equal names need the owners
		s.log.Warn("cannot read the names of the items", "component", n.id, "err", err)
	}
	return &loop{dir: dir, owners: owners}
}

// findExporter returns the ID of the staged component that exports handle, or "".
func (s *stage) findExporter(handle any) string {
	for _, n := range s.tree.nodes {
		if n.Role != graph.Component {
			continue
		}
		exports := reflect.ValueOf(s.store.loadExports(n))
		if exports.Kind() != reflect.Struct {
			continue
		}

		for _, field := range exports.Fields() {
			field = reflect.Indirect(field)
			if field.IsValid() && field.CanInterface() && graph.Equal(field.Interface(), handle) {
				return n.id
			}
		}
	}
	return ""
}

// stageItems stages the template for each item, and decides whether invalid items fail the load.
func (s *stage) stageItems(n *node, v graph.ForeachArguments) {
	old := s.store.currentTree().byID(n.id)
	isEdited := old != nil && computeFingerprint(old) != computeFingerprint(n)
	isDiscovered := len(n.dependencies) > 0 && !isEdited

	var invalid []invalidItem
	for i, item := range n.loop.items {
		f := &frame{
			plan:         n.Template,
			id:           joinID(n.id, item.Name),
			path:         n.frame.path,
			vars:         map[string]any{v.Var: v.Collection[i]},
			outer:        n.frame,
			caller:       n,
			item:         &item,
			isDiscovered: isDiscovered,
		}
		if err := n.loop.dir.Prepare(item, n.loop.owners); err != nil {
			s.reportErrors(graph.At(n.Block, "%s: move the data of %s: %v", n.ID(), item.Description, err))
			return
		}

		n.children = append(n.children, f)
		if result := s.stageItem(f); len(result.errors) > 0 {
			invalid = append(invalid, result)
		}
	}

	// If the text that the user has just written works for no item, it is an error like any other.
	isTemplateInvalid := len(invalid) == len(n.children) && !isDiscovered
	if s.dryRun || s.nesting.endless || isTemplateInvalid {
		s.reportItems(invalid)
	} else {
		s.isolateItems(n, invalid)
	}
}

// saveLoops records the items of the foreach blocks of t, which is running.
func (p *Pipeline) saveLoops(t *tree) {
	for _, n := range t.nodes {
		if n.loop == nil {
			continue
		}

		var err error
		n.loop.owners, err = n.loop.dir.Save(n.loop.items, n.loop.owners)
		if err != nil {
			p.log.Warn("cannot record the names of the items", "component", n.id, "err", err)
		}
	}
}
