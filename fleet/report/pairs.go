package report

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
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

// A PairCoverage is the coverage of the targets that a node and a partner must both list.
type PairCoverage struct {
	Partner string `json:"partner"`
	Coverage
}

// A pairIndex has this node's shared targets by partner.
type pairIndex struct {
	owned map[string]int                   // by component
	sets  map[string]map[string]*targetSet // by partner and component, without the targets
}

// findPartner returns the other node in the pair of t, or "" if this node is not in it.
func findPartner(t *status.Target, view owner.View, self string, now time.Time) (partner string, isOwner bool) {
	first, _ := view.OwnerOf(t.Spot(), now)
	second, _ := view.HeirOf(t.Spot(), now)
	switch self {
	case first.Name:
		return second.Name, true
	case second.Name:
		return first.Name, false
	}
	return "", false
}

// pairTargets returns the pairIndex, at most a second old unless there are very many targets.
func (r *Reporter) pairTargets() pairIndex {
	return r.paired.getThrottled(r.cfg.Now(), cacheTTL, func() pairIndex {
		p := pairIndex{owned: map[string]int{}, sets: map[string]map[string]*targetSet{}}
		view, now := r.cfg.View.Load(), r.cfg.Now()
		for t := range r.SharedTargets() {
			partner, isOwner := findPartner(t, view, r.cfg.Self, now)
			if isOwner {
				p.owned[t.Component]++
			}
			if partner == "" {
				continue
			}
			if p.sets[partner] == nil {
				p.sets[partner] = map[string]*targetSet{}
			}
			if p.sets[partner][t.Component] == nil {
				p.sets[partner][t.Component] = &targetSet{component: t.Component, clustered: true}
			}
			p.sets[partner][t.Component].add(t)
		}
		return p
	})
}

// isPartial reports whether a component may list only a part of the targets now.
func (r *Reporter) isPartial(component string) bool {
	return r.cfg.HasPartialTargets != nil && r.cfg.View.Load().SharesDiscovery(r.cfg.Now()) && r.cfg.HasPartialTargets(component)
}

// markPartial completes the digests of partial lists in place, and returns its argument.
func (r *Reporter) markPartial(digests []Digest) []Digest {
	for i := range digests {
		if d := &digests[i]; d.Clustered && r.isPartial(d.Component) {
			d.IsPartial, d.Owned = true, r.pairTargets().owned[d.Component]
		}
	}
	return digests
}

// describePair returns the brief of the targets of this node's pair with a partner.
func (r *Reporter) describePair(partner string) brief {
	b := brief{View: formatHash(r.cfg.View.Load().Digest(r.cfg.Now()))}
	for _, s := range r.pairTargets().sets[partner] {
		b.Digests = append(b.Digests, s.digest())
	}
	slices.SortFunc(b.Digests, func(x, y Digest) int { return cmp.Compare(x.Component, y.Component) })
	return b
}

// restrictToPair returns the targets of s in this node's pair with a partner, or s if that is "".
func (r *Reporter) restrictToPair(s *targetSet, partner string) *targetSet {
	if s == nil || partner == "" {
		return s
	}
	view, now := r.cfg.View.Load(), r.cfg.Now()
	return &targetSet{component: s.component, clustered: s.clustered, targets: slices.DeleteFunc(slices.Clone(s.targets), func(t status.Target) bool {
		found, _ := findPartner(&t, view, r.cfg.Self, now)
		return found != partner
	})}
}

// pairChecks is the state of the comparisons with partners. It belongs to Run.
type pairChecks struct {
	byPartner   map[string]*pairCheck
	view        uint64 // the digest of the View at the last comparison
	recheckedAt time.Time
}

type pairCheck struct {
	checkState
	faults   []PairCoverage // of the last comparison
	agreed   uint64         // the checksum of this node's brief when both agreed; 0: they did not
	polledAt time.Time
}

// updatePartners adds the current partners, and forgets the others after a change of the View. Until
// then, a pair without targets on this node may be a fault.
func (checks *pairChecks) updatePartners(sets map[string]map[string]*targetSet, view uint64) {
	if checks.byPartner == nil {
		checks.byPartner = map[string]*pairCheck{}
	}
	if view != checks.view {
		maps.DeleteFunc(checks.byPartner, func(partner string, _ *pairCheck) bool { return sets[partner] == nil })
	}
	for partner := range sets {
		if checks.byPartner[partner] == nil {
			checks.byPartner[partner] = &pairCheck{checkState: checkState{components: map[string]*disagreement{}}}
		}
	}
	checks.view = view
}

// choosePartners returns the partners to poll: first the ones with a disagreement, then the ones
// that were polled longest ago.
func (checks *pairChecks) choosePartners(now time.Time, describe func(partner string) brief) (chosen []string) {
	for _, partner := range slices.SortedFunc(maps.Keys(checks.byPartner), func(a, b string) int {
		x, y := checks.byPartner[a], checks.byPartner[b]
		return cmp.Or(compareBool(len(x.components) == 0, len(y.components) == 0), x.polledAt.Compare(y.polledAt), cmp.Compare(a, b))
	}) {
		switch {
		case len(chosen) == maxPartners:
			return chosen
		case checks.byPartner[partner].agreed != describe(partner).computeChecksum():
			chosen = append(chosen, partner)
		case now.Sub(checks.recheckedAt) >= recheckInterval:
			chosen, checks.recheckedAt = append(chosen, partner), now
		default:
			checks.byPartner[partner].last = now // a later disagreement cannot have started earlier
		}
	}
	return chosen
}

