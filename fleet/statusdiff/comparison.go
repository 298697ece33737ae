package statusdiff

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
)

// A comparison has the statuses before and after a change.
type comparison struct {
	before, after *fleet.Status
	removed       []string // see Compare

	names     map[string]string // see findName
	irregular []string          // see isIrregular
	rates     fleet.FlowTable   // by name
}

func newComparison(before, after *fleet.Status) *comparison {
	c := &comparison{before: before, after: after, names: matchRenamed(before, after)}
	c.irregular = c.listIrregular()
	c.rates = c.sumRates()
	return c
}

// findName returns the name under which a component is compared.
func (c *comparison) findName(id string) string { return cmp.Or(c.names[id], id) }

// matchRenamed assumes that the new components of a type replace the removed ones of that type. It maps
// all their IDs to one name, which lists the new IDs.
func matchRenamed(before, after *fleet.Status) map[string]string {
	oldIDs := listComponents(before)
	newIDs := listComponents(after)
	added := groupMissing(newIDs, oldIDs)

	names := map[string]string{}
	for kind, removed := range groupMissing(oldIDs, newIDs) {
		if len(added[kind]) == 0 {
			continue
		}
		for _, id := range slices.Concat(removed, added[kind]) {
			names[id] = humanize.List(added[kind])
		}
	}
	return names
}

// listComponents returns the IDs of the components of all nodes.
func listComponents(f *fleet.Status) map[string]bool {
	ids := map[string]bool{}
	for i := range f.Nodes {
		for id := range f.Nodes[i].Config.Components {
			ids[id] = true
		}
	}
	return ids
}

// groupMissing returns the sorted IDs that others lacks, by component type.
func groupMissing(ids, others map[string]bool) map[string][]string {
	byType := map[string][]string{}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		local := id[strings.LastIndexByte(id, '/')+1:]
		kind := local[:strings.LastIndexByte(local, '.')+1]
		if !others[id] {
			byType[kind] = append(byType[kind], id)
		}
	}
	return byType
}
