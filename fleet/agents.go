package fleet

import (
	"slices"
	"strings"
)

// Agents is the status of the pods that collect their own hosts outside the cluster. Its nodes are named
// after their hosts, and have only the fields that a rollout is judged by.
type Agents struct {
	Status
	Config string `json:"config"` // the hash that they should run
}

// Besides components, Node.Awaited has HostPrefix with the name of each host whose pod starts, or AllHosts if
// the hosts are not known.
const (
	HostPrefix = "host/"
	AllHosts   = "hosts"
)

// listUnexaminedHosts names the hosts that have no ready pod but are no problem yet, and the silent agents.
func (f *Status) listUnexaminedHosts() []string {
	var starting, uninformed, silent []string
	for i := range f.Nodes {
		for _, id := range f.Nodes[i].Awaited {
			if host, ok := strings.CutPrefix(id, HostPrefix); ok {
				starting = append(starting, host)
			} else if id == AllHosts {
				uninformed = append(uninformed, f.Nodes[i].Name)
			}
		}
	}
	if f.Agents != nil {
		for _, s := range f.Agents.Silent {
			silent = append(silent, s.Name+" ("+s.Reason+")")
		}
	}

	return slices.Concat(
		describeNames("no pod is ready yet on host %s", NewNodeSet(starting...).Names()),
		describeNames("the hosts of the DaemonSet are not known to %s", uninformed),
		describeNames("agents were not examined, because there is no answer from %s", silent),
	)
}
