package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
)

// addToVerdict appends problems and notes to their lists.
func (f *Status) addToVerdict(list ...Problem) {
	for _, p := range list {
		if p.isNote() {
			f.NoteDetails = append(f.NoteDetails, p)
			f.Notes = append(f.Notes, p.Text)
		} else {
			f.Problems = append(f.Problems, p)
			f.Verdict = append(f.Verdict, p.Text)
		}
	}
}

// listProblems returns the problems and notes of a fleet by severity, and within one severity the newest first.
// It includes others, which the caller has found.
func listProblems(f *Status, others ...Problem) []Problem {
	absences := mergeBacklogProblems(listAbsenceProblems(f), f.Backlogs)
	markLosses(absences, f.Backlogs)
	absences, groups := mergeWaitingNodes(absences, groupNodeProblems(f), f)
	absences = addCrashLoops(absences, f)

	ofNodes, notes := describeGroups(groups, f)
	ofNodes = append(addDeadEnds(addFindings(ofNodes, f), f), notes...)
	slices.SortStableFunc(ofNodes, compareSubjects)

	all := slices.Concat(
		listCoverageProblems(f),
		others,
		absences,
		listTargetProblems(f.Nodes),
		ofNodes,
		listDriftProblems(f.Drift),
		listVolumeProblems(f),
	)
	all = dropExplained(mergeQuorumProblems(all, f.Quorum))

	for i := range all {
		p := &all[i]
		p.IsLoss = p.Severity == SeverityLost
		if p.Since.After(f.At) { // the clock of a node is ahead
			p.Since = f.At
		}
	}

	slices.SortStableFunc(all, func(a, b Problem) int {
		byAge := cmp.Or(b.Since, f.At).Compare(cmp.Or(a.Since, f.At))
		return cmp.Or(a.Severity.rank()-b.Severity.rank(), byAge)
	})
	return NonNil(all)
}

// compareSubjects orders problems by what they concern, and not by the nodes that report them.
func compareSubjects(a, b Problem) int {
	return cmp.Or(cmp.Compare(a.Component, b.Component), cmp.Compare(a.Code, b.Code), cmp.Compare(a.Cause, b.Cause))
}

// listCoverageProblems returns a problem for each component whose coverage has a lasting fault. While a
// change is settling, only the targets that nobody scrapes are listed, as a note.
func listCoverageProblems(f *Status) (list []Problem) {
	isBlocked := f.Quorum.Needed > 1 && !f.Quorum.Admits
	for i := range f.Coverage {
		c := &f.Coverage[i]
		isTemporary := isSettling(f, c)
		if !c.HasProblem() || (isTemporary && c.Unowned == 0) {
			continue
		}

		p := Problem{
			Text:      c.describeProblem(),
			Code:      condition.TargetsDiffer,
			Component: c.Component,
			Count:     c.Unowned + c.Multiple,
			Cause:     c.describeCause(),
			Since:     cmp.Or(c.Since, f.Quorum.Since),
			Nodes:     NewNodeSet(c.Disagree...),
		}
		if len(c.Faults) > 0 && c.Faults[0].Label != "" {
			p.Cause += ", and the label " + c.Faults[0].Label + " differs"
		}

		switch {
		case isTemporary:
			p.Severity = SeverityNote
			p.Code = condition.TargetsUnowned
			p.Text = c.Component + ": " + p.Cause + ", while a change has reached only some nodes"
		case c.Unowned > 0 && len(c.Disagree) == 0 && isBlocked:
			p.Severity = SeverityLost
			p.Code = condition.ClusterTooSmall
		case c.Unowned+c.UnlistedHosts > 0:
			p.Code = condition.TargetsUnowned
		case c.Multiple > 0:
			p.Code = condition.TargetsMultiplyOwned
		}
		list = append(list, ApplyRule(p))
	}
	return list
}

// listAbsenceProblems returns a problem for each node that has just died or does not respond.
func listAbsenceProblems(f *Status) (list []Problem) {
	died := f.listRecentDeaths()
	isStarved := f.isShortOfCPU()
	for _, e := range died {
		switch mayReturn := f.At.Sub(e.At) <= starvedAbsence; {
		case mayReturn && isStarved:
		case !f.wasStarved(e.Node):
			list = append(list, newDeathProblem(e))
		case mayReturn:
			list = append(list, newStarvedProblem(e.Node))
		default:
			p := newDeathProblem(e)
			p.Text += "; it was short of CPU time, so check its request and limit"
			list = append(list, p)
		}
	}

	for _, s := range f.Silent {
		p := newAbsenceProblem(condition.NodeSilent, s.Name, time.Time{})
		p.Text = fmt.Sprintf("node %s does not answer: %s", s.Name, s.Reason)
		p.Cause = "the node does not answer"

		isDead := f.isRemoved(s.Name) || slices.ContainsFunc(died, func(e Event) bool { return e.Node == s.Name })
		isStarting := s.State == "viewer" // it has no work yet
		wasStarved := f.wasStarved(s.Name)
		switch {
		case wasStarved && !isDead && !isStarved:
			p = newStarvedProblem(s.Name)
		case s.Aside != "" && !wasStarved:
			p = newAbsenceProblem(condition.NodeFault, s.Name, time.Time{})
			p.Text = fmt.Sprintf("node %s does not answer at %s, and stands aside because %s", s.Name, s.Addr, s.Aside)
			p.Cause = "the node does not answer, and stands aside"
		case s.IsForeign || isDead || isStarting || isStarved:
			continue
		}
		list = append(list, p)
	}
	return list
}

