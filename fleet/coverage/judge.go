package coverage

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A keyState records the owner tables that have a key and the nodes that serve it.
type keyState struct {
	ownerTables uint64   // bit n: table n has the key
	servers     []string // node names, without duplicates
}

// maxOwnerTables limits the number of owner tables in a comparison. More would add little information.
const maxOwnerTables = 32

// oddKeys is the set of keys that some nodes lack, or that are not served by exactly one node.
type oddKeys map[owner.Key]*keyState

// findOddKeys compares at most maxOwnerTables tables. It returns the odd keys and the number of other keys.
func findOddKeys(ownerTables []ownerTable) (odd oddKeys, consistent int) {
	responded := map[string]bool{}
	for _, b := range ownerTables {
		for _, n := range b.Nodes {
			responded[n] = true
		}
	}

	all := oddKeys{}
	for n := range ownerTables {
		b := &ownerTables[n]
		for i, key := range b.keys {
			s := all[key]
			if s == nil {
				s = &keyState{}
				all[key] = s
			}
			s.ownerTables |= 1 << n
			s.addServers(b, i, responded)
		}
	}

	allOwnerTables := uint64(1)<<len(ownerTables) - 1
	for key, s := range all {
		if s.ownerTables == allOwnerTables && len(s.servers) == 1 {
			delete(all, key)
			consistent++
		}
	}
	return all, consistent
}

// addServers records the nodes that serve the i-th key of b. A node that did not respond, or runs
// other software, is assumed to serve the keys that it owns.
func (s *keyState) addServers(b *ownerTable, i int, responded map[string]bool) {
	add := func(name string) {
		if !slices.Contains(s.servers, name) {
			s.servers = append(s.servers, name)
		}
	}

	if !b.clustered {
		for _, n := range b.Nodes {
			add(n)
		}
		return
	}

	name := b.ownerAt(i)
	if name == "" {
		return
	}
	if slices.Contains(b.Nodes, name) || !responded[name] {
		add(name)
	}
}

// A judgement is the coverage of a component's targets.
type judgement struct {
	Targets  int // total number
	Unowned  int // targets that no node scrapes
	Multiple int // targets that are scraped more than once
	Places   []place
}

// A place describes the odd targets at one URL, ignoring its query parameters.
type place struct {
	URL           string
	Job           string // of the first target
	Unowned       int
	Multiple      int
	Servers       []string            // nodes that scrape a target at the URL
	Labels        []string            // labels that differ between nodes
	Values        map[string][]string // values of Labels[0], by node
	ByURL         bool                // the cluster places targets by their URLs; set by the caller of judgeOddKeys
	missingOn     []string            // see findNodesMissingTargets
	unclusteredOn []string            // nodes that do not share the component's targets
}

// judgeOddKeys computes the coverage from the results of findOddKeys. marks has the marks of the odd keys of
// each table.
func judgeOddKeys(ownerTables []ownerTable, odd oddKeys, consistent int, marks [][]mark) judgement {
	j := judgement{Targets: consistent}

	byURL := map[string][]oddTarget{}
	seen := map[owner.Key]bool{}
	for _, list := range marks {
		for _, m := range list {
			if s := odd[m.Key]; s != nil && !seen[m.Key] {
				seen[m.Key] = true
				url, _, _ := strings.Cut(m.URL, "?")
				byURL[url] = append(byURL[url], oddTarget{m, s})
			}
		}
	}

	for url, list := range byURL {
		slices.SortFunc(list, func(a, b oddTarget) int { return cmp.Compare(a.Key, b.Key) })
		p, targets := checkPlace(ownerTables, list)
		p.URL = url
		p.Job = list[0].Job
		j.Targets += targets
		j.Unowned += p.Unowned
		j.Multiple += p.Multiple
		j.Places = append(j.Places, p)
	}
	slices.SortFunc(j.Places, func(a, b place) int { return cmp.Compare(a.URL, b.URL) })

	// A key without a mark has no known URL, so it is only counted.
	for key, s := range odd {
		if seen[key] {
			continue
		}
		j.Targets++
		switch {
		case len(s.servers) == 0:
			j.Unowned++
		case len(s.servers) > 1:
			j.Multiple++
		}
	}
	return j
}

// An oddTarget is an odd key with its mark.
type oddTarget struct {
	mark
	*keyState
}

// isPartial reports whether some tables lack the key.
func (o *oddTarget) isPartial(ownerTables []ownerTable) bool {
	return o.ownerTables != uint64(1)<<len(ownerTables)-1
}

