package fleet

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
)

// This file merges the effects of a fault into one problem.

// mergeBacklogProblems adds the problems of backlogs to those of absent nodes. All stranded backlogs
// of a node are one problem with its absence, and all its lost backlogs are another.
func mergeBacklogProblems(absences []Problem, backlogs []Backlog) []Problem {
	list := absences
	for _, group := range groupBacklogs(backlogs, BacklogStranded) {
		stranded := newStrandedProblem(group)
		i := slices.IndexFunc(list, func(p Problem) bool { return p.Endpoint == stranded.Endpoint })
		if i < 0 {
			list = append(list, stranded)
			continue
		}

		p := &list[i]
		p.Severity = stranded.Severity
		p.Since = cmp.Or(p.Since, stranded.Since)
		p.Text += "; " + stranded.Text
		p.Cause += "; its backlog is stranded"
	}

	for _, group := range groupBacklogs(backlogs, BacklogLost) {
		list = append(list, newLostBacklogProblem(group))
	}
	return list
}

// mergeWaitingNodes adds the groups that only wait for an absent node to its problem, and returns the
// other groups.
func mergeWaitingNodes(absences []Problem, groups []*problemGroup, f *Status) (_ []Problem, others []*problemGroup) {
	for _, g := range groups {
		i := slices.IndexFunc(absences, func(p Problem) bool {
			return p.Severity != SeverityLost && explains(p.Code, g.best.Code) && g.waitsFor(p.Endpoint)
		})
		if i < 0 {
			others = append(others, g)
			continue
		}

		absences[i].Severity = SeverityDelayed
		absences[i].Text += "; " + g.describe(f).Text
	}
	return absences, others
}

// mergeQuorumProblems merges the reports of too few members and the targets that are not scraped for
// that reason into the first of them.
func mergeQuorumProblems(list []Problem, q Quorum) (merged []Problem) {
	first := -1
	for _, p := range list {
		switch {
		case p.Code != condition.ClusterTooSmall:
			merged = append(merged, p)
		case first < 0:
			first = len(merged)
			merged = append(merged, p)
		default:
			merged[first].absorb(p)
		}
	}

	if first >= 0 && merged[first].Severity == SeverityLost {
		merged[first].Cause = fmt.Sprintf("the cluster has %d of %s, so shared targets are not scraped",
			q.Serving, humanize.CountOf(q.Needed, "required member"))
	}
	return merged
}

// absorb adds a problem that has the same cause and is no more severe.
func (p *Problem) absorb(other Problem) {
	p.Text += "; " + other.Text
	p.Count += other.Count
	p.Since = ChooseEarlier(p.Since, other.Since)
	p.Nodes = NewNodeSet(append(p.Nodes.Names(), other.Nodes.Names()...)...)
	if p.Component != other.Component {
		p.Component = ""
	}
}

// dropExplained omits each problem that another one of the same component, or of the cluster, explains.
// The problems of delivery have been merged by receiver before.
func dropExplained(list []Problem) []Problem {
	return slices.DeleteFunc(slices.Clone(list), func(effect Problem) bool {
		isCause := func(p Problem) bool { return p.Component == effect.Component && explains(p.Code, effect.Code) }
		isEligible := effect.About == AboutComponent || effect.Code == condition.PeersMissing
		return isEligible && slices.ContainsFunc(list, isCause)
	})
}
