package targets

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// With shared discovery, only the owner of a target and its successor list it. These two are its
// pair, and each is the partner of the other.

// A pairIndex has this node's shared targets by partner.
type pairIndex struct {
	owned map[string]int                   // by component
	sets  map[string]map[string]*targetSet // by partner and component, without the targets
}

// findPartner returns the other node in the pair of t, or "" if this node is not in it.
func findPartner(t *status.Target, view owner.View, self string, now time.Time) (partner string, isOwner bool) {
	first, _ := view.OwnerOf(t.Locator(), now)
	second, _ := view.SuccessorOf(t.Locator(), now)

	switch self {
	case first.Name:
		return second.Name, true
	case second.Name:
		return first.Name, false
	}
	return "", false
}

// pairTargets returns the pairIndex, at most a second old unless there are very many targets.
func (l *Local) pairTargets() pairIndex {
	return l.paired.GetThrottled(l.cfg.Now(), poll.CacheTTL, func() pairIndex {
		view := l.cfg.View.Load()
		now := l.cfg.Now()

		p := pairIndex{owned: map[string]int{}, sets: map[string]map[string]*targetSet{}}
		for t := range l.ListShared() {
			partner, isOwner := findPartner(t, view, l.cfg.Self, now)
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
func (l *Local) isPartial(component string) bool {
	if l.cfg.HasPartialTargets == nil {
		return false
	}
	return l.cfg.View.Load().SharesDiscovery(l.cfg.Now()) && l.cfg.HasPartialTargets(component)
}

// markPartial completes the digests of partial lists in place, and returns its argument.
func (l *Local) markPartial(digests []fleet.Digest) []fleet.Digest {
	for i := range digests {
		if d := &digests[i]; d.Clustered && l.isPartial(d.Component) {
			d.IsPartial = true
			d.Owned = l.pairTargets().owned[d.Component]
		}
	}
	return digests
}

// ListPartners returns the nodes with which this one has a target in common, in any order.
func (l *Local) ListPartners() []string {
	return slices.Collect(maps.Keys(l.pairTargets().sets))
}

// ListPairDigests returns the digests of the targets of this node's pair with a partner, by component.
func (l *Local) ListPairDigests(partner string) (digests []fleet.Digest) {
	for _, s := range l.pairTargets().sets[partner] {
		digests = append(digests, s.digest())
	}
	slices.SortFunc(digests, func(x, y fleet.Digest) int { return cmp.Compare(x.Component, y.Component) })
	return digests
}

// restrictToPair returns the targets in this node's pair with a partner, or all if that is "".
func (l *Local) restrictToPair(list []status.Target, partner string) []status.Target {
	if partner == "" {
		return list
	}

	view := l.cfg.View.Load()
	now := l.cfg.Now()
	return slices.DeleteFunc(slices.Clone(list), func(t status.Target) bool {
		found, _ := findPartner(&t, view, l.cfg.Self, now)
		return found != partner
	})
}
