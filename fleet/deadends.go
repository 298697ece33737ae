package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
)

// This file finds the signals that have input and a writer, but of which no node has passed an item
// to a writer since its start.

const (
	// passageTime is how long an item may need to reach a writer, for example in a batch.
	passageTime = 10 * time.Second

	// minDeadEndDrops is the number of items of which a filter is expected to keep one.
	minDeadEndDrops = 100
)

// sumDeadEnds returns the dead ends of the signals that pass on no node. It returns none if the
// configuration is unchanged, or if a node that may deliver them is dead or reports no passage.
func sumDeadEnds(f *Status) (sums []fleetFinding) {
	if !slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.FollowsChange }) {
		return nil
	}

	var passing []accounting.Unit
	for i := range f.Nodes {
		p := f.Nodes[i].Passage
		if p == nil {
			return nil
		}

		passing = append(passing, p.Passing...)
		for _, end := range p.DeadEnds {
			sums = addToSums(sums, end, f.Nodes[i].Name)
		}
	}

	sums = slices.DeleteFunc(sums, func(s fleetFinding) bool { return slices.Contains(passing, s.Unit.Signal()) })
	if len(sums) == 0 || len(f.listRecentDeaths()) > 0 {
		return nil
	}
	return sums
}

// isTooEarlyToJudge reports whether items of the dead end's signal may be on their way, or belong to
// a node that restarts.
func isTooEarlyToJudge(end fleetFinding, f *Status) bool {
	wait := passageTime
	if end.Unit.Signal() == accounting.Samples {
		wait += findScrapeInterval(f.Nodes)
	}

	isNew := func(n Node) bool { return n.From.IsZero() || f.At.Sub(n.From) < wait }
	isRecent := end.Since.IsZero() || f.At.Sub(end.Since) < passageTime
	return isRecent || slices.ContainsFunc(f.Nodes, isNew) || isNodeAway(f)
}

// isNodeAway reports whether a node does not respond, or has just left and may return.
func isNodeAway(f *Status) bool {
	return len(f.Silent) > 0 || len(f.ListDeparted(restartEffectTime)) > 0
}

// ListDeparted returns the sorted names of the nodes that have left within the period and have not
// returned.
func (f *Status) ListDeparted(period time.Duration) (names []string) {
	for i := range f.Nodes {
		for _, e := range f.Nodes[i].Events {
			if e.Kind == EventLeft && f.At.Sub(e.At) < period {
				names = append(names, e.Node)
			}
		}
	}

	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.Name == name })
	})
}

// ListSuspectedDeadEnds returns the components that may soon be a problem, because no item of their
// signal has reached a writer yet.
func (f *Status) ListSuspectedDeadEnds() (ids []string) {
	for _, end := range sumDeadEnds(f) {
		if isTooEarlyToJudge(end, f) {
			ids = append(ids, end.Component)
		}
	}
	return ids
}

// addDeadEnds adds a problem for each dead end whose component has no other.
func addDeadEnds(list []Problem, f *Status) []Problem {
	for _, end := range sumDeadEnds(f) {
		isListed := slices.ContainsFunc(list, func(p Problem) bool { return p.Component == end.Component })
		mayBeChance := end.Reason == "" && end.Count < minDeadEndDrops
		if !isListed && !mayBeChance && !isTooEarlyToJudge(end, f) {
			list = append(list, end.newProblem())
		}
	}
	return list
}

// describeDeadEnd returns the cause of an IsDeadEnd finding.
func describeDeadEnd(f accounting.Finding) string {
	drop := fmt.Sprintf("%.40s has dropped all of them", cmp.Or(f.Step, "it"))
	return fmt.Sprintf("no %s have reached a writer: %s", f.Unit, cmp.Or(f.Reason, drop))
}