// checkPlace computes the coverage of the odd targets at one URL. It groups targets that are equal
// apart from the labels that differ between nodes. The expected number of scrapes for a group is
// the largest number of its targets on any one node.
func checkPlace(ownerTables []ownerTable, list []oddTarget) (p place, targets int) {
	p.Labels, p.Values = findDifferingLabels(ownerTables, list)

	type count struct {
		servings     int
		byOwnerTable [maxOwnerTables]int
	}
	counts := map[string]*count{}
	for i := range list {
		o := &list[i]
		id := o.groupingKey(p.Labels, o.isPartial(ownerTables))
		c := counts[id]
		if c == nil {
			c = &count{}
			counts[id] = c
		}

		c.servings += len(o.servers)
		for n := range ownerTables {
			if o.ownerTables&(1<<n) != 0 {
				c.byOwnerTable[n]++
			}
		}
		p.Servers = append(p.Servers, o.servers...)
	}

	for _, c := range counts {
		want := slices.Max(c.byOwnerTable[:])
		targets += want
		p.Unowned += max(want-c.servings, 0)
		p.Multiple += min(max(c.servings-want, 0), want)
	}

	slices.Sort(p.Servers)
	p.Servers = slices.Compact(p.Servers)
	p.missingOn = findNodesMissingTargets(ownerTables, list)
	p.unclusteredOn = findUnclusteredNodes(ownerTables)
	return p, targets
}

// groupingKey returns a string that is equal for the variants of one target: its key, or its labels
// without the ones that differ between nodes.
func (o *oddTarget) groupingKey(without []string, partial bool) string {
	if !partial || len(without) == 0 {
		return string(appendKeys(nil, []owner.Key{o.Key}))
	}

	b := labels.NewBuilder(o.Labels)
	b.Del(without...)
	return b.Labels().String()
}

// findDifferingLabels returns the labels in which the nodes' targets at one URL differ, and the
// values of the first such label by node. It returns none if only one table has extra targets, which
// are then simply missing from the others.
func findDifferingLabels(ownerTables []ownerTable, list []oddTarget) (names []string, values map[string][]string) {
	own := map[int][]labels.Labels{} // labels of the partial targets, by table
	for i := range list {
		for n := range ownerTables {
			if o := &list[i]; o.isPartial(ownerTables) && o.ownerTables&(1<<n) != 0 {
				own[n] = append(own[n], o.Labels)
			}
		}
	}
	if len(own) < 2 {
		return nil, nil
	}

	for _, name := range listLabelNames(own) {
		byOwnerTable := map[int][]string{}
		for n, sets := range own {
			byOwnerTable[n] = listLabelValues(name, sets)
		}
		if !hasDifferentLists(byOwnerTable) {
			continue
		}

		names = append(names, name)
		if values == nil {
			values = map[string][]string{}
			for n, v := range byOwnerTable {
				for _, node := range ownerTables[n].Nodes {
					values[node] = slices.Compact(slices.Clone(v))
				}
			}
		}
	}
	return names, values
}

// listLabelNames returns the names of all labels, sorted.
func listLabelNames(sets map[int][]labels.Labels) []string {
	seen := map[string]bool{}
	for _, list := range sets {
		for _, l := range list {
			l.Range(func(l labels.Label) { seen[l.Name] = true })
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

// listLabelValues returns the values of a label, sorted.
func listLabelValues(name string, list []labels.Labels) []string {
	values := make([]string, len(list))
	for i, l := range list {
		values[i] = l.Get(name)
	}
	slices.Sort(values)
	return values
}

// hasDifferentLists reports whether any two lists differ.
func hasDifferentLists(lists map[int][]string) bool {
	var first []string
	for _, l := range lists {
		if first == nil {
			first = l
		} else if !slices.Equal(first, l) {
			return true
		}
	}
	return false
}

// findNodesMissingTargets returns the nodes that lack a target in list, and have only the targets
// that are common to all nodes.
func findNodesMissingTargets(ownerTables []ownerTable, list []oddTarget) (nodes []string) {
	for n := range ownerTables {
		var misses, hasExtra bool
		for i := range list {
			o := &list[i]
			hasKey := o.ownerTables&(1<<n) != 0
			isExtra := hasKey && o.isPartial(ownerTables)
			misses = misses || !hasKey
			hasExtra = hasExtra || isExtra
		}
		if misses && !hasExtra {
			nodes = append(nodes, ownerTables[n].Nodes...)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// findUnclusteredNodes returns the nodes that scrape all targets of a component that is clustered
// on other nodes.
func findUnclusteredNodes(ownerTables []ownerTable) (nodes []string) {
	shared := slices.ContainsFunc(ownerTables, func(b ownerTable) bool { return b.clustered })
	for _, b := range ownerTables {
		if shared && !b.clustered && len(b.keys) > 0 {
			nodes = append(nodes, b.Nodes...)
		}
	}
	slices.Sort(nodes)
	return nodes
}
