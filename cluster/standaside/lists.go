package standaside

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// staleAfter is how long a list may lag behind the majority's list after a refresh has failed or
// was due. Stepping aside moves all targets of the node, so discovery first gets time for retries.
const staleAfter = 45 * time.Second

// A listCheck finds stale discovery. A component is suspect when more than half of the nodes, with
// the same configuration, agree on a list that is ahead of this node's. It is stale if the list
// here then stays unchanged and behind for too long: see findTimeout. The other lists may change
// meanwhile.
type listCheck struct {
	suspects   map[string]*suspectList // by component
	isUrgent   bool                    // one peer is ahead, so all peers must be polled
	isComplete bool                    // the current Check polls all peers
}

type suspectList struct {
	since   time.Time
	digest  owner.SetDigest // of this node's list at that time
	isStale bool
	detail  string
}

// isAhead reports whether a peer's list of a component is newer or longer than this node's. An
// empty list never is, since following it would stop all scrapes. Nor is the list of a peer on
// which a discovery component fails that works here.
func isAhead(peer, own Report, component string) bool {
	l := peer.Lists[component]
	mine := own.Lists[component]

	// Another configuration may discover other targets, as during a rollout.
	if peer.Config != own.Config || l.Count <= 0 || l.Digest == mine.Digest {
		return false
	}

	isNewerOrLonger := l.Changed.After(mine.Changed) || l.Count > mine.Count
	failsOnlyThere := func(id string) bool { return !slices.Contains(own.Failing, id) }
	return isNewerOrLonger && !slices.ContainsFunc(peer.Failing, failsOnlyThere)
}

// recordReports evaluates the reports of a Check. nodes is the number of nodes that it covers,
// including this one.
func (c *listCheck) recordReports(now time.Time, own Report, peers map[string]Report, nodes int) {
	if c.suspects == nil {
		c.suspects = map[string]*suspectList{}
	}

	components := map[string]bool{}
	for _, r := range peers {
		for id := range r.Lists {
			// A list that has just changed shows that discovery works here.
			if isAhead(r, own, id) && now.Sub(own.Lists[id].Changed) >= pollPeriod {
				components[id] = true
			}
		}
	}

	// One peer is no majority, and may be the faulty node itself.
	c.isUrgent = !c.isComplete && len(components) > 0
	if !c.isComplete {
		return
	}

	for id := range c.suspects {
		components[id] = true
	}
	for id := range components {
		c.updateSuspect(now, id, countLists(id, own, peers), nodes, findTimeout(own))
	}
}

// findTimeout returns how long a list of this node may be behind. While its discovery works, the
// next refresh may just come later than those of the peers.
func findTimeout(own Report) time.Duration {
	if len(own.Failing) > 0 {
		return staleAfter
	}
	return own.Refresh + staleAfter
}

// A listTally counts the nodes by their lists of one component.
type listTally struct {
	own      List
	level    int  // nodes that are known not to be ahead, including this node
	ahead    int  // nodes whose list is ahead
	agreeing int  // the largest number of nodes ahead that share one list
	common   List // that list
}

func countLists(component string, own Report, peers map[string]Report) listTally {
	t := listTally{own: own.Lists[component], level: 1}
	groups := map[owner.SetDigest]int{}

	for _, r := range peers {
		switch l := r.Lists[component]; {
		case isAhead(r, own, component):
			t.ahead++
			groups[l.Digest]++
			if groups[l.Digest] > t.agreeing {
				t.agreeing = groups[l.Digest]
				t.common = l
			}
		case r.Config == own.Config || l.Count == 0 || l.Digest == t.own.Digest:
			t.level++
		}
	}
	return t
}

// updateSuspect advances the state of one component. A stale one recovers only when most nodes are seen
// level with this one, so silent peers or a reload do not end the fault.
func (c *listCheck) updateSuspect(now time.Time, component string, t listTally, nodes int, timeout time.Duration) {
	s := c.suspects[component]
	if s != nil {
		isLevel := 2*t.level > nodes
		hasChangedInTime := !s.isStale && s.digest != t.own.Digest
		if isLevel || hasChangedInTime {
			delete(c.suspects, component)
			s = nil
		}
	}

	// A suspicion needs a majority with the same list. After that, any lists that are ahead count, because
	// the peers rarely agree at one instant while their targets keep changing.
	if s == nil && 2*t.agreeing > nodes {
		s = &suspectList{since: now, digest: t.own.Digest}
		c.suspects[component] = s
	}

	if s != nil && 2*t.ahead > nodes {
		s.isStale = s.isStale || now.Sub(s.since) >= timeout
		s.detail = fmt.Sprintf("%s has %s here, and most nodes have another list with %s",
			component, humanize.CountOf(t.own.Count, "target"), humanize.Number(t.common.Count))
	}
}

func (c *listCheck) findFault() Finding {
	for _, id := range slices.Sorted(maps.Keys(c.suspects)) {
		if s := c.suspects[id]; s.isStale {
			return Finding{Fault: roster.StaleDiscovery, Detail: s.detail}
		}
	}
	return Finding{}
}
