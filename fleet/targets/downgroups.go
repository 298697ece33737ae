package targets

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
)

// Limits of the groups that a node reports. The newest ones have priority.
const (
	maxDownGroups = 1000
	maxDownError  = 300
)

// groupFailing returns the groups of the owned targets that are down.
func (l *Local) groupFailing() []fleet.DownGroup {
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

func (o *outageTracker) listFailing() []outage {
	o.mu.Lock()
	defer o.mu.Unlock()

	down := slices.Clone(o.down)
	for i, out := range down { // the exact start is looked up after the scan
		down[i].Since = fleet.ChooseEarlier(out.Since, o.known[rowKey{component: out.Component, key: out.Key}].Since)
	}
	return down
}

// groupOutages returns the newest groups of outages.
func groupOutages(list []outage, apps, hosts map[rowKey]string) []fleet.DownGroup {
	byKey := map[[3]string]fleet.DownGroup{}
	reasons := map[string]string{} // by cause, which most outages share
	for _, out := range list {
		if reasons[out.Cause] == "" {
			reasons[out.Cause] = condition.FindReason(out.Cause)
		}

		target := rowKey{component: out.Component, key: out.Key}
		app := apps[target]
		key := [3]string{out.Job, app, reasons[out.Cause]}

		known := byKey[key].Hosts
		if hosts[target] != "" && byKey[key].Count < fleet.MaxDownHosts {
			known = fleet.NewNodeSet(append(known.Names(), hosts[target])...)
		}

		byKey[key] = fleet.DownGroup{
			Hosts: known,
			Job:   out.Job,
			App:   app,
			Err:   fmt.Sprintf("%.*s", maxDownError, fleet.FormatCause(out.Cause)),
			Count: byKey[key].Count + 1,
			Since: fleet.ChooseEarlier(byKey[key].Since, cmp.Or(out.CauseSince, out.Since)),
		}
	}

	groups := slices.SortedFunc(maps.Values(byKey), func(a, b fleet.DownGroup) int {
		return cmp.Or(b.Since.Compare(a.Since), cmp.Compare(a.Job, b.Job), cmp.Compare(a.App, b.App), cmp.Compare(a.Err, b.Err))
	})
	return groups[:min(len(groups), maxDownGroups)]
}
