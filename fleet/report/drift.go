package report

import (
	"maps"
	"slices"
	"time"
)

// driftGracePeriod is how long configurations may differ, because nodes do not all reload at the
// same moment.
const driftGracePeriod = time.Minute

// A driftTracker records when configurations started to differ. Only Run uses it.
type driftTracker struct {
	since map[string]time.Time // by configuration hash, except the most common one
}

// checkConfigs compares the configuration hashes. It returns the differences that have outlasted
// the grace period, with Files and Components left empty.
func (d *driftTracker) checkConfigs(now time.Time, polled []nodeResponse[brief]) []Drift {
	nodes := map[string][]string{}
	for _, s := range polled {
		if s.value.Config != "" {
			nodes[s.value.Config] = append(nodes[s.value.Config], s.node)
		}
	}
	usual := findMostCommonConfig(nodes)

	since := map[string]time.Time{}
	list := []Drift{}
	for _, config := range slices.Sorted(maps.Keys(nodes)) {
		if config == usual {
			continue
		}

		start, known := d.since[config]
		if !known {
			start = now
		}
		since[config] = start

		if now.Sub(start) > driftGracePeriod {
			slices.Sort(nodes[config])
			list = append(list, Drift{Since: start, Nodes: nodes[config], Files: []string{}, Components: []string{}})
		}
	}

	d.since = since
	return list
}

// findMostCommonConfig returns the configuration hash that most nodes have. The lowest node name
// breaks a tie.
func findMostCommonConfig(nodes map[string][]string) (usual string) {
	for config, list := range nodes {
		if usual == "" {
			usual = config
			continue
		}

		others := nodes[usual]
		winsTie := len(list) == len(others) && slices.Min(list) < slices.Min(others)
		if len(list) > len(others) || winsTie {
			usual = config
		}
	}
	return usual
}

// describeDrift adds the files and components in which drifting nodes differ from a node with the
// most common configuration.
func describeDrift(list []Drift, nodes []Node) []Drift {
	byName := map[string]*Configuration{}
	for i := range nodes {
		byName[nodes[i].Name] = &nodes[i].Config
	}

	drifts := map[string]bool{}
	for _, d := range list {
		for _, n := range d.Nodes {
			drifts[n] = true
		}
	}

	var usual *Node
	for i := range nodes {
		isFirst := usual == nil || nodes[i].Name < usual.Name
		if isFirst && !drifts[nodes[i].Name] {
			usual = &nodes[i]
		}
	}

	out := make([]Drift, len(list))
	for i, d := range list {
		if other := byName[d.Nodes[0]]; other != nil && usual != nil {
			d.ComparedWith = usual.Name
			d.Files = listDifferingNames(usual.Config.Files, other.Files)
			d.Components = listDifferingNames(usual.Config.Components, other.Components)
		}
		out[i] = d
	}
	return out
}

// listDifferingNames returns the sorted names whose hashes differ or that are in only one map.
func listDifferingNames(a, b map[string]string) []string {
	names := []string{}
	for name := range a {
		if a[name] != b[name] {
			names = append(names, name)
		}
	}
	for name := range b {
		if _, known := a[name]; !known {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	return names
}
