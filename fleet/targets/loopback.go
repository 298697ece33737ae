package targets

import (
	"fmt"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// listLoopbackNotes returns a note for each component that shares a loopback target among several hosts. Only
// one of them is then monitored, and which one changes with the cluster.
func listLoopbackNotes(inv inventory, peers []fleet.Peer) (notes []condition.Condition) {
	peers = slices.DeleteFunc(peers, func(p fleet.Peer) bool { return p.Gone })
	if !slices.ContainsFunc(peers, func(p fleet.Peer) bool { return fleet.FindHost(p.Addr) != fleet.FindHost(peers[0].Addr) }) {
		return nil
	}

	for i := range inv.sets {
		targets := inv.sets[i].targets
		first := slices.IndexFunc(targets, isSharedLoopback)
		if first < 0 {
			continue
		}

		detail := fmt.Sprintf("%s is a loopback address, but only one host scrapes it: "+
			"to monitor each host, scrape it in a component without clustering", targets[first].URL)
		notes = append(notes, condition.Condition{Code: condition.Remark, Component: targets[first].Component, Detail: detail})
	}
	return notes
}

func isSharedLoopback(t status.Target) bool {
	isShared := t.Clustered && !t.Own
	isProbe := strings.Contains(t.URL, "target=") // the exporter of any host can make it
	return isShared && !isProbe && strings.HasPrefix(t.URL, "http") && duplicates.IsLoopback(t.URL)
}
