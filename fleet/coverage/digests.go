package coverage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// componentDigests holds the digests that the serving nodes report for one component.
type componentDigests struct {
	component string
	view      owner.View
	clustered bool
	interval  time.Duration // the shortest of any node
	nodes     []nodeDigest  // by name
	peak      int           // see peakCount; 0: not known
	listed    int           // the most targets that any node has, also one that does not serve

	isPartial bool   // discovery is shared, so only pairs of nodes can be compared
	partner   string // the digests cover only this node's pair with this partner; "": all targets
}

// A nodeDigest is one node's digest of a component. The Digest is zero if the node has no targets.
type nodeDigest struct {
	node, view string
	fleet.Digest
}

// groupDigests groups the digests in the briefs by component. It omits nodes that do not serve,
// because they own no targets.
func groupDigests(polled []poll.Response[brief], view owner.View, now time.Time) map[string]*componentDigests {
	serving := map[string]bool{}
	for _, m := range view.Members() {
		if !now.Before(m.From) && (m.Until.IsZero() || now.Before(m.Until)) {
			serving[m.Name] = true
		}
	}

	all := map[string]*componentDigests{}
	for _, s := range polled {
		for _, d := range s.Value.Digests {
			c := all[d.Component]
			if c == nil {
				c = &componentDigests{component: d.Component, view: view}
				all[d.Component] = c
			}

			c.clustered = c.clustered || d.Clustered
			c.isPartial = c.isPartial || d.IsPartial
			c.listed = max(c.listed, d.Count)

			isShorter := d.Interval > 0 && d.Interval < c.interval
			if c.interval == 0 || isShorter {
				c.interval = d.Interval
			}
		}
	}

	compareNames := func(a, b poll.Response[brief]) int { return cmp.Compare(a.Node, b.Node) }
	for _, s := range slices.SortedFunc(slices.Values(polled), compareNames) {
		if !serving[s.Node] {
			continue
		}

		own := make(map[string]fleet.Digest, len(s.Value.Digests))
		for _, d := range s.Value.Digests {
			own[d.Component] = d
		}
		for id, c := range all {
			c.nodes = append(c.nodes, nodeDigest{node: s.Node, view: s.Value.View, Digest: own[id]})
		}
	}
	return all
}

// signature returns a string that changes whenever the inputs of a comparison change.
func (c *componentDigests) signature(now time.Time) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d", c.view.Size(now))
	for _, n := range c.nodes {
		fmt.Fprintf(&b, " %s=%s/%t/%s", n.node, n.Hash, n.Clustered, n.view)
	}
	return b.String()
}

// isConsistent reports whether all nodes have the same targets and the same View.
func (c *componentDigests) isConsistent() bool {
	for _, n := range c.nodes {
		first := &c.nodes[0]
		targetsDiffer := !c.isPartial && (n.Hash != first.Hash || n.Clustered != first.Clustered)
		if targetsDiffer || n.view != first.view {
			return false
		}
	}
	return true
}

// countTargets returns the largest number of targets that a node has. With shared discovery, it
// returns the sum of the nodes' owned targets.
func (c *componentDigests) countTargets() int {
	most := c.peak
	owned := 0
	for _, n := range c.nodes {
		most = max(most, n.Count)
		owned += n.Owned
	}

	if c.isPartial && owned > 0 {
		return owned
	}
	return most
}

// disagreementStart estimates when the nodes started to disagree: at the latest change of targets,
// but not before the last check, at which they agreed.
func (c *componentDigests) disagreementStart(last, now time.Time) time.Time {
	start := last
	for _, n := range c.nodes {
		if n.Changed.After(start) {
			start = n.Changed
		}
	}

	if start.IsZero() || start.After(now) {
		return now
	}
	return start
}

// listMinorityNodes returns the nodes whose targets differ from the majority's, or all nodes if
// there is no majority.
func (c *componentDigests) listMinorityNodes() (nodes []string) {
	count := map[string]int{}
	for _, n := range c.nodes {
		count[n.Hash]++
	}
	if len(count) < 2 {
		return nil
	}

	for _, n := range c.nodes {
		if 2*count[n.Hash] <= len(c.nodes) {
			nodes = append(nodes, n.node)
		}
	}
	return nodes
}
