package aside

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/report/words"
)

// staleAfter is how long a list may stay behind those of most nodes.
const staleAfter = 45 * time.Second

// A listCheck finds stale discovery. A component is suspect when more than half of the nodes, with
// the same configuration, agree on a list that is ahead of this node's. It is stale if the list
// here then stays unchanged and behind for staleAfter. The other lists may change meanwhile.
type listCheck struct {
	suspects   map[string]*suspect // by component
	isUrgent   bool                // one peer is ahead, so all are to be asked
	isComplete bool                // the current Check asks all peers
}

type suspect struct {
	since   time.Time
	digest  owner.SetDigest // of this node's list at that time
	isStale bool
	detail  string
}

// isAhead reports whether l is newer or longer than own. An empty list never is: it may be a
// failure, and following it would stop all scrapes.
func (l List) isAhead(own List) bool {
	return l.Count > 0 && l.Digest != own.Digest && (l.Changed.After(own.Changed) || l.Count > own.Count)
}

// record evaluates the reports of a Check that covers that many nodes, including this one.
func (c *listCheck) record(now time.Time, own Report, peers map[string]Report, nodes int) {
	if c.suspects == nil {
		c.suspects = map[string]*suspect{}
	}
	components := map[string]bool{}
	for _, r := range peers {
		for id, l := range r.Lists {
			if mine := own.Lists[id]; r.Config == own.Config && l.isAhead(mine) && now.Sub(mine.Changed) >= pollPeriod {
				components[id] = true
			}
		}
	}
	if c.isUrgent = !c.isComplete && len(components) > 0; !c.isComplete {
		return
	}
	for id := range c.suspects {
		components[id] = true
	}
	for id := range components {
		c.update(now, id, countLists(id, own, peers), nodes)
	}
}

// A tally counts the nodes by their lists of one component.
type tally struct {
	own      List
	level    int  // nodes with this node's list or none, including this node
	ahead    int  // nodes with the same configuration whose list is ahead
	agreeing int  // the largest number of those with one list
	common   List // that list
}

func countLists(component string, own Report, peers map[string]Report) tally {
	t, groups := tally{own: own.Lists[component], level: 1}, map[owner.SetDigest]int{}
	for _, r := range peers {
		switch l := r.Lists[component]; {
		case l.Count == 0 || l.Digest == t.own.Digest:
			t.level++
		case r.Config == own.Config && l.isAhead(t.own):
			t.ahead++
			if groups[l.Digest]++; groups[l.Digest] > t.agreeing {
				t.agreeing, t.common = groups[l.Digest], l
			}
		}
	}
	return t
}

// update advances the state of one component. A stale one recovers only when most nodes are seen
// level with this one, so silent peers, a reload or another wrong list do not end the fault.
func (c *listCheck) update(now time.Time, component string, t tally, nodes int) {
	s := c.suspects[component]
	if s != nil && (2*t.level > nodes || !s.isStale && s.digest != t.own.Digest) {
		delete(c.suspects, component)
		s = nil
	}
	if s == nil && 2*t.agreeing > nodes {
		s = &suspect{since: now, digest: t.own.Digest}
		c.suspects[component] = s
	}
	if s != nil && 2*t.ahead > nodes {
		s.isStale = s.isStale || now.Sub(s.since) >= staleAfter
		s.detail = fmt.Sprintf("%s has %s here, and most nodes have another list with %s",
			component, words.Count(t.own.Count, "target"), words.Number(t.common.Count))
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
