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

// A DownGroup counts the targets of one job that are down with the same error.
type DownGroup struct {
	Job   string    `json:"job"`           // empty: not known
	App   string    `json:"app,omitempty"` // see Job.App
	Err   string    `json:"error"`         // without the parts that differ between targets; empty: various
	Count int       `json:"count"`
	Since time.Time `json:"since,omitzero"`

	Hosts NodeSet `json:"hosts,omitzero"` // of the first MaxDownHosts targets, if they are pods

	IsInGrace bool `json:"inGrace,omitempty"` // all are pods that may just be starting or stopping
}

// MaxDownHosts bounds a report. With more targets, the hosts are unlikely to be the cause.
const MaxDownHosts = 10

// listDownGroups returns groups that cover all failing targets of a node.
func listDownGroups(n *Node) (groups []DownGroup) {
	rest := DownGroup{Count: n.Load.Failing, Since: n.Load.FailingSince}
	for _, g := range n.Down {
		groups = append(groups, g)
		rest.Count -= g.Count
	}

	if rest.Count > 0 {
		groups = append(groups, rest)
	}
	return groups
}

// listTargetProblems returns a problem for each job and each cause for which its targets are down.
func listTargetProblems(nodes []Node) (list []Problem) {
	byKey := map[[3]string]Problem{}
	hosts := map[[3]string][]string{}
	isLasting := map[[3]string]bool{}
	for i := range nodes {
		for _, g := range listDownGroups(&nodes[i]) {
			if isSetAside(g, nodes) {
				continue
			}

			reason := condition.FindReason(g.Err)
			key := [3]string{g.Job, g.App, reason}

			p := cmp.Or(byKey[key], Problem{Code: condition.TargetsDown, Job: g.Job, App: g.App, Reason: reason, Cause: g.Err})
			p.Count += g.Count
			p.Since = ChooseEarlier(p.Since, g.Since)
			p.Nodes = NewNodeSet(append(p.Nodes.Names(), nodes[i].Name)...)
			byKey[key] = p
			hosts[key] = append(hosts[key], g.Hosts.Names()...)

			// A missing agent is usual while pods start; HostWithoutPod follows if it lasts.
			isLasting[key] = isLasting[key] || (!g.IsInGrace && g.Err != condition.NoAgent)
		}
	}

	totals := map[[2]string]int{}
	for _, j := range listJobs(nodes) {
		if !j.IsLog {
			totals[[2]string{j.Name, j.App}] += j.Up + j.Down + j.Unknown
		}
	}

	for key, p := range byKey {
		if !isLasting[key] {
			p.Severity = SeverityNote
		}
		if len(hosts[key]) > 0 && p.Count <= MaxDownHosts {
			p.Cause += "; on host " + strings.Join(NewNodeSet(hosts[key]...).Names(), ", ")
		}

		p.Cause = joinClauses(describeDownShare(p, totals[[2]string{p.Job, p.App}]), p.Cause)
		p.Text = p.Cause
		list = append(list, ApplyRule(p))
	}
	slices.SortFunc(list, compareSubjects)
	return list
}

// listAppsInGrace names the applications with a target that is down, but no problem yet.
func (f *Status) listAppsInGrace() []string {
	var names []string
	for i := range f.Nodes {
		for _, g := range f.Nodes[i].Down {
			if g.IsInGrace {
				names = append(names, cmp.Or(g.App, "job "+g.Job))
			}
		}
	}
	return describeNames("pods of %s do not respond, and may be starting or stopping", NewNodeSet(names...).Names())
}

// isSetAside reports whether the targets of g are down because they are set aside, which is a problem of its
// own. Both texts then end with the same error.
func isSetAside(g DownGroup, nodes []Node) bool {
	_, cause, _ := strings.CutLast(g.Err, ": ")
	hasSameCause := func(c condition.Condition) bool {
		return c.Code == condition.TargetSetAside && strings.HasSuffix(c.Detail, ": "+cause)
	}
	return slices.ContainsFunc(nodes, func(n Node) bool { return slices.ContainsFunc(n.Conditions, hasSameCause) })
}

// describeDownShare returns a phrase such as "2 of 5 targets down in job db". total is 0 if it is not known.
func describeDownShare(p Problem, total int) string {
	share := humanize.CountOf(p.Count, "target")
	if total >= p.Count {
		share = humanize.Number(p.Count) + " of " + humanize.CountOf(total, "target")
	}

	if p.App != "" {
		share += " of " + p.App
	}
	if p.Job == "" {
		return share + " down"
	}
	return fmt.Sprintf("%s down in job %.100s", share, p.Job)
}
