package statusdiff

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet"
)

// HasRates reports whether all nodes report the rates of their components. Builds up to 0.4.0 do not.
func HasRates(f *fleet.Status) bool {
	return !slices.ContainsFunc(f.Nodes, func(n fleet.Node) bool { return n.Flows == nil })
}

// listSettling returns the components whose rates with the current configuration are not known yet.
func listSettling(f *fleet.Status) []string {
	return selectComponents(f, func(flow accounting.Flow) bool { return flow.IsSettling })
}

// ListUncompared returns the sources that have had items, but have no steady input in the baseline.
func ListUncompared(before *fleet.Status) []string {
	ids := selectComponents(before, func(f accounting.Flow) bool { return f.Role.IsSource() && (f.Unit != "" || f.IsSettling) })
	steady := selectComponents(before, func(f accounting.Flow) bool { return findSteadyRate(f, f.In) > 0 && !isTooRecent(f) })
	return slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(steady, id) })
}

// isTooRecent reports whether a flow has at most a lower bound of its rates.
func isTooRecent(f accounting.Flow) bool { return f.IsSettling && f.In.Usual == 0 }

func listFlows(f *fleet.Status) (list []accounting.Flow) {
	for i := range f.Nodes {
		list = append(list, f.Nodes[i].Flows...)
	}
	return list
}

// selectComponents returns the sorted IDs of the components that have a matching flow.
func selectComponents(f *fleet.Status, matches func(accounting.Flow) bool) (ids []string) {
	for _, flow := range listFlows(f) {
		if matches(flow) {
			ids = append(ids, flow.Component)
		}
	}

	slices.Sort(ids)
	return slices.Compact(ids)
}

// findSteadyRate returns the rate that a level of the baseline can be expected to keep, or 0. It is a
// lower bound while the flow is settling.
func findSteadyRate(f accounting.Flow, l accounting.Level) float64 {
	isPeriodic := f.Unit == accounting.Samples || f.Unit == accounting.Scrapes
	switch {
	case l.Usual == 0 && !isPeriodic: // it may be a single burst
		return 0
	case f.IsSettling && l.Since.IsZero():
		return cmp.Or(l.Usual, l.Rate)
	case f.IsSettling:
		return 0
	}
	return l.Settled
}

// sumRates returns the rates of the fleet before and after the change, as far as both are known.
func (c *comparison) sumRates() fleet.FlowTable {
	t := fleet.FlowTable{}
	if !HasRates(c.before) || !HasRates(c.after) || len(listSettling(c.after)) > 0 {
		return t
	}

	for _, f := range listFlows(c.before) {
		f.Component = c.findName(f.Component)
		s := t.Open(f)
		s.In.Before += findSteadyRate(f, f.In)
		s.Out.Before += findSteadyRate(f, f.Out)
		s.Lost.Before += f.Lost
	}

	for _, f := range listFlows(c.after) {
		f.Component = c.findName(f.Component)
		s := t.Open(f)
		s.In.After += f.In.Settled
		s.Out.After += f.Out.Settled
		s.Lost.After += f.Lost
	}

	for _, s := range t {
		if c.isIrregular(s.Component) { // only its losses are compared
			s.In, s.Out = fleet.FlowShift{}, fleet.FlowShift{}
		}
	}
	return t
}

// listVolumeProblems returns a problem for each component whose volume has changed, and the components
// for which it is too early to say.
func (c *comparison) listVolumeProblems() (list []fleet.Problem, pending []string) {
	exists := map[string]bool{}
	for id := range listComponents(c.after) {
		exists[c.findName(id)] = true
	}

	for _, change := range slices.Concat(c.listLostTargets(), c.listFailingScrapes(), c.rates.ListChanges()) {
		id := change.Component
		isListed := slices.ContainsFunc(list, func(p fleet.Problem) bool { return p.Component == id })
		switch {
		case isListed, c.isExplainedByRemoval(change), c.followsIrregular(change):
		case !exists[id] && mayBeRemoved(change.FlowSubject):
		case change.After > change.Before && c.isUnderstated(change.FlowSubject):
		case exists[id] && c.mayBePausing(change):
			pending = append(pending, id)
		default:
			list = append(list, newVolumeProblem(change, exists[id]))
		}
	}
	return list, pending
}

// newVolumeProblem returns a warning, or a loss if a component still exists and passes nothing any more.
func newVolumeProblem(change fleet.FlowChange, exists bool) fleet.Problem {
	p := fleet.NewVolumeProblem(change)
	p.Severity = fleet.SeverityWarning

	switch {
	case !exists:
		p.Cause = "it was removed, and " + p.Cause
		p.Text = p.Component + ": " + p.Cause
	case change.After == 0:
		p.Severity = fleet.SeverityLost
	}
	return p
}

