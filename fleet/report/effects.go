package report

import (
	"fmt"
	"slices"

	"github.com/divvy-collector/divvy/fleet/report/words"
)

// This file merges the effects of a fault of the cluster into one problem.

// mergeStrandedBacklogs returns the problems of absent nodes and of backlogs. A stranded backlog
// extends the problem of its node.
func mergeStrandedBacklogs(absences, backlogs []Problem) []Problem {
	var others []Problem
	for _, b := range backlogs {
		i := slices.IndexFunc(absences, func(p Problem) bool { return p.Nodes == b.Nodes })
		if i < 0 || b.Severity != SeverityDelayed {
			others = append(others, b)
			continue
		}

		p := &absences[i]
		if p.Severity != SeverityDelayed {
			p.Severity = SeverityDelayed
			p.Cause += "; its backlog is stranded"
		}
		p.Text += "; " + b.Text
	}
	return append(absences, others...)
}

// mergeQuorumProblems merges the reports of too few members and the targets that are not scraped for
// that reason into the first of them.
func mergeQuorumProblems(list []Problem, q Quorum) (merged []Problem) {
	first := -1
	for _, p := range list {
		switch {
		case p.Runbook != runbookTooSmall:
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
			q.Serving, words.Count(q.Needed, "required member"))
	}
	return merged
}

// absorb adds a problem that has the same cause and is no more severe.
func (p *Problem) absorb(other Problem) {
	p.Text += "; " + other.Text
	p.Since = chooseEarlier(p.Since, other.Since)
	p.Nodes = NewNodeSet(append(p.Nodes.Names(), other.Nodes.Names()...)...)
	if p.Component != other.Component {
		p.Component = ""
	}
}