// checkPairs compares the partial components among all with some partners. It returns the
// disagreements with any partner.
func (r *Reporter) checkPairs(ctx context.Context, checks *pairChecks, all map[string]*componentDigests) (faults []PairCoverage) {
	if !slices.ContainsFunc(slices.Collect(maps.Values(all)), func(c *componentDigests) bool { return c.isPartial }) {
		*checks = pairChecks{}
		return nil
	}
	var peers []Peer
	now := r.cfg.Now()
	checks.updatePartners(r.pairTargets().sets, r.cfg.View.Load().Digest(now))
	for _, partner := range checks.choosePartners(now, r.describePair) {
		peers = append(peers, Peer{Name: partner})
		check := checks.byPartner[partner]
		check.faults, check.agreed, check.polledAt = nil, 0, now
	}
	polled := pollPeers(ctx, r, peers, request{Want: wantPair, Partner: r.cfg.Self}, func() brief { return brief{} })
	for _, theirs := range polled.responses[1:] {
		r.checkPair(ctx, checks.byPartner[theirs.node], theirs, all)
	}
	for _, partner := range slices.Sorted(maps.Keys(checks.byPartner)) {
		faults = append(faults, checks.byPartner[partner].faults...)
	}
	return faults
}

func (r *Reporter) checkPair(ctx context.Context, check *pairCheck, theirs nodeResponse[brief], all map[string]*componentDigests) {
	now, ours := r.cfg.Now(), nodeResponse[brief]{node: r.cfg.Self, value: r.describePair(theirs.node)}
	pair := groupDigests([]nodeResponse[brief]{ours, theirs}, r.cfg.View.Load(), now)
	maps.DeleteFunc(pair, func(id string, _ *componentDigests) bool { return all[id] == nil || !all[id].isPartial })
	maps.DeleteFunc(check.components, func(id string, _ *disagreement) bool { return pair[id] == nil })
	for _, id := range slices.Sorted(maps.Keys(pair)) {
		pair[id].partner = theirs.node
		if c, _ := r.checkCoverage(ctx, &check.checkState, pair[id], now); c.Unowned+c.Multiple+len(c.Disagree) > 0 {
			check.faults = append(check.faults, PairCoverage{theirs.node, c})
		}
	}
	if check.last = now; len(check.components)+len(check.faults) == 0 {
		check.agreed = ours.value.computeChecksum()
	}
}

// addPairs adds the faults of the pairs that belong to the component of c.
func (c *Coverage) addPairs(pairs []PairCoverage) {
	for _, p := range pairs {
		if p.Component != c.Component {
			continue
		}
		c.Targets, c.Unowned, c.Multiple = c.Targets+p.Unowned-p.Multiple, c.Unowned+p.Unowned, c.Multiple+p.Multiple
		c.Disagree = nonNil(slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.Disagree, p.Disagree)))))
		c.Faults = append(c.Faults, p.Faults[:min(len(p.Faults), maxFaults-len(c.Faults))]...)
		if c.Since.IsZero() || p.Since.Before(c.Since) {
			c.Since = p.Since
		}
	}
}

// addUnlisted adds a fault for each host that its owner has not listed. Its pods may be known to no node.
func (c *Coverage) addUnlisted(nodes []Node) {
	for i := range nodes {
		n := &nodes[i]
		if len(n.UnlistedHosts) > 0 {
			c.Disagree = append(c.Disagree, n.Name)
		}
		for _, host := range n.UnlistedHosts {
			if c.UnlistedHosts++; len(c.Faults) < maxFaults {
				text := fmt.Sprintf("%s has not listed the pods of this host, so nobody scrapes them; see the health of its discovery", n.Name)
				c.Faults = append(c.Faults, Fault{URL: "host " + host, Owners: []string{}, Text: text})
			}
		}
	}
}

// mergePartial returns the coverage that this node has found, in which that of partial components
// is replaced by the sum over all nodes.
func mergePartial(found []Coverage, nodes []Node) []Coverage {
	owned := map[string]int{}
	var pairs []PairCoverage
	isCounted := map[[3]string]bool{} // both nodes of a pair report its faults
	for i := range nodes {
		for _, d := range nodes[i].Targets {
			if d.IsPartial {
				owned[d.Component] += d.Owned
			}
		}
		for _, p := range nodes[i].Pairs {
			if key := [3]string{p.Component, min(nodes[i].Name, p.Partner), max(nodes[i].Name, p.Partner)}; !isCounted[key] {
				isCounted[key], pairs = true, append(pairs, p)
			}
		}
	}
	merged := slices.DeleteFunc(slices.Clone(found), func(c Coverage) bool { return owned[c.Component] > 0 })
	for id, n := range owned {
		if n > 0 { // otherwise no node serves, which this node has found by itself
			c := Coverage{Component: id, Clustered: true, Targets: n, Disagree: []string{}, Faults: []Fault{}}
			c.addUnlisted(nodes)
			c.addPairs(pairs)
			merged = append(merged, c)
		}
	}
	slices.SortFunc(merged, func(a, b Coverage) int { return cmp.Compare(a.Component, b.Component) })
	return merged
}
