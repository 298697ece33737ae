package node

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/autoscale"
	"github.com/divvy-collector/divvy/fleet/balancer"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// balanceKind is the kind of the requests between advisers.
const balanceKind = "balance"

// newAdviser returns the adviser that balances the load of the cluster, or nil without a cluster.
func (m *clusterMember) newAdviser(configHash func() string) *balancer.Adviser {
	if m.node == nil {
		return nil
	}

	a := balancer.New(balancer.Config{
		Self:          m.cfg.Node.Name,
		Mode:          m.cfg.Balance,
		Interval:      m.cfg.balanceInterval,
		View:          m.node.View(),
		Costs:         m.inventory.listCosts,
		Behind:        m.inventory.measureMoveBacklog,
		Fault:         m.describeFault,
		IsStarved:     m.isShortOfCPU,
		TargetSummary: m.inventory.listSharedTargetSummaries,
		Capacity:      containerMemory,
		ConfigHash:    configHash,
		Used:          usedMemory,
		Pressure:      func() float64 { return m.scale.MeasurePressure() },
		Needed: func() int {
			result, _ := m.scale.Result()
			return result.Needed
		},
		Name:  m.inventory.describeKey,
		Peers: m.listBalancePeers,
		Ask: func(ctx context.Context, node string, request []byte) ([]byte, error) {
			return m.node.Ask(ctx, node, balanceKind, request)
		},
		LendTokens: m.node.LendTokens,
		Log:        m.log,
		Registry:   m.registry,
	})
	m.node.Answer(balanceKind, a.Answer)
	return a
}

func (inv *inventory) measureMoveBacklog() time.Duration {
	return autoscale.MeasureMoveBacklog(inv.listEndpoints(), time.Now())
}

func (inv *inventory) measureRemovalBacklog() time.Duration {
	return autoscale.MeasureRemovalBacklog(inv.listEndpoints(), time.Now())
}

// listBalancePeers returns the live nodes, and whether each supports loans.
func (m *clusterMember) listBalancePeers() (list []balancer.Peer) {
	for _, p := range m.node.Peers() {
		list = append(list, balancer.Peer{Name: p.Name, Lends: p.Entry.Loans.Seq > 0})
	}
	return list
}

// describeKey returns a display name for the target, log or host with the given key, and the unit
// of its data.
func (inv *inventory) describeKey(key owner.Key) (name, unit string) {
	for _, n := range inv.pipeline.ComponentsAs[component.Namer]() {
		if name := n.NameOf(key); name != "" {
			return "the log of " + name, status.Lines
		}
	}

	for _, t := range inv.listTargets() {
		switch {
		case owner.HostKey(t.Place.Location().Host) == key:
			return "the set of pods on " + t.Place.Location().Host, ""
		case t.Key != key && t.Fetch != key:
		case inv.pipeline.FindKind(t.Component).Data == live.Profiles:
			return t.URL, "profiles"
		default:
			return t.URL, ""
		}
	}
	return "a target that is gone", ""
}
