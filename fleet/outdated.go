package fleet

import (
	"slices"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
)

// ListOutdatedProblems returns one problem that names the nodes of versions before 0.6.0, if there
// are any. Their reports are understood only in part, so they may hide faults.
//
// Only these versions lack Node.Jobs. Node.Version is no evidence, because a custom build may set
// it to any text.
func (f *Status) ListOutdatedProblems() []Problem {
	var names []string
	for i := range f.Nodes {
		if f.Nodes[i].Jobs == nil {
			names = append(names, f.Nodes[i].Name)
		}
	}
	if len(names) == 0 {
		return nil
	}

	// An outdated node drops Node.Jobs from the reports that it relays, so its peers cannot be judged.
	if slices.Contains(names, f.Asked) {
		names = []string{f.Asked}
	}

	const cause = "the version is older than 0.6.0, which is not supported, and its faults may go unnoticed; " +
		"upgrade through 0.6.0, or stop all nodes first"
	return []Problem{ApplyRule(Problem{
		Code:  condition.NodeOutdated,
		Nodes: NewNodeSet(names...),
		Text:  humanize.List(names) + ": " + cause,
		Cause: cause,
	})}
}