// listFailingScrapes returns the components of which no scrape succeeds any more. Their samples do not
// stop, because a failed scrape has some too.
func (c *comparison) listFailingScrapes() (list []fleet.FlowChange) {
	for _, s := range c.rates {
		hasStopped := s.Out.Before > 0 && s.Out.After == 0
		if s.Unit == accounting.Scrapes && hasStopped && s.Lost.After > 0 {
			list = append(list, fleet.FlowChange{FlowSubject: s.FlowSubject, FlowShift: s.Out, IsOutput: true})
		}
	}

	slices.SortFunc(list, func(a, b fleet.FlowChange) int { return cmp.Compare(a.Component, b.Component) })
	return list
}

// hadFlow reports whether a node of the baseline has a matching flow for the subject.
func (c *comparison) hadFlow(s fleet.FlowSubject, matches func(accounting.Flow) bool) bool {
	return slices.ContainsFunc(listFlows(c.before), func(f accounting.Flow) bool {
		return f.Unit == s.Unit && c.findName(f.Component) == s.Component && matches(f)
	})
}

// isUnderstated reports whether the baseline has only a part of the normal rate: it was saved too early,
// or the change has repaired most targets.
func (c *comparison) isUnderstated(s fleet.FlowSubject) bool {
	scrapes := c.rates[fleet.FlowSubject{Component: s.Component, Role: s.Role, Unit: accounting.Scrapes}]
	isRepaired := scrapes != nil && scrapes.Lost.Before > scrapes.Out.Before && scrapes.Out.After > scrapes.Out.Before
	return isRepaired || c.hadFlow(s, isTooRecent)
}

// mayBePausing reports whether items that come in bursts have had too little time since the change. A node
// knows their rate after the second burst.
func (c *comparison) mayBePausing(change fleet.FlowChange) bool {
	age := c.measureAge() - accounting.RecordEvery
	return c.hadFlow(change.FlowSubject, func(f accounting.Flow) bool {
		pause := f.In.Pause
		if change.IsOutput {
			pause = f.Out.Pause
		}
		return pause > 0 && age < 2*min(pause, accounting.MaxStep)
	})
}

// measureAge returns the time since the last start or reload of any node.
func (c *comparison) measureAge() time.Duration {
	newest := slices.MaxFunc(c.after.Nodes, func(a, b fleet.Node) int { return a.Config.Loaded.Compare(b.Config.Loaded) })
	return c.after.At.Sub(newest.Config.Loaded)
}

func isInForeach(id string) bool { return strings.Contains("/"+id, "/foreach.") }

// mayBeRemoved reports whether the absence of a component says nothing about the data. Items can
// bypass a processor, and the components of a foreach come and go.
func mayBeRemoved(s fleet.FlowSubject) bool {
	isEnd := s.Role.IsSource() || s.Role == accounting.RoleWriter
	return !isEnd || isInForeach(s.Component)
}

// listLostTargets returns the components that have lost half of their targets, unless other components
// have gained as many. Targets are counted exactly, so they need less tolerance than rates.
func (c *comparison) listLostTargets() (list []fleet.FlowChange) {
	oldTotal, oldCounts := c.countTargets(c.before)
	total, counts := c.countTargets(c.after)

	// With the same configuration, an application was scaled. listLostJobs finds those that have vanished.
	isScaled := c.before.ListJobs() != nil && c.before.Nodes[0].Config.Hash == c.after.Nodes[0].Config.Hash
	if total >= oldTotal || isScaled {
		return nil
	}

	for _, id := range slices.Sorted(maps.Keys(oldCounts)) {
		if oldCounts[id] > 0 && 2*counts[id] <= oldCounts[id] {
			list = append(list, fleet.FlowChange{
				Component: id,
				Role:      accounting.RoleSource,
				Unit:      accounting.Targets,
				Before:    float64(oldCounts[id]),
				After:     float64(counts[id]),
			})
		}
	}
	return list
}

// countTargets returns numbers of targets that do not depend on the number of nodes.
func (c *comparison) countTargets(f *fleet.Status) (total int, byName map[string]int) {
	byID := map[string]int{}
	for i := range f.Nodes {
		for _, d := range f.Nodes[i].Targets {
			if d.IsPartial {
				byID[d.Component] += d.Owned
			} else {
				byID[d.Component] = max(byID[d.Component], d.Count)
			}
		}
	}

	byName = map[string]int{}
	for id, count := range byID {
		total += count
		byName[c.findName(id)] += count
	}
	return total, byName
}
