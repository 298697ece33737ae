package coverage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/fleet/targets"
)

// With shared discovery, only the owner of a target and its successor list it. These two are its
// pair. Each node compares the targets of its pairs with its partners, as it would otherwise
// compare all targets with all nodes. The node that reports on the fleet adds the results up.

const (
	// maxPartners is the number of partners that a node polls at a time.
	maxPartners = 12

	// A pair that has agreed is compared again by the node whose targets change. In case that
	// fails, each node also polls one such partner in each recheckInterval.
	recheckInterval = 15 * time.Second
)

// describePair returns the brief of the targets of this node's pair with a partner.
func (t *targetComparer) describePair(partner string) brief {
	return brief{View: targets.HashView(t.cfg.View.Load(), t.cfg.Now()), Digests: t.local.ListPairDigests(partner)}
}

// A pairChecker compares this node's shared targets with those of its partners. It belongs to Run.
type pairChecker struct {
	cfg      *Config
	poller   *poll.Poller
	local    *targets.Local
	comparer *targetComparer

	byPartner   map[string]*pairCheck
	view        uint64 // the digest of the View at the last comparison
	recheckedAt time.Time
}

// A pairCheck is the state of the comparisons with one partner.
type pairCheck struct {
	coverageTracker
	faults   []fleet.PairCoverage // of the last comparison
	agreed   uint64               // the checksum of this node's brief when both agreed; 0: they did not
	polledAt time.Time
}

// updatePartners adds the current partners, and forgets the others after a change of the View. Until
// then, a pair without targets on this node may be a fault.
func (c *pairChecker) updatePartners(partners []string, view uint64) {
	if c.byPartner == nil {
		c.byPartner = map[string]*pairCheck{}
	}

	if view != c.view {
		maps.DeleteFunc(c.byPartner, func(partner string, _ *pairCheck) bool { return !slices.Contains(partners, partner) })
	}
	c.view = view

	for _, partner := range partners {
		if c.byPartner[partner] == nil {
			c.byPartner[partner] = &pairCheck{coverageTracker: newCoverageTracker(c.comparer)}
		}
	}
}

// choosePartners returns the partners to poll: first the ones with a disagreement, then the ones
// that were polled longest ago.
func (c *pairChecker) choosePartners(now time.Time) (chosen []string) {
	partners := slices.SortedFunc(maps.Keys(c.byPartner), func(a, b string) int {
		x, y := c.byPartner[a], c.byPartner[b]
		return cmp.Or(
			fleet.CompareBool(len(x.components) == 0, len(y.components) == 0),
			x.polledAt.Compare(y.polledAt),
			cmp.Compare(a, b),
		)
	})

	for _, partner := range partners {
		switch {
		case len(chosen) == maxPartners:
			return chosen
		case c.byPartner[partner].agreed != c.comparer.describePair(partner).computeChecksum():
			chosen = append(chosen, partner)
		case now.Sub(c.recheckedAt) >= recheckInterval:
			chosen = append(chosen, partner)
			c.recheckedAt = now
		default:
			c.byPartner[partner].last = now // a later disagreement cannot have started earlier
		}
	}
	return chosen
}

// checkPairs compares the partial components among all with some partners. It returns the
// disagreements with any partner.
func (c *pairChecker) checkPairs(ctx context.Context, all map[string]*componentDigests) (faults []fleet.PairCoverage) {
	isPartial := func(d *componentDigests) bool { return d.isPartial }
	if !slices.ContainsFunc(slices.Collect(maps.Values(all)), isPartial) {
		c.reset()
		return nil
	}

	now := c.cfg.Now()
	c.updatePartners(c.local.ListPartners(), c.cfg.View.Load().Digest(now))

	var peers []fleet.Peer
	for _, partner := range c.choosePartners(now) {
		peers = append(peers, fleet.Peer{Name: partner})
		check := c.byPartner[partner]
		check.faults = nil
		check.agreed = 0
		check.polledAt = now
	}

	req := poll.Request{Want: poll.WantPair, Partner: c.cfg.Self}
	polled := poll.Peers(ctx, c.poller, peers, req, func() brief { return brief{} })
	for _, theirs := range polled.Responses[1:] {
		c.checkPair(ctx, theirs, all)
	}

	for _, partner := range slices.Sorted(maps.Keys(c.byPartner)) {
		faults = append(faults, c.byPartner[partner].faults...)
	}
	return faults
}

