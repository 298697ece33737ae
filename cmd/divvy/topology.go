package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/base/backoff"
	"github.com/divvy-collector/divvy/internal/fleet/hostshare"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// topologyID stands for the topology watcher among the IDs of the components that a node waits for.
const topologyID = "the zones of the Kubernetes nodes"

// listUnprimed returns the IDs of the components that are not ready for their share of the work,
// and topologyID until the zones are known.
func (c *Collector) listUnprimed() []string {
	ids := c.pipeline.Unprimed()
	if !c.topology.IsSettled() {
		ids = append(ids, topologyID)
	}
	return ids
}

// isPrimed reports whether an ID from a peer's listUnprimed is primed on this node.
func (c *Collector) isPrimed(id string) bool {
	if id == topologyID {
		return c.cfg.Cluster.Node.Locality != owner.LocalityOff && c.topology.IsSettled()
	}
	return c.pipeline.Primed(id)
}

// newSharing returns the node for which shared discovery works, or nil without a cluster.
func (c *Collector) newSharing() *hostshare.Node {
	if c.node == nil {
		return nil
	}
	return &hostshare.Node{
		Name: c.cfg.Cluster.Node.Name, View: c.node.View(), Linger: c.computeLinger,
		Preview: func() (owner.View, bool) {
			if c.node.Stage() == roster.Viewing && !c.topology.IsSettled() {
				return owner.View{}, false
			}
			return c.node.Preview()
		},
	}
}

// minLinger is the time that a handover may take beyond the two slots in which it begins.
const minLinger = 15 * time.Second

func (c *Collector) computeLinger() time.Duration {
	var longest time.Duration
	for _, census := range c.listCensuses() {
		if c.hasPartialTargets(census.Component) {
			longest = max(longest, census.Interval)
		}
	}
	return minLinger + 2*longest
}

// hasPartialTargets reports whether a component is configured to list only a part of the targets.
func (c *Collector) hasPartialTargets(id string) bool {
	sharer, ok := pipeline.ComponentAs[component.DiscoverySharer](c.pipeline, id)
	return ok && sharer.SharesDiscovery() || c.pipeline.HasPartialTargets(id)
}

// publishSharing announces to the cluster whether discovery is shared, until ctx is done. Exports
// and modules can change that without a reload.
func (c *Collector) publishSharing(ctx context.Context) {
	for backoff.Sleep(ctx, time.Second) {
		c.node.SetSharing(c.pipeline.SharesDiscovery())
	}
}

// describeFault returns why this node must not get loans, or "".
func (c *Collector) describeFault() string {
	for id, d := range pipeline.ComponentsAs[component.SharedDiscoverer](c.pipeline) {
		if s := d.SharingStatus(); s.IsUnfit {
			return fmt.Sprintf("%s cannot list the pods of further hosts: %v", id, s.Err)
		}
	}
	return c.monitor.DescribeFault()
}

// listUnlistedHosts returns the hosts that this node owns and whose pods it has not listed.
func (c *Collector) listUnlistedHosts() (hosts []string) {
	view, now := c.node.View().Load(), time.Now().Round(0)
	for _, d := range pipeline.ComponentsAs[component.SharedDiscoverer](c.pipeline) {
		for _, host := range d.SharingStatus().Unlisted {
			if m, ok := view.OwnerOf(owner.HostSpot(host), now); ok && m.Name == c.cfg.Cluster.Node.Name && !m.Peer {
				hosts = append(hosts, host)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(hosts)))
}
