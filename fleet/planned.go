package fleet

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
)

// This file separates faults from the effects of planned changes: restarts, rollouts, new pods and
// new rules.

const (
	// discoveryLag is how long the discovery of some nodes may be behind that of the others.
	discoveryLag = 15 * time.Second

	// restartEffectTime is how long a join or a leave may delay data.
	restartEffectTime = 90 * time.Second

	// dropWarningTime is how long a rule that drops most samples, but not all, is reported.
	dropWarningTime = 5 * time.Minute
)

// isSettling reports whether a rollout or the lag of discovery explains why the nodes disagree
// about the targets of a component.
func isSettling(f *Status, c *Coverage) bool {
	if c.Since.IsZero() || c.UnlistedHosts > 0 {
		return false
	}

	// The last check may precede the last step of the rollout.
	isOutdated := slices.ContainsFunc(f.Nodes, func(n Node) bool {
		return n.Config.Loaded.After(c.Since) && f.At.Sub(n.Config.Loaded) < discoveryLag
	})
	if isRollingOut(f) || isOutdated {
		return true
	}

	if len(c.Faults) == 0 {
		return f.At.Sub(c.Since) < discoveryLag
	}
	isLasting := func(fault Fault) bool { return fault.Label != "" || f.At.Sub(fault.Since) >= discoveryLag }
	return c.Multiple == 0 && !slices.ContainsFunc(c.Faults, isLasting)
}

// isExplainedByLeave reports whether a node has just left or is leaving, and a delay that began at
// since was not a problem before a leave.
func isExplainedByLeave(f *Status, since time.Time) bool {
	followsLeave := func(at time.Time) bool { return hasEventBefore(f.Nodes, at, EventLeaving, EventLeft) }
	return followsLeave(f.At) && followsLeave(since.Add(maxLag))
}

// followsMembershipChange reports whether a node joined or left shortly before the time at.
func followsMembershipChange(nodes []Node, at time.Time) bool {
	return hasEventBefore(nodes, at, EventLeaving, EventLeft, EventJoining, EventJoined)
}

// hasEventBefore reports whether a node has observed an event of a peer within restartEffectTime
// before at, with one of the kinds.
func hasEventBefore(nodes []Node, at time.Time, kinds ...string) bool {
	matches := func(e Event) bool {
		isRecent := !e.At.After(at) && at.Sub(e.At) < restartEffectTime
		return isRecent && e.Node != e.Seen && slices.Contains(kinds, e.Kind)
	}
	return slices.ContainsFunc(nodes, func(n Node) bool { return slices.ContainsFunc(n.Events, matches) })
}

// judgeByFleet returns a finding about a reload with the counts of all nodes that run the same
// configuration, and whether it holds for the fleet. Any other finding holds unchanged.
func judgeByFleet(s fleetFinding, f *Status) (_ fleetFinding, holds bool) {
	switch {
	case s.Kind == accounting.IsSilent:
		alike, _ := listOtherShares(s, f.Nodes)
		return s, !slices.ContainsFunc(alike, func(share accounting.Share) bool { return share.Total > 0 })
	case s.Kind == accounting.DropsAll && s.Unit != accounting.Targets:
		return judgeDrop(s, f)
	}
	return s, true
}

// judgeDrop implements judgeByFleet for a DropsAll finding.
func judgeDrop(s fleetFinding, f *Status) (_ fleetFinding, holds bool) {
	age := f.At.Sub(s.Reloaded)
	alike, different := listOtherShares(s, f.Nodes)
	for _, share := range alike {
		// A node that has reloaded later has counted for a shorter time.
		weight := 1.0
		if share.Span > 0 {
			weight = max(1, age.Seconds()/max(share.Span.Seconds(), 1))
		}
		s.Count += int64(weight * float64(share.Dropped))
		s.Total += int64(weight * float64(share.Total))
	}

	// The share of the fleet is known once all nodes have the rule, and items have met it.
	s.isPartial = slices.ContainsFunc(different, func(share accounting.Share) bool { return share.Total > share.Dropped })
	awaitsNodes := (s.isPartial && isRollingOut(f)) || isAloneDuringRestart(s, f)
	awaitsItems := slices.ContainsFunc(alike, func(share accounting.Share) bool { return share.Total == 0 })
	awaitsScrapes := s.Unit == accounting.Samples && s.Count < s.Total && age < findScrapeInterval(f.Nodes)
	isIncomplete := awaitsNodes || awaitsItems || awaitsScrapes

	hasExpired := !s.KeepsNearlyNothing() && age >= dropWarningTime
	return s, s.IsSteepDrop() && !isIncomplete && !hasExpired
}

// isAloneDuringRestart reports whether only one node has a finding, while a peer that may keep its
// items restarts.
func isAloneDuringRestart(s fleetFinding, f *Status) bool {
	isNewPeer := func(n Node) bool { return n.Name != s.nodes[0] && f.At.Sub(n.From) < passageTime }
	isRestarting := isNodeAway(f) || slices.ContainsFunc(f.Nodes, isNewPeer)
	return len(s.nodes) == 1 && isRestarting
}

// listOtherShares returns the shares of the nodes that lack a finding. The nodes of alike run the same
// configuration as a node that has it.
func listOtherShares(s fleetFinding, nodes []Node) (alike, different []accounting.Share) {
	hasFinding := map[string]bool{} // by configuration hash
	for i := range nodes {
		if slices.Contains(s.nodes, nodes[i].Name) {
			hasFinding[nodes[i].Config.Hash] = true
		}
	}

	for i := range nodes {
		n := &nodes[i]
		at := slices.IndexFunc(n.Shares, func(share accounting.Share) bool {
			return share.Component == s.Component && share.Unit == s.Unit
		})

		switch {
		case at < 0 || slices.Contains(s.nodes, n.Name):
		case hasFinding[n.Config.Hash]:
			alike = append(alike, n.Shares[at])
		default:
			different = append(different, n.Shares[at])
		}
	}
	return alike, different
}

// findScrapeInterval returns the longest scrape interval of the components, at most a minute.
func findScrapeInterval(nodes []Node) (longest time.Duration) {
	for i := range nodes {
		for _, d := range nodes[i].Targets {
			longest = max(longest, d.Interval)
		}
	}
	return min(longest, time.Minute)
}

// isRollingOut reports whether the configurations of nodes differ without being a drift yet.
func isRollingOut(f *Status) bool {
	hashes := map[string]bool{}
	for i := range f.Nodes {
		if hash := f.Nodes[i].Config.Hash; hash != "" {
			hashes[hash] = true
		}
	}
	return len(f.Drift) == 0 && len(hashes) > 1
}