// reset discards the state of all comparisons.
func (c *pairChecker) reset() {
	c.byPartner = nil
	c.view = 0
	c.recheckedAt = time.Time{}
}

// checkPair compares the brief of a partner with this node's, and updates the partner's pairCheck.
func (c *pairChecker) checkPair(ctx context.Context, theirs poll.Response[brief], all map[string]*componentDigests) {
	now := c.cfg.Now()
	ours := poll.Response[brief]{Node: c.cfg.Self, Value: c.comparer.describePair(theirs.Node)}
	pair := groupDigests([]poll.Response[brief]{ours, theirs}, c.cfg.View.Load(), now)
	maps.DeleteFunc(pair, func(id string, _ *componentDigests) bool { return all[id] == nil || !all[id].isPartial })

	check := c.byPartner[theirs.Node]
	check.dropVanished(pair)
	for _, id := range slices.Sorted(maps.Keys(pair)) {
		pair[id].partner = theirs.Node
		covered, _ := check.checkCoverage(ctx, pair[id], now)
		if covered.HasProblem() {
			check.faults = append(check.faults, fleet.PairCoverage{Partner: theirs.Node, Coverage: covered})
		}
	}

	check.last = now
	if len(check.components)+len(check.faults) == 0 {
		check.agreed = ours.Value.computeChecksum()
	}
}

// addPairs adds the faults of the pairs that belong to the component of c.
func addPairs(c *fleet.Coverage, pairs []fleet.PairCoverage) {
	for _, p := range pairs {
		if p.Component != c.Component {
			continue
		}

		// The sum of the owned targets omits the unowned ones, and has the multiple ones twice.
		c.Targets += p.Unowned - p.Multiple
		c.Unowned += p.Unowned
		c.Multiple += p.Multiple

		disagree := slices.Concat(c.Disagree, p.Disagree)
		slices.Sort(disagree)
		c.Disagree = fleet.NonNil(slices.Compact(disagree))

		c.Faults = append(c.Faults, p.Faults[:min(len(p.Faults), maxFaults-len(c.Faults))]...)
		if c.Since.IsZero() || p.Since.Before(c.Since) {
			c.Since = p.Since
		}
	}
}

// addUnlisted adds a fault for each host that its owner has not listed. Its pods may be known to no node.
func addUnlisted(c *fleet.Coverage, nodes []fleet.Node) {
	for i := range nodes {
		n := &nodes[i]
		if len(n.UnlistedHosts) > 0 {
			c.Disagree = append(c.Disagree, n.Name)
		}

		for _, host := range n.UnlistedHosts {
			c.UnlistedHosts++
			if len(c.Faults) < maxFaults {
				text := n.Name + " has not listed the pods of this host, so nobody scrapes them; see the health of its discovery"
				c.Faults = append(c.Faults, fleet.Fault{URL: "host " + host, Owners: []string{}, Text: text})
			}
		}
	}
}

// mergePartial returns the coverage that this node has found, in which that of partial components
// is replaced by the sum over all nodes.
func mergePartial(found []fleet.Coverage, nodes []fleet.Node) []fleet.Coverage {
	owned := map[string]int{}
	var pairs []fleet.PairCoverage
	isCounted := map[[3]string]bool{} // both nodes of a pair report its faults

	for i := range nodes {
		for _, d := range nodes[i].Targets {
			if d.IsPartial {
				owned[d.Component] += d.Owned
			}
		}

		for _, p := range nodes[i].Pairs {
			key := [3]string{p.Component, min(nodes[i].Name, p.Partner), max(nodes[i].Name, p.Partner)}
			if !isCounted[key] {
				isCounted[key] = true
				pairs = append(pairs, p)
			}
		}
	}

	merged := slices.DeleteFunc(slices.Clone(found), func(c fleet.Coverage) bool { return owned[c.Component] > 0 })
	for id, n := range owned {
		if n > 0 { // otherwise no node serves, which this node has found by itself
			c := fleet.Coverage{Component: id, Clustered: true, Targets: n, Disagree: []string{}, Faults: []fleet.Fault{}}
			addUnlisted(&c, nodes)
			addPairs(&c, pairs)
			merged = append(merged, c)
		}
	}

	slices.SortFunc(merged, func(a, b fleet.Coverage) int { return cmp.Compare(a.Component, b.Component) })
	return merged
}
