package coverage

import (
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

const (
	// driftGracePeriod is how long configurations may differ after the last step of a rollout.
	driftGracePeriod = time.Minute

	// maxRollout is how long they may differ at all. New nodes look like steps of a rollout.
	maxRollout = time.Hour
)

// A driftTracker records since when configurations differ. Only Run uses it.
type driftTracker struct {
	since     time.Time          // zero: they do not differ
	seen      map[[2]string]bool // the pairs of node and configuration hash since then
	steppedAt time.Time          // when the last pair was added to seen
}

// checkConfigs compares the configuration hashes. It returns the differences that no rollout
// explains, with Files and Components left empty.
func (d *driftTracker) checkConfigs(now time.Time, polled []poll.Response[brief]) []fleet.Drift {
	hashes := map[string]string{}
	for _, s := range polled {
		hashes[s.Node] = s.Value.Config
	}

	list := groupDrift(hashes, d.since)
	if len(list) == 0 {
		*d = driftTracker{}
		return list
	}
	if d.since.IsZero() {
		*d = driftTracker{since: now, seen: map[[2]string]bool{}}
	}

	if now.Sub(d.since) < maxRollout {
		d.recordSteps(hashes, now)
	}
	if now.Sub(d.steppedAt) <= driftGracePeriod {
		return nil
	}
	return list
}

// recordSteps notes the nodes that are new, or have a new configuration.
func (d *driftTracker) recordSteps(hashes map[string]string, now time.Time) {
	for node, hash := range hashes {
		if pair := [2]string{node, hash}; !d.seen[pair] {
			d.seen[pair] = true
			d.steppedAt = now
		}
	}
}

// updateDrift returns the current differences between the configurations of nodes, if the last check
// has found any that no rollout explains.
func updateDrift(checked []fleet.Drift, nodes []fleet.Node) []fleet.Drift {
	if len(checked) == 0 {
		return nil
	}
	return groupDrift(collectHashes(nodes), checked[0].Since)
}

// collectHashes returns the configuration hash of each node.
func collectHashes(nodes []fleet.Node) map[string]string {
	hashes := map[string]string{}
	for i := range nodes {
		hashes[nodes[i].Name] = nodes[i].Config.Hash
	}
	return hashes
}

// groupDrift returns a Drift for each configuration except the most common one. hashes has the
// configuration of each node.
func groupDrift(hashes map[string]string, since time.Time) (list []fleet.Drift) {
	nodes := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(hashes)) {
		if hash := hashes[node]; hash != "" {
			nodes[hash] = append(nodes[hash], node)
		}
	}

	delete(nodes, findMostCommonConfig(nodes))
	for _, hash := range slices.Sorted(maps.Keys(nodes)) {
		list = append(list, fleet.Drift{Since: since, Nodes: nodes[hash], Files: []string{}, Components: []string{}})
	}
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
func describeDrift(list []fleet.Drift, nodes []fleet.Node) []fleet.Drift {
	byName := map[string]*fleet.Configuration{}
	for i := range nodes {
		byName[nodes[i].Name] = &nodes[i].Config
	}

	drifts := map[string]bool{}
	for _, d := range list {
		for _, n := range d.Nodes {
			drifts[n] = true
		}
	}

	var usual *fleet.Node
	for i := range nodes {
		isFirst := usual == nil || nodes[i].Name < usual.Name
		if isFirst && !drifts[nodes[i].Name] {
			usual = &nodes[i]
		}
	}

	out := make([]fleet.Drift, len(list))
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
