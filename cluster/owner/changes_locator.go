package owner

import (
	"slices"
	"time"
)

// tokensPerLookup is about how many tokens can be visited for the cost of one OwnerOf.
const tokensPerLookup = 4

// EffectiveTimesByLocator returns a function that narrows EffectiveTimes(from, to) to one target. Its result has all
// times at which OwnerOf or SuccessorOf changes for that target, in order, and may have others. The
// caller must not modify it.
//
// A rollout has an effective time for each node, but each target depends on only a few nodes.
// Checking all targets at all these times would be quadratic in the size of the cluster.
func (v View) EffectiveTimesByLocator(from, to time.Time) func(Locator) []time.Time {
	all := v.EffectiveTimes(from, to)
	if len(all) == 0 || len(v.members) == 0 || !v.keepsRules(from, all) {
		return func(Locator) []time.Time { return all }
	}

	return func(s Locator) []time.Time {
		dates := dateCollector{from: from, to: to}
		isComplete := v.collectDates(&dates, v.resolveLocator(s, from), tokensPerLookup*len(all))
		if !isComplete {
			return all
		}
		return dates.listSorted()
	}
}

// keepsRules reports whether all targets have the same ringPosition at from and at each of dates,
// and the quorum has the same effect.
func (v View) keepsRules(from time.Time, dates []time.Time) bool {
	if len(v.foreign) > 0 { // they change RingKey, which Rules does not cover
		return false
	}

	rules := v.Rules(from)
	admits := v.Admits(from)
	return !slices.ContainsFunc(dates, func(t time.Time) bool { return v.Rules(t) != rules || v.Admits(t) != admits })
}

// collectDates adds the times of all members and loans that findOwner can visit for p. It returns
// false if that takes more than maxTokens.
//
// findOwner skips at most one name. It therefore stops, at the latest, at the second node that is in
// the zone of p and serves for the whole period. These two also keep p confined to its zone.
func (v View) collectDates(dates *dateCollector, p ringPosition, maxTokens int) bool {
	if p.host != 0 {
		for _, i := range v.places.onHost[p.host] {
			dates.addWindow(v.members[i].From, v.members[i].Until)
		}
	}

	var stable *Member // the first of these two nodes
	first := v.ring.findSuccessor(p.key)
	for step := range maxTokens {
		n := v.ring.names[(first+step)%len(v.ring.names)]
		isLent := n&loanFlag != 0
		if isLent {
			l := &v.loans[n-loanFlag]
			dates.addWindow(l.From, l.Until)
			n = uint32(l.nameIndex)
		}

		for i := v.firstMember[n]; i < v.firstMember[n+1]; i++ {
			m := &v.members[i]
			isInZone := p.zone == "" || m.Zone == p.zone
			if !isLent && !isInZone {
				continue
			}

			switch {
			case isLent || !m.Serves(dates.from) || !m.Serves(dates.to):
				dates.addWindow(m.From, m.Until)
			case stable == nil:
				stable = m
			case stable.Name != m.Name:
				return true
			}
		}
	}
	return false
}
