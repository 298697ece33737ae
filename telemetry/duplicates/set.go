package duplicates

import (
	"cmp"
	"math"
	"slices"
)

// A Source is a component that may have unshared targets.
type Source interface {
	// ListUnshared returns the targets that this node scrapes regardless of its peers.
	ListUnshared() []Target
}

// A Target has the fingerprints of one series of a scraped target.
type Target struct {
	Key          uint64
	IsLocal      bool // its address denotes this host or process
	Fingerprints []Fingerprint
}

// A Scope identifies the sets of different nodes that can be compared.
type Scope struct {
	Component string   `json:"component"`
	Receiver  Receiver `json:"receiver"`
	IsLocal   bool     `json:"local,omitempty"` // see Target
}

// A Set has a hash for each target of a Scope on one node.
type Set struct {
	Scope
	Total  int      `json:"total"`
	Hashes []uint64 `json:"hashes"` // the lowest of Total, ascending
}

// Collect returns the sets of a component.
func Collect(component string, targets []Target) (sets []Set) {
	byScope := map[Scope][]uint64{}
	for _, t := range targets {
		for _, f := range t.Fingerprints {
			scope := Scope{Component: component, Receiver: f.Receiver, IsLocal: t.IsLocal}
			switch {
			case f != Fingerprint{}:
				byScope[scope] = append(byScope[scope], f.Series)
			case !t.IsLocal: // without the final labels, only a common target is evidence
				byScope[scope] = append(byScope[scope], t.Key)
			}
		}
	}

	for scope, hashes := range byScope {
		slices.Sort(hashes)
		hashes = slices.Compact(hashes)
		sets = append(sets, Set{Scope: scope, Total: len(hashes), Hashes: hashes})
	}
	return sets
}

// Sample returns s with at most limit hashes. All nodes keep the lowest, so they sample the same series.
func (s Set) Sample(limit int) Set {
	s.Hashes = s.Hashes[:min(len(s.Hashes), max(limit, 1))]
	return s
}

// Compare returns the number of series that are in several sets, and the nodes that have them. The number
// is an estimate if a set is a sample.
func Compare(byNode map[string]Set) (count int, nodes []string) {
	senders := map[uint64]int{}
	for _, s := range byNode {
		for _, hash := range s.Hashes {
			senders[hash]++
		}
	}

	for node, s := range byNode {
		if slices.ContainsFunc(s.Hashes, func(hash uint64) bool { return senders[hash] > 1 }) {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)

	bound, weight := findSampleBound(byNode)
	sampled := 0
	for hash, n := range senders {
		if n < 2 {
			continue
		}

		count++
		if hash <= bound {
			sampled++
		}
	}
	return max(count, int(math.Round(float64(sampled)*weight))), nodes
}

// findSampleBound returns the hash up to which all sets are complete, and the number of targets that each
// hash up to it represents.
func findSampleBound(byNode map[string]Set) (bound uint64, weight float64) {
	bound = math.MaxUint64
	weight = 1
	for _, s := range byNode {
		if len(s.Hashes) == 0 || len(s.Hashes) >= s.Total {
			continue
		}

		last := s.Hashes[len(s.Hashes)-1]
		ratio := float64(s.Total) / float64(len(s.Hashes))
		if cmp.Or(cmp.Compare(last, bound), cmp.Compare(ratio, weight)) < 0 {
			bound = last
			weight = ratio
		}
	}
	return bound, weight
}
