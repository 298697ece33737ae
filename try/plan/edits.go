package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// An edit is a changed argument. Unlike a configdiff.Change, it follows a renamed component, and
// there is one for each attribute of a new or removed block.
type edit struct {
	path          string // without positions, such as "endpoint > url"
	before, after string // empty where it is not set
}

// isIn reports whether the edit is of one of the arguments, or inside of one.
func (e edit) isIn(paths ...string) bool {
	return slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(e.path+" > ", path+" > ") })
}

// findEdits sets the predecessor and the edits of each new component.
func findEdits(before, after graph, next Model) {
	var relabelling []string // the changed components whose targets or rules others may use

	for i := range next.Components {
		c := &next.Components[i]
		c.predecessor = findPredecessor(c, before, after)
		if c.predecessor == nil {
			continue
		}

		c.edits = listEdits("", c.predecessor.text, c.text)
		for _, id := range relabelling {
			c.edits = append(c.edits, listReferences(c.text, id+".output", id+".rules")...)
		}

		changesExports := slices.ContainsFunc(c.edits, func(e edit) bool { return e.isIn("rule", "targets") })
		if changesExports && c.declared.Traits.Has(component.HasRules) {
			relabelling = append(relabelling, c.ID)
		}
	}
}

// findPredecessor returns the running version of c. For a new ID, that is the most similar component
// of its type that is removed or gives it targets. It returns nil if there is none.
func findPredecessor(c *Component, before, after graph) (best *Component) {
	if old := before[c.ID]; old != nil {
		return old
	}

	countEdits := func(old *Component) int { return len(listEdits("", old.text, c.text)) }
	for _, id := range slices.Sorted(maps.Keys(before)) {
		old := before[id]
		if old.Kind != c.Kind {
			continue
		}

		sharesTargets := len(subtractTargets(c.Targets, old.Targets)) < len(c.Targets)
		isReplaced := after[id] == nil || sharesTargets
		if isReplaced && (best == nil || countEdits(old) < countEdits(best)) {
			best = old
		}
	}
	return best
}

// listEdits compares two versions of a block. prefix begins each path.
func listEdits(prefix string, before, after configdiff.Block) (edits []edit) {
	for _, name := range listKeys(before.Attributes, after.Attributes) {
		if a, b := before.Attributes[name], after.Attributes[name]; a != b {
			edits = append(edits, edit{prefix + name, a, b})
		}
	}

	var inner []edit
	former := pairBlocks(before.Blocks, after.Blocks)
	for i, block := range after.Blocks {
		path := prefix + block.Name
		switch {
		case former[i] >= 0:
			inner = append(inner, listEdits(path+" > ", before.Blocks[former[i]], block)...)
		case isAtomic(block):
			inner = append(inner, edit{path: path, after: block.String()})
		default:
			inner = append(inner, listEdits(path+" > ", configdiff.Block{}, block)...)
		}

		if former[i] >= 0 && former[i] < slices.Max(former[:i+1]) { // the order differs
			inner = append(inner, edit{path, block.Name, block.Name})
		}
	}

	for i, block := range before.Blocks {
		switch path := prefix + block.Name; {
		case slices.Contains(former, i):
		case isAtomic(block):
			inner = append(inner, edit{path: path, before: block.String()})
		default:
			inner = append(inner, listEdits(path+" > ", block, configdiff.Block{})...)
		}
	}
	return append(edits, inner...)
}

// isAtomic reports whether adding or removing a block is one edit.
func isAtomic(b configdiff.Block) bool {
	return b.Name == "endpoint" || len(b.Attributes)+len(b.Blocks) == 0
}

// pairBlocks returns the index in before of the old version of each block of after, or -1.
func pairBlocks(before, after []configdiff.Block) []int {
	former := slices.Repeat([]int{-1}, len(after))
	for _, identify := range []func(configdiff.Block) string{
		configdiff.Block.String,
		func(b configdiff.Block) string { return b.Attributes["name"] },
		func(b configdiff.Block) string { return b.Attributes["url"] },
		func(b configdiff.Block) string { return b.Name },
	} {
		unpaired := map[[2]string][]int{}
		for i, block := range before {
			key := [2]string{block.Name, identify(block)}
			if key[1] != "" && !slices.Contains(former, i) {
				unpaired[key] = append(unpaired[key], i)
			}
		}

		for i, block := range after {
			key := [2]string{block.Name, identify(block)}
			if former[i] < 0 && len(unpaired[key]) > 0 {
				former[i] = unpaired[key][0]
				unpaired[key] = unpaired[key][1:]
			}
		}
	}
	return former
}

// listAttributes returns the attributes of a block and of the blocks in it, as edits that change nothing.
func listAttributes(prefix string, b configdiff.Block) (list []edit) {
	for _, name := range slices.Sorted(maps.Keys(b.Attributes)) {
		list = append(list, edit{prefix + name, b.Attributes[name], b.Attributes[name]})
	}
	for _, inner := range b.Blocks {
		list = append(list, listAttributes(prefix+inner.Name+" > ", inner)...)
	}
	return list
}

// listReferences returns the attributes that use one of the exports.
func listReferences(b configdiff.Block, exports ...string) []edit {
	return slices.DeleteFunc(listAttributes("", b), func(e edit) bool {
		return !slices.ContainsFunc(exports, func(export string) bool { return strings.Contains(e.after, export) })
	})
}

// listKeys returns the keys of both maps, sorted.
func listKeys(a, b map[string]string) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// joinPaths returns the arguments of some edits, each once.
func joinPaths(edits []edit) string {
	var paths []string
	for _, e := range edits {
		if !slices.Contains(paths, e.path) {
			paths = append(paths, e.path)
		}
	}
	return strings.Join(paths, ", ")
}
