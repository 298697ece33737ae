package baseline

import (
	"maps"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/internal/fleet/flows"
	"github.com/divvy-collector/divvy/internal/runtime/accounting"
)

// HasRates reports whether all nodes report the rates of their components. Builds up to 0.4.0 do not.
func HasRates(f *report.Fleet) bool {
	return !slices.ContainsFunc(f.Nodes, func(n report.Node) bool { return n.Flows == nil })
}

// ListSettling returns the components whose rates with the current configuration are not known yet.
func ListSettling(f *report.Fleet) []string {
	return selectComponents(f, func(flow accounting.Flow) bool { return flow.IsSettling })
}

// ListUncompared returns the sources that have had items, but have no steady input in the baseline.
func ListUncompared(before *report.Fleet) []string {
	ids := selectComponents(before, func(f accounting.Flow) bool { return f.Role.IsSource() && (f.Unit != "" || f.IsSettling) })
	steady := selectComponents(before, func(f accounting.Flow) bool { return findSteadyRate(f, f.In) > 0 })
	return slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(steady, id) })
}

func listFlows(f *report.Fleet) (list []accounting.Flow) {
	for i := range f.Nodes {
		list = append(list, f.Nodes[i].Flows...)
	}
	return list
}

// selectComponents returns the sorted IDs of the components that have a matching flow.
func selectComponents(f *report.Fleet, matches func(accounting.Flow) bool) (ids []string) {
	for _, flow := range listFlows(f) {
		if matches(flow) {
			ids = append(ids, flow.Component)
		}
	}

	slices.Sort(ids)
	return slices.Compact(ids)
}

// findSteadyRate returns the rate that a level of the baseline can be expected to keep, or 0.
func findSteadyRate(f accounting.Flow, l accounting.Level) float64 {
	switch {
	case f.IsSettling && l.Since.IsZero():
		return l.Usual
	case f.IsSettling:
		return 0
	case l.Usual == 0 && f.Unit != accounting.Samples: // it may be a single burst, whereas scrapes repeat
		return 0
	}
	return l.Settled
}

// sumRates returns the rates of the fleet before and after the change, as far as both are known.
func (c *comparison) sumRates() flows.Table {
	t := flows.Table{}
	if !HasRates(c.before) || !HasRates(c.after) || len(ListSettling(c.after)) > 0 {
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
	return t
}

// listVolumeProblems returns a warning for each change of volume. A component that still exists and
// passes nothing any more has a loss.
func (c *comparison) listVolumeProblems() (list []report.Problem) {
	exists := map[string]bool{}
	for id := range listComponents(c.after) {
		exists[c.findName(id)] = true
	}

	for _, change := range slices.Concat(c.listLostTargets(), c.rates.ListChanges()) {
		id := change.Component
		isListed := slices.ContainsFunc(list, func(p report.Problem) bool { return p.Component == id })
		if isListed || (!exists[id] && mayBeRemoved(change.Subject)) {
			continue
		}

		p := report.NewVolumeProblem(change)
		p.Severity = report.SeverityWarning
		switch {
		case !exists[id]:
			p.Cause = "it was removed, and " + p.Cause
			p.Text = id + ": " + p.Cause
		case change.After == 0:
			p.Severity = report.SeverityLost
		}
		list = append(list, p)
	}
	return list
}

// mayBeRemoved reports whether the absence of a component says nothing about the data. Items can
// bypass a processor, and the components of a foreach come and go.
func mayBeRemoved(s flows.Subject) bool {
	isEnd := s.Role.IsSource() || s.Role == accounting.RoleWriter
	return !isEnd || strings.Contains("/"+s.Component, "/foreach.")
}

// listLostTargets returns the components that have lost half of their targets, unless other components
// have gained as many. Targets are counted exactly, so they need less tolerance than rates.
func (c *comparison) listLostTargets() (list []flows.Change) {
	oldTotal, oldCounts := c.countTargets(c.before)
	total, counts := c.countTargets(c.after)
	if total >= oldTotal {
		return nil
	}

	for _, id := range slices.Sorted(maps.Keys(oldCounts)) {
		if oldCounts[id] > 0 && 2*counts[id] <= oldCounts[id] {
			list = append(list, flows.Change{
				Subject: flows.Subject{Component: id, Role: accounting.RoleSource, Unit: accounting.Targets},
				Shift:   flows.Shift{Before: float64(oldCounts[id]), After: float64(counts[id])},
			})
		}
	}
	return list
}

// countTargets returns numbers of targets that do not depend on the number of nodes.
func (c *comparison) countTargets(f *report.Fleet) (total int, byName map[string]int) {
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
