package order

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
)

// In an outage all queues are behind, and messages between all pairs of nodes would starve a large cluster.
// There, a queue tells only a few deputies. Each of them tells all nodes the oldest head that it knows, its
// bound, and applies the rule for waiting on their behalf. Nodes need not agree on the deputies.
const (
	// MaxDirectPeers is the largest number of peers without deputies, which make each barrier take longer.
	MaxDirectPeers = 31

	// deputyCount covers a crash of one during the restart of another.
	deputyCount = 3

	// progressInterval is the least time between two messages to or from a deputy that only report progress.
	progressInterval = 500 * time.Millisecond

	// overloadedProgressInterval replaces it in an overloaded cluster. Otherwise the deputies starve and count as
	// dead, and each such change adds barriers. It is half of barrierStep, so that backlogs still shrink.
	overloadedProgressInterval = 2 * time.Second

	// relayCandidates is the number of further peers that a stalled queue asks for a route.
	relayCandidates = 5
)

// A deputyState is the part of a Tracker for large clusters.
type deputyState struct {
	knowsDeputies map[string]bool // the latest Message.KnowsDeputies of each peer
	spread        Message         // the latest one that has carried the bound to all nodes
}

// forgetFormerPeers shrinks knowsDeputies once most of it is about nodes that have left.
func (t *Tracker) forgetFormerPeers(members []string) {
	if len(t.knowsDeputies) > 2*len(members)+MaxDirectPeers {
		hasLeft := func(name string, _ bool) bool { return t.peers[name] == nil && !slices.Contains(members, name) }
		maps.DeleteFunc(t.knowsDeputies, hasLeft)
	}
}

// chooseDeputies returns Message.Deputies.
func (t *Tracker) chooseDeputies(l Local) (none [deputyCount]string) {
	if !l.UsesDeputies || l.Window == 0 {
		return none
	}

	able := slices.DeleteFunc(slices.Clone(l.Peers), func(name string) bool { return !t.knowsDeputies[name] })
	if len(able) < deputyCount {
		return none
	}

	// Nodes with adjacent names restart together.
	able = append(able, t.self)
	slices.SortFunc(able, func(a, b string) int { return cmp.Compare(xxhash.Sum64String(a), xxhash.Sum64String(b)) })
	return [deputyCount]string(able)
}

func (m *Message) hasDeputies() bool { return m.Deputies[0] != "" }

func (m *Message) hasDeputy(name string) bool {
	return m.hasDeputies() && slices.Contains(m.Deputies[:], name)
}

// omitDelegated returns m without a backlog of which this node would not hear again.
func (t *Tracker) omitDelegated(from string, m Message, now time.Time) Message {
	t.knowsDeputies[from] = m.KnowsDeputies && !m.Stopped
	if !m.hasDeputies() || m.hasDeputy(t.self) {
		return m
	}

	// The deputies may not have spread a head that they take over.
	if !t.peers[from].Head.IsZero() && !m.Head.IsZero() {
		t.successors[from] = successorHead{m.Head, now.Add(successorHeadTTL)}
	}

	m.setBacklog(Local{})
	m.Head = time.Time{}
	return m
}

// isDeputy reports whether the latest message of a peer names this node.
func (t *Tracker) isDeputy() bool {
	for _, p := range t.peers {
		if p.hasDeputy(t.self) {
			return true
		}
	}
	return false
}

// applyBounds makes plan wait for the bounds of the deputies too.
func (t *Tracker) applyBounds(plan *Plan, l Local, now time.Time) {
	for name, p := range t.peers {
		isOlder := plan.Head.IsZero() || p.Bound.Before(plan.Head)
		if p.Bound.IsZero() || p.isSilent(now) || !isOlder {
			continue
		}

		isGone := p.Stopped || !slices.Contains(l.Peers, name)
		if isGone && now.Sub(p.lastSeen) > successorHeadTTL {
			continue
		}

		plan.Head = p.Bound
		if l.HeldBack && p.Bound.Before(l.Head) && p.BoundBy != t.self {
			plan.WaitsFor = p.BoundBy
		}
	}
}

// isBoundDue reports whether all nodes need the bound in m.
func (t *Tracker) isBoundDue(m Message, l Local) bool {
	last := t.spread
	elapsed := m.Sent.Sub(last.Sent).Abs()
	hasAdvanced := !last.Bound.IsZero() && m.Bound.After(last.Bound)

	switch {
	case m.Bound.Equal(last.Bound):
		return !m.Bound.IsZero() && elapsed >= heartbeat
	case l.IsOverloaded && hasAdvanced && elapsed < overloadedProgressInterval:
		return false
	case l.Strict, m.Bound.Sub(last.Bound).Abs() > l.Window/12:
		return elapsed >= progressInterval
	}
	return elapsed >= heartbeat
}
