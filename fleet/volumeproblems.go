package fleet

import (
	"slices"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
)

// listVolumeProblems returns a note for each component whose volume is unusual. It is a warning if the
// fleet has lost all its targets, which is never normal.
func listVolumeProblems(f *Status) (list []Problem) {
	var all []accounting.Flow
	for i := range f.Nodes {
		all = append(all, f.Nodes[i].Flows...)
	}

	for _, c := range findUnusualFlows(all, f.mayHaveMoved) {
		p := NewVolumeProblem(c)
		if c.After == 0 && f.hasLostAllTargets(c.Component) {
			p.Severity = SeverityWarning
		}
		list = append(list, p)
	}
	return list
}

// NewVolumeProblem returns a change of volume as a note.
func NewVolumeProblem(c FlowChange) Problem {
	p := Problem{Code: condition.VolumeMultiplied, Component: c.Component, Cause: c.Describe(), Since: c.Since}
	if c.After < c.Before {
		p.Code = condition.VolumeCollapsed
	}

	p.Text = joinClauses(p.Component, p.Cause)
	return ApplyRule(p)
}

// NewLostJobProblem returns the problem of a job, an application or a component that had a working input in
// a baseline.
func NewLostJobProblem(j Job, cause string) Problem {
	p := Problem{Code: condition.JobLost, Job: j.Name, App: j.App, Component: j.Component, Reason: "no input", Cause: cause}
	p.Text = joinClauses(p.Component, cause)
	return ApplyRule(p)
}

// mayHaveMoved reports whether a change may be work that has gone to a node without rates, or has
// come from a node that is gone.
func (f *Status) mayHaveMoved(c FlowChange) bool {
	if c.HasCollapsed() {
		return len(f.Silent) > 0 || slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.Flows == nil })
	}

	// The start is that of a step, so it may precede the event.
	return hasEventBefore(f.Nodes, c.Since.Add(accounting.MaxStep), EventLeft, EventDied)
}

// hasLostAllTargets reports whether a component scrapes, and no node has a target.
func (f *Status) hasLostAllTargets(id string) bool {
	hasTargets := slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.Load.Known > 0 })
	return !hasTargets && Problem{Component: id}.FindsTargets()
}
