package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/fleet/report/words"
	"github.com/divvy-collector/divvy/internal/runtime/condition"
)

// Limits of the groups that a node reports. The largest ones have priority. Those beyond maxDownErrors
// lose their errors, so that the count of each job stays complete.
const (
	maxDownErrors = 20
	maxDownGroups = 1000
)

// maxNamedJobs is the number of jobs up to which a problem names them.
const maxNamedJobs = 3

// A DownGroup counts the targets of one job that are down with the same error.
type DownGroup struct {
	Job   string `json:"job"`   // empty: not known
	Err   string `json:"error"` // without the parts that differ between targets; empty: various
	Count int    `json:"count"`
}

// groupFailing returns the largest groups of the owned targets that are down.
func (o *outageTracker) groupFailing() []DownGroup {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.groups
}

// groupOutages returns the largest groups of outages.
func groupOutages(list []Outage) []DownGroup {
	counts := map[DownGroup]int{}
	for _, out := range list {
		if out.Cause == "" {
			out.Cause = summariseScrapeError(out.Err)
		}
		counts[DownGroup{Job: out.Job, Err: formatCause(out.Cause)}]++
	}

	groups := sortDownGroups(counts)
	if len(groups) <= maxDownErrors {
		return groups
	}

	rest := map[DownGroup]int{}
	for _, g := range groups[maxDownErrors:] {
		rest[DownGroup{Job: g.Job}] += g.Count
	}
	groups = slices.Concat(groups[:maxDownErrors], sortDownGroups(rest))
	return groups[:min(len(groups), maxDownGroups)]
}

// sortDownGroups returns the groups with their counts, the largest first.
func sortDownGroups(counts map[DownGroup]int) (groups []DownGroup) {
	for g, count := range counts {
		g.Count = count
		groups = append(groups, g)
	}

	slices.SortFunc(groups, func(a, b DownGroup) int {
		return cmp.Or(b.Count-a.Count, cmp.Compare(a.Job, b.Job), cmp.Compare(a.Err, b.Err))
	})
	return groups
}

// listTargetProblems returns one problem if any targets are down.
func listTargetProblems(nodes []Node) []Problem {
	p := applyRule(Problem{Code: condition.TargetsDown})
	var down, total int
	var owners []string
	var groups []DownGroup
	for i := range nodes {
		load := &nodes[i].Load
		total += load.Owned
		if load.Failing > 0 {
			down += load.Failing
			owners = append(owners, nodes[i].Name)
			groups = append(groups, nodes[i].Down...)
			p.Since = chooseEarlier(p.Since, load.FailingSince)
		}
	}
	if down == 0 {
		return nil
	}

	share := fmt.Sprintf("%s of %s down", words.Number(down), words.Count(total, "target"))
	p.Text = share + describeDownJobs(groups, down) + describeCommonError(groups, down)
	p.Cause = p.Text
	p.Count = down
	p.Nodes = NewNodeSet(owners...)
	return []Problem{p}
}

// describeDownJobs returns a phrase such as " in job db". The groups may not cover all targets that
// are down.
func describeDownJobs(groups []DownGroup, down int) string {
	jobs := map[string]bool{}
	covered := 0
	for _, g := range groups {
		if g.Job != "" {
			jobs[fmt.Sprintf("%.100s", g.Job)] = true
			covered += g.Count
		}
	}

	names := slices.Sorted(maps.Keys(jobs))
	named := words.Verb(len(names), "job ", "jobs ") + words.List(names)
	switch {
	case len(names) == 0:
		return ""
	case len(names) <= maxNamedJobs && covered < down:
		return fmt.Sprintf(", %s of them in %s", words.Number(covered), named)
	case len(names) <= maxNamedJobs:
		return " in " + named
	case covered < down:
		return " in at least " + words.Count(len(names), "job")
	}
	return " in " + words.Count(len(names), "job")
}

// describeCommonError returns the most common error, with its frequency unless all targets have it.
func describeCommonError(groups []DownGroup, down int) string {
	counts := map[string]int{}
	for _, g := range groups {
		if g.Err != "" {
			counts[upgradeDownError(g.Err)] += g.Count
		}
	}
	if len(counts) == 0 {
		return ""
	}

	byCount := func(a, b string) int { return counts[a] - counts[b] }
	common := slices.MaxFunc(slices.Sorted(maps.Keys(counts)), byCount)
	if counts[common] < down {
		return fmt.Sprintf(", %s with: %s", words.Number(counts[common]), common)
	}
	return ": " + common
}
