package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
)

// Limits of the groups that a node reports. The newest ones have priority.
const (
	maxDownGroups = 1000
	maxDownError  = 300
)

// A DownGroup counts the targets of one job that are down with the same error.
type DownGroup struct {
	Job   string    `json:"job"`           // empty: not known
	App   string    `json:"app,omitempty"` // see Job.App
	Err   string    `json:"error"`         // without the parts that differ between targets; empty: various
	Count int       `json:"count"`
	Since time.Time `json:"since,omitzero"`

	Hosts NodeSet `json:"hosts,omitzero"` // of the first maxDownHosts targets, if they are pods
}

// maxDownHosts bounds a report. With more targets, the hosts are unlikely to be the cause.
const maxDownHosts = 10

// groupFailing returns the groups of the owned targets that are down.
func (l *localTargets) groupFailing() []DownGroup {
	down := l.outages.listFailing()
	apps := map[rowKey]string{}
	for _, out := range down {
		apps[rowKey{component: out.Component, key: out.Key}] = ""
	}

	hosts := maps.Clone(apps)
	l.nameTargets(apps, nameApp)
	l.nameTargets(hosts, findPodHost)
	return groupOutages(down, apps, hosts)
}

func (o *outageTracker) listFailing() []Outage {
	o.mu.Lock()
	defer o.mu.Unlock()

	down := slices.Clone(o.down)
	for i, out := range down { // the exact start is looked up after the scan
		down[i].Since = chooseEarlier(out.Since, o.known[rowKey{component: out.Component, key: out.Key}].Since)
	}
	return down
}

// groupOutages returns the newest groups of outages.
func groupOutages(list []Outage, apps, hosts map[rowKey]string) []DownGroup {
	byKey := map[[3]string]DownGroup{}
	reasons := map[string]string{} // by cause, which most outages share
	for _, out := range list {
		if reasons[out.Cause] == "" {
			reasons[out.Cause] = condition.FindReason(out.Cause)
		}

		target := rowKey{component: out.Component, key: out.Key}
		app := apps[target]
		key := [3]string{out.Job, app, reasons[out.Cause]}

		known := byKey[key].Hosts
		if hosts[target] != "" && byKey[key].Count < maxDownHosts {
			known = NewNodeSet(append(known.Names(), hosts[target])...)
		}

		byKey[key] = DownGroup{
			Hosts: known,
			Job:   out.Job,
			App:   app,
			Err:   fmt.Sprintf("%.*s", maxDownError, formatCause(out.Cause)),
			Count: byKey[key].Count + 1,
			Since: chooseEarlier(byKey[key].Since, cmp.Or(out.CauseSince, out.Since)),
		}
	}

	groups := slices.SortedFunc(maps.Values(byKey), func(a, b DownGroup) int {
		return cmp.Or(b.Since.Compare(a.Since), cmp.Compare(a.Job, b.Job), cmp.Compare(a.App, b.App), cmp.Compare(a.Err, b.Err))
	})
	return groups[:min(len(groups), maxDownGroups)]
}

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
	for i := range nodes {
		for _, g := range listDownGroups(&nodes[i]) {
			reason := condition.FindReason(g.Err)
			key := [3]string{g.Job, g.App, reason}

			p := cmp.Or(byKey[key], Problem{Code: condition.TargetsDown, Job: g.Job, App: g.App, Reason: reason, Cause: g.Err})
			p.Count += g.Count
			p.Since = chooseEarlier(p.Since, g.Since)
			p.Nodes = NewNodeSet(append(p.Nodes.Names(), nodes[i].Name)...)
			byKey[key] = p
			hosts[key] = append(hosts[key], g.Hosts.Names()...)
		}
	}

	totals := map[[2]string]int{}
	for _, j := range listJobs(nodes) {
		if !j.IsLog {
			totals[[2]string{j.Name, j.App}] += j.Up + j.Down + j.Unknown
		}
	}

	for key, p := range byKey {
		if len(hosts[key]) > 0 && p.Count <= maxDownHosts {
			p.Cause += "; on host " + strings.Join(NewNodeSet(hosts[key]...).Names(), ", ")
		}

		p.Cause = joinClauses(describeDownShare(p, totals[[2]string{p.Job, p.App}]), p.Cause)
		p.Text = p.Cause
		list = append(list, applyRule(p))
	}
	slices.SortFunc(list, compareSubjects)
	return list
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
