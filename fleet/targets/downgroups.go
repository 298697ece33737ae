package targets

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
)

// Limits of the groups that a node reports. The newest ones have priority.
const (
	maxDownGroups = 1000
	maxDownError  = 300
)

// podGrace is how long the scrapes of a pod may fail while it starts or stops. Its readiness is no guide: a pod
// stays ready for a while after it has closed its port, and a failed scrape outlasts the start.
const podGrace = time.Minute

// notServing matches the causes for which the scrape of a pod fails while it starts or stops.
var notServing = regexp.MustCompile(`connection refused|connection reset|no route to host|EOF$|HTTP status 503`)

// mayBeStartOrStop reports whether the start or the end of a pod can explain an outage.
func (out outage) mayBeStartOrStop() bool {
	return out.At.Sub(out.Since) < podGrace && notServing.MatchString(out.Cause)
}

// addFailing adds the groups of the owned targets that are down. A rollout waits for those that are no problem yet.
func (l *Local) addFailing(n *fleet.Node) {
	down := l.outages.listFailing()
	apps := map[rowKey]string{}
	for _, out := range down {
		apps[rowKey{component: out.Component, key: out.Key}] = ""
	}

	hosts := maps.Clone(apps)
	l.nameTargets(apps, nameApp)
	l.nameTargets(hosts, findPodHost)

	for i, out := range down {
		// A pod that has ended since the outages were listed is no longer discovered.
		host, isDiscovered := hosts[rowKey{component: out.Component, key: out.Key}]
		mayBePod := host != "" || !isDiscovered
		down[i].isInGrace = mayBePod && out.mayBeStartOrStop()

		if down[i].isInGrace && !slices.Contains(n.Awaited, out.Component) {
			n.Awaited = append(n.Awaited, out.Component)
		}
	}
	n.Down = groupOutages(down, apps, hosts)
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

		areOthersInGrace := byKey[key].Count == 0 || byKey[key].IsInGrace
		byKey[key] = fleet.DownGroup{
			Hosts: known,
			Job:   out.Job,
			App:   app,
			Err:   fmt.Sprintf("%.*s", maxDownError, fleet.FormatCause(out.Cause)),
			Count: byKey[key].Count + 1,
			Since: fleet.ChooseEarlier(byKey[key].Since, cmp.Or(out.CauseSince, out.Since)),

			IsInGrace: areOthersInGrace && out.isInGrace,
		}
	}

	groups := slices.SortedFunc(maps.Values(byKey), func(a, b fleet.DownGroup) int {
		return cmp.Or(b.Since.Compare(a.Since), cmp.Compare(a.Job, b.Job), cmp.Compare(a.App, b.App), cmp.Compare(a.Err, b.Err))
	})
	return groups[:min(len(groups), maxDownGroups)]
}