// starvedAbsence is how long a node may seem dead for a shortage of CPU time, and still return.
const starvedAbsence = 30 * time.Second

// isShortOfCPU reports whether most of the nodes that respond are. That explains the silence of the others.
func (f *Status) isShortOfCPU() bool {
	isShortage := func(c condition.Condition) bool { return c.Code == condition.CPUShortage }

	starved := 0
	for i := range f.Nodes {
		if slices.ContainsFunc(f.Nodes[i].Conditions, isShortage) {
			starved++
		}
	}
	return 2*starved > len(f.Nodes)
}

// listDriftProblems returns a problem for each difference between configurations.
func listDriftProblems(drift []Drift) (list []Problem) {
	for _, d := range drift {
		cause := "the configuration differs from that of " + cmp.Or(d.ComparedWith, "most nodes")
		if len(d.Components) > 0 {
			cause += " in " + humanize.List(d.Components)
		}
		list = append(list, ApplyRule(Problem{
			Code:  condition.ConfigDrift,
			Since: d.Since,
			Nodes: NewNodeSet(d.Nodes...),
			Text:  d.describeProblem(),
			Cause: cause,
		}))
	}
	return list
}

// DeathReportPeriod is how long a dead node is reported. After that, it counts as removed.
const DeathReportPeriod = time.Hour

// ListDeaths returns the deaths of the last hour after which the node has not come back, the oldest
// first. It omits nodes whose hosts have been deleted.
func (f *Status) ListDeaths() (deaths []Event) {
	lists := make([][]Event, len(f.Nodes))
	for i := range f.Nodes {
		lists[i] = f.Nodes[i].Events
	}

	deaths = listUnresolvedDeaths(MergeEvents(lists...), f.At)
	return slices.DeleteFunc(deaths, func(d Event) bool {
		return f.isRemoved(d.Node) || slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.Name == d.Node })
	})
}

// listUnresolvedDeaths returns the deaths among events after which the node did not come back.
func listUnresolvedDeaths(events []Event, now time.Time) (deaths []Event) {
	for _, e := range events {
		// A planned departure refutes an earlier death, which only a node that was cut off has seen.
		if e.Kind == EventDied || e.Kind == EventLeft || e.endsDeath() {
			deaths = slices.DeleteFunc(deaths, func(d Event) bool { return d.Node == e.Node })
		}
		if e.Kind == EventDied && now.Sub(e.At) < DeathReportPeriod {
			deaths = append(deaths, e)
		}
	}
	return deaths
}

// HasProblem reports whether targets are not scraped exactly once, or nodes disagree about them.
func (c *Coverage) HasProblem() bool { return c.Unowned+c.Multiple+len(c.Disagree) > 0 }

// describeCause returns the fault of the coverage without an example.
func (c *Coverage) describeCause() string {
	describeShare := func(n int) string {
		return fmt.Sprintf("%d of %s %s", n, humanize.CountOf(c.Targets, "target"), humanize.Verb(n, "is", "are"))
	}

	var parts []string
	if c.Unowned > 0 {
		parts = append(parts, describeShare(c.Unowned)+" scraped by nobody"+c.describeUnownedJobs())
	}
	if c.UnlistedHosts > 0 {
		parts = append(parts, fmt.Sprintf("the pods of %s are scraped by nobody", humanize.CountOf(c.UnlistedHosts, "host")))
	}
	if c.Multiple > 0 {
		parts = append(parts, describeShare(c.Multiple)+" scraped more than once")
	}
	if len(parts) == 0 {
		verb := humanize.Verb(len(c.Disagree), " knows other targets than the others", " disagree about which targets there are")
		parts = append(parts, humanize.List(c.Disagree)+verb)
	}
	return strings.Join(parts, ", ")
}

// describeUnownedJobs returns a clause with the jobs of the listed targets that nobody scrapes, or "".
func (c *Coverage) describeUnownedJobs() string {
	var jobs []string
	for _, fault := range c.Faults {
		if len(fault.Owners) == 0 && fault.Job != "" {
			jobs = append(jobs, fault.Job)
		}
	}
	if len(jobs) == 0 {
		return ""
	}

	slices.Sort(jobs)
	return " (job " + humanize.List(slices.Compact(jobs)) + ")"
}

// describeProblem returns the verdict's sentence about the coverage of a component.
func (c *Coverage) describeProblem() string {
	text := c.Component + ": " + c.describeCause()
	if len(c.Faults) > 0 {
		text += ": at " + c.Faults[0].URL + ", " + c.Faults[0].Text
	}
	return text
}

// describeProblem returns the verdict's sentence about the drifting nodes and their differences.
func (d *Drift) describeProblem() string {
	text := fmt.Sprintf("node %s %s another configuration than %s since %s", humanize.List(d.Nodes),
		humanize.Verb(len(d.Nodes), "runs", "run"), cmp.Or(d.ComparedWith, "most"), humanize.TimeInUTC(d.Since))

	if len(d.Changes) > 0 {
		c := d.Changes[0]
		setting := strings.TrimSuffix(c.Component+" > "+c.Argument, " > ")
		text += fmt.Sprintf(": %s is %.100s on %s and %.100s on %s",
			setting, cmp.Or(c.After, "not set"), d.Nodes[0], cmp.Or(c.Before, "not set"), d.ComparedWith)
		if len(d.Changes) > 1 {
			text += ", with more differences in " + humanize.List(slices.Concat(d.Components, d.Files))
		}
	} else if len(d.Components) > 0 {
		text += ": " + humanize.List(d.Components)
	} else if len(d.Files) > 0 {
		text += ": " + humanize.List(d.Files)
	}
	return text
}
