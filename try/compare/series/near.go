package series

import (
	"maps"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
)

// maxCandidates keeps the search for series that differ in several labels linear.
const maxCandidates = 50

// pairNearMatches pairs series of the same metric: first those that differ in one label, and then the
// closest ones of the same instance. The result has both directions.
func pairNearMatches(ours, theirs []*summary) map[*summary]*summary {
	pairs := map[*summary]*summary{}

	// The instance and job come last, because another target usually has the same series.
	names := map[string]bool{}
	for _, s := range slices.Concat(ours, theirs) {
		s.labels.Range(func(l labels.Label) { names[l.Name] = true })
	}
	delete(names, nameLabel)
	delete(names, jobLabel)
	delete(names, instanceLabel)

	for _, name := range slices.Sorted(maps.Keys(names)) {
		pairByKey(pairs, ours, theirs, hashWithout(name))
	}
	pairByKey(pairs, ours, theirs, hashWithout(jobLabel))
	pairByKey(pairs, ours, theirs, hashWithout(instanceLabel))
	pairByKey(pairs, ours, theirs, func(set labels.Labels) uint64 {
		return set.MatchLabels(true, instanceLabel, jobLabel).Hash()
	})
	return pairs
}

func hashWithout(name string) func(labels.Labels) uint64 {
	var buffer []byte
	return func(set labels.Labels) (hash uint64) {
		hash, buffer = set.HashWithoutLabels(buffer, name)
		return hash
	}
}

// pairByKey adds pairs of unpaired series with the same metric name and hash.
func pairByKey(pairs map[*summary]*summary, ours, theirs []*summary, hash func(labels.Labels) uint64) {
	if len(pairs) == 2*min(len(ours), len(theirs)) {
		return
	}

	type key struct {
		name string
		hash uint64
	}
	groups := map[key][]*summary{}
	for _, s := range theirs {
		if pairs[s] == nil {
			k := key{s.name(), hash(s.labels)}
			groups[k] = append(groups[k], s)
		}
	}

	for _, s := range ours {
		k := key{s.name(), hash(s.labels)}
		group := groups[k]
		if pairs[s] != nil || len(group) == 0 {
			continue
		}

		distance := func(other *summary) int { return len(listDifferentLabels(s.labels, other.labels)) }
		candidates := group[:min(len(group), maxCandidates)]
		best := slices.MinFunc(candidates, func(a, b *summary) int { return distance(a) - distance(b) })
		pairs[s] = best
		pairs[best] = s

		group[slices.Index(group, best)] = group[0]
		groups[k] = group[1:]
	}
}
