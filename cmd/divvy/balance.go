package main

import (
	"context"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet/balance/advice"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// balanceKind is the kind of the requests between advisers.
const balanceKind = "balance"

// newAdviser returns the adviser that balances the load of the cluster, or nil without a cluster.
func (c *Collector) newAdviser() *advice.Adviser {
	if c.node == nil {
		return nil
	}
	a := advice.New(advice.Config{
		Self:       c.cfg.Cluster.Node.Name,
		Mode:       c.cfg.Cluster.Balance,
		Interval:   c.cfg.Cluster.balanceInterval,
		View:       c.node.View(),
		Costs:      c.listCosts,
		Behind:     c.measureBacklog,
		Fault:      c.describeFault,
		Census:     c.listSharedCensuses,
		Capacity:   containerMemory,
		ConfigHash: c.configHash,
		Used:       usedMemory,
		Name:       c.describeKey,
		Peers:      c.listBalancePeers,
		Ask: func(ctx context.Context, node string, request []byte) ([]byte, error) {
			return c.node.Ask(ctx, node, balanceKind, request)
		},
		LendTokens: c.node.LendTokens,
		Log:        c.log,
		Registry:   c.registry,
	})
	c.node.Answer(balanceKind, a.Answer)
	return a
}

// measureBacklog returns how long the oldest undelivered item of this node has been queued.
func (c *Collector) measureBacklog() (behind time.Duration) {
	for _, e := range c.listEndpoints() {
		behind = max(behind, e.Behind)
	}
	return behind
}

// listBalancePeers returns the live nodes, and whether each supports loans.
func (c *Collector) listBalancePeers() (list []advice.Peer) {
	for _, p := range c.node.Peers() {
		list = append(list, advice.Peer{Name: p.Name, Lends: p.Entry.Loans.Seq > 0})
	}
	return list
}

// describeKey returns a display name for the target, log or host with the given key, and the unit
// of its data.
func (c *Collector) describeKey(key owner.Key) (name, unit string) {
	for _, n := range pipeline.ComponentsAs[component.Namer](c.pipeline) {
		if name := n.NameOf(key); name != "" {
			return "the log of " + name, status.Lines
		}
	}
	for _, t := range c.listTargets() {
		switch {
		case owner.HostKey(t.Place.Location().Host) == key:
			return "the set of pods on " + t.Place.Location().Host, ""
		case t.Key != key && t.Fetch != key:
		case strings.HasPrefix(t.Component, "pyroscope."):
			return t.URL, "profiles"
		default:
			return t.URL, ""
		}
	}
	return "a target that is gone", ""
}
