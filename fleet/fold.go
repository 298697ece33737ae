package fleet

import (
	"cmp"
	"fmt"

	"github.com/divvy-collector/divvy/base/humanize"
)

// maxAlike is the number of rows for the problems that differ only in their tenants, jobs or endpoints.
const maxAlike = 3

// FoldProblems shortens a sorted list for display. Of many problems with one cause it keeps the first,
// and sums up the others in one more.
func FoldProblems(list []Problem) (folded []Problem) {
	findKind := func(p Problem) Problem {
		if p.Reason == "" && p.Status == 0 {
			return p
		}
		return Problem{Code: p.Code, Severity: p.Severity, Component: p.Component, Status: p.Status, Reason: p.Reason}
	}

	alike := map[Problem][]Problem{}
	for _, p := range list {
		alike[findKind(p)] = append(alike[findKind(p)], p)
	}

	rows := map[Problem]int{}
	for _, p := range list {
		kind := findKind(p)
		rows[kind]++

		switch {
		case rows[kind] < maxAlike || len(alike[kind]) == maxAlike:
			folded = append(folded, p)
		case rows[kind] == maxAlike:
			folded = append(folded, p.addAlike(alike[kind][maxAlike:]))
		}
	}
	return folded
}

// addAlike returns p with the subjects and the nodes of problems that have the same cause.
func (p Problem) addAlike(others []Problem) Problem {
	var subjects []string
	nodes := p.Nodes.Names()
	for _, other := range others {
		subjects = append(subjects, fmt.Sprintf("%.100s", cmp.Or(other.Tenant, other.App, other.Job, other.Endpoint, "others")))
		nodes = append(nodes, other.Nodes.Names()...)
	}

	clause := "; likewise " + humanize.List(subjects)
	p.Text += clause
	p.Cause += clause
	p.Nodes = NewNodeSet(nodes...)
	return p
}
