package report

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/divvy-collector/divvy/fleet/report/words"
)

// This file merges the effects of a fault of the cluster into one problem.

// mergeBacklogProblems adds the problems of backlogs to those of absent nodes. All stranded backlogs
// of a node are one problem with its absence, and all its lost backlogs are another.
func mergeBacklogProblems(absences, backlogs []Problem) []Problem {
	list := absences
	for _, b := range backlogs {
		i := slices.IndexFunc(list, func(p Problem) bool { return p.Nodes == b.Nodes && p.isOfLoss() == b.isOfLoss() })
		if i < 0 {
			list = append(list, b)
			continue
		}

		p := &list[i]
		switch {
		case p.Severity == SeverityWarning:
			p.Severity = SeverityDelayed
			p.Cause += "; its backlog is stranded"
		case b.isOfLoss():
			p.Cause = "the node returned without its backlogs"
		case p.About == AboutDelivery:
			p.Cause = "the backlogs of the node are stranded"
		}

		b.Since = cmp.Or(p.Since, b.Since)
		text := joinBacklogTexts(p.Text, b.Text)
		p.absorb(b)
		p.Text = text
	}
	return list
}

func (p Problem) isOfLoss() bool { return p.Severity == SeverityLost }

// mergeWaitingNodes adds the groups that only wait for an absent node to its problem, and returns the
// other groups.
func mergeWaitingNodes(absences []Problem, groups []*problemGroup) (_ []Problem, others []*problemGroup) {
	for _, g := range groups {
		i := slices.IndexFunc(absences, func(p Problem) bool { return !p.isOfLoss() && slices.Contains(g.awaited, p.Nodes) })
		if i < 0 || g.best.Rank != rankWaiting {
			others = append(others, g)
			continue
		}

		absences[i].Severity = SeverityDelayed
		absences[i].Text += "; " + g.describe().Text
	}
	return absences, others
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
