package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// newSharing returns the node for which shared discovery works, or nil without a cluster.
func (m *clusterMember) newSharing() *owner.HostWatcher {
	if m.node == nil {
		return nil
	}

	return &owner.HostWatcher{
		Name:   m.cfg.Node.Name,
		View:   m.node.View(),
		Linger: m.inventory.computeLinger,
		Preview: func() (owner.View, bool) {
			if m.node.Stage() == roster.Viewing && !m.topology.IsSettled() {
				return owner.View{}, false
			}
			return m.node.Preview()
		},
	}
}

// minLinger is the time that a handover may take beyond the two slots in which it begins.
const minLinger = 15 * time.Second

func (inv *inventory) computeLinger() time.Duration {
	var longest time.Duration
	for _, targetSummary := range inv.listTargetSummaries() {
		if inv.hasPartialTargets(targetSummary.Component) {
			longest = max(longest, targetSummary.Interval)
		}
	}
	return minLinger + 2*longest
}

// publishSharing announces to the cluster whether discovery is shared, until ctx is done. Exports
// and modules can change that without a reload.
func (m *clusterMember) publishSharing(ctx context.Context) {
	for backoff.Sleep(ctx, time.Second) {
		m.node.SetSharing(m.inventory.pipeline.SharesDiscovery())
	}
}

// describeFault returns why this node must not get loans, or "".
func (m *clusterMember) describeFault() string {
	for id, d := range m.inventory.pipeline.ComponentsAs[component.SharedDiscoverer]() {
		if s := d.SharingStatus(); s.IsUnfit {
			return fmt.Sprintf("%s cannot list the pods of further hosts: %v", id, s.Err)
		}
	}
	return m.monitor.DescribeFault()
}

// listUnlistedHosts returns the hosts that this node owns and whose pods it has not listed.
func (m *clusterMember) listUnlistedHosts() (hosts []string) {
	view := m.node.View().Load()
	now := time.Now().Round(0)

	for _, d := range m.inventory.pipeline.ComponentsAs[component.SharedDiscoverer]() {
		for _, host := range d.SharingStatus().Unlisted {
			hostOwner, ok := view.OwnerOf(owner.HostLocator(host), now)
			if ok && hostOwner.Name == m.cfg.Node.Name && !hostOwner.Peer {
				hosts = append(hosts, host)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(hosts)))
}

// newTopology returns the watcher of zones, or nil without a cluster.
func (m *clusterMember) newTopology() build.ZoneWatcher {
	if m.node == nil {
		return nil
	}

	node := &m.cfg.Node
	return m.variant.NewZoneWatcher(build.ZoneConfig{
		Node:     m.node,
		Pipeline: m.inventory.pipeline,
		Location: owner.Location{Zone: node.Zone, Host: node.Host},
		Locality: node.Locality,
		HostName: HostName(),
		IsInPod:  isInPod(),
		Log:      m.log,
	})
}
