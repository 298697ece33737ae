package ui

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// listProblems returns the problems of fetchRecentStatus, the worst first.
func (u *UI) listProblems(ctx context.Context) []fleet.Problem {
	return sortProblems(u.fetchRecentStatus(ctx).Problems)
}

// fetchRecentStatus is like fetchFleet, but rarely waits for the nodes.
func (u *UI) fetchRecentStatus(ctx context.Context) fleet.Status {
	if u.cfg.Fleet != nil {
		return u.cfg.Fleet.RecentStatus(ctx)
	}
	return u.fetchFleet(ctx)
}

// listOwnProblems returns the problems that this node knows without Config.Fleet.
func (u *UI) listOwnProblems() []fleet.Problem {
	var list []fleet.Problem
	for _, text := range u.cfg.Notices() {
		list = append(list, fleet.Problem{Text: text})
	}
	for _, c := range u.cfg.Pipeline.Components() {
		if isUnhealthy(c) {
			list = append(list, fleet.Problem{
				Text:      fmt.Sprintf("Component %s is %s: %s", c.ID, c.Health.State, c.Health.Message),
				About:     fleet.AboutComponent,
				Component: c.ID,
				Cause:     c.Health.Message,
				Since:     c.Health.Since,
			})
		}
	}
	if !u.cfg.Pipeline.Ready() {
		list = append(list, fleet.Problem{Text: "No configuration is loaded yet."})
	}
	return sortProblems(list)
}

func isUnhealthy(c pipeline.ComponentState) bool {
	return c.Health.State == component.Unhealthy || c.Health.State == component.Exited
}

// sortProblems returns a copy of list, the worst first, in which each problem has a severity, a
// cause and a runbook.
func sortProblems(list []fleet.Problem) []fleet.Problem {
	sorted := make([]fleet.Problem, len(list))
	for i, p := range list {
		p.Severity = cmp.Or(p.Severity, inferSeverity(p))
		p.Cause = cmp.Or(p.Cause, p.Text)
		p.Runbook = cmp.Or(p.Runbook, "runbooks")
		sorted[i] = p
	}

	slices.SortStableFunc(sorted, func(a, b fleet.Problem) int { return rankSeverity(a.Severity) - rankSeverity(b.Severity) })
	return sorted
}

// inferSeverity returns the severity of a problem that states none.
func inferSeverity(p fleet.Problem) fleet.Severity {
	switch {
	case p.IsLoss:
		return fleet.SeverityLost
	case p.About == fleet.AboutDelivery:
		return fleet.SeverityDelayed
	}
	return fleet.SeverityWarning
}

// rankSeverity is lower for a worse severity.
func rankSeverity(s fleet.Severity) int {
	switch s {
	case fleet.SeverityLost:
		return 0
	case fleet.SeverityDelayed:
		return 1
	}
	return 2
}

// selectJob returns the search for the targets of a job; "" if the job is not known.
func selectJob(job string) string {
	if job == "" {
		return ""
	}
	return "{job=" + strconv.Quote(job) + "}"
}

// findProblemHealth returns the health of the targets that a problem is about; "": any.
func findProblemHealth(p fleet.Problem) string {
	if p.Code == condition.TargetsDown {
		return status.Down
	}
	return ""
}

// findProblemPath returns the path of the page with the details of a problem that is not about targets.
func findProblemPath(p fleet.Problem) string {
	switch {
	case p.Code == condition.ReadingBehind:
		return "/logs"
	case p.About == fleet.AboutDelivery:
		return "/delivery"
	case p.About == fleet.AboutComponent:
		return "/component/" + p.Component
	case p.About == fleet.AboutCluster:
		return "/clustering"
	}
	return "/"
}

// A problemList holds problems, the worst first.
type problemList struct {
	Count int
	First []fleet.Problem // may be folded and truncated
	More  int             // the number of omitted rows

	fleet.Assessment
}

// IsWell reports whether the fleet has no problem, and all of it was examined.
func (l problemList) IsWell() bool { return l.State == fleet.StateWell }

// newProblemList returns a list that shows at most limit problems of f.
func newProblemList(f fleet.Status, limit int) problemList {
	rows := fleet.FoldProblems(sortProblems(f.Problems))
	shown := min(len(rows), limit)
	return problemList{Count: len(f.Problems), First: rows[:shown], More: len(rows) - shown, Assessment: f.Assessment}
}

// Severity returns the worst severity. The list must not be empty.
func (l problemList) Severity() fleet.Severity { return l.First[0].Severity }

// Effect describes what the worst problem does to the data. The list must not be empty.
func (l problemList) Effect() string {
	switch l.Severity() {
	case fleet.SeverityLost:
		return "Data is being lost."
	case fleet.SeverityDelayed:
		return "Data is waiting to be delivered."
	}
	return "The fleet needs attention."
}

// indexNestedProblems returns the worst problem of each component. A module also has those of its components.
func indexNestedProblems(sorted []fleet.Problem) map[string]fleet.Problem {
	worst := map[string]fleet.Problem{}
	for _, p := range slices.Backward(sorted) {
		for id := p.Component; id != ""; id = id[:max(0, strings.LastIndexByte(id, '/'))] {
			worst[id] = p
		}
	}
	return worst
}

// markProblems returns a copy of all in which each component with a problem is unhealthy, and has
// the cause as its message.
func markProblems(all []pipeline.ComponentState, worst map[string]fleet.Problem) []pipeline.ComponentState {
	marked := slices.Clone(all)
	for i, c := range marked {
		if p, ok := worst[c.ID]; ok {
			marked[i].Health.State = component.Unhealthy
			marked[i].Health.Message = p.Cause
			marked[i].Health.Since = cmp.Or(p.Since, c.UnhealthySince, c.Health.Since)
		}
	}
	return marked
}

// indexNodeSeverities returns the worst severity of the problems that concern each node itself, and
// not one of its components.
func indexNodeSeverities(problems []fleet.Problem) map[string]fleet.Severity {
	worst := map[string]fleet.Severity{}
	for _, p := range slices.Backward(sortProblems(problems)) {
		worst[p.Endpoint] = p.Severity // it may name an absent node
		if p.Component == "" {
			for _, name := range p.Nodes.Names() {
				worst[name] = p.Severity
			}
		}
	}
	return worst
}

// listNotes returns the notes of the fleet. They have no runbook if f has only their texts.
func listNotes(f fleet.Status) (list []fleet.Problem) {
	if len(f.NoteDetails) > 0 {
		return f.NoteDetails
	}

	for _, text := range f.ListNotes() {
		list = append(list, fleet.Problem{Text: text})
	}
	return list
}
