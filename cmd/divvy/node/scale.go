package node

import (
	"context"
	"errors"
	"runtime"

	"github.com/divvy-collector/divvy/fleet/autoscale"
)

// newScaleMonitor returns the monitor that computes the needed nodes, or nil without a cluster.
func (m *clusterMember) newScaleMonitor() *autoscale.Monitor {
	if m.node == nil {
		return nil
	}

	monitor := autoscale.New(autoscale.Config{
		Self:    m.cfg.Node.Name,
		Limit:   m.budget.SeriesLimit(),
		Period:  m.cfg.balanceInterval,
		View:    m.node.View(),
		Heap:    func() int64 { return int64(readLiveHeap()) },
		Collect: runtime.GC,
		Costs:   m.inventory.listCosts,
		Listed:  m.inventory.countListedTargets,
		Behind:  m.inventory.measureRemovalBacklog,
		Settle:  m.adviser.SettleTime,
		Peers:   m.node.PeerNames,
		Ask: func(ctx context.Context, node string, request []byte) ([]byte, error) {
			return m.node.Ask(ctx, node, autoscale.RequestKind, request)
		},
	})
	m.registry.MustRegister(monitor)
	m.node.Answer(autoscale.RequestKind, monitor.Answer)
	return monitor
}

// loadScale returns the number of nodes that the cluster needs, or the reason why it is not known.
func (m *clusterMember) loadScale() (autoscale.Result, error) {
	if m.node == nil {
		return autoscale.Result{}, errors.New("this node shares no targets; start it with --cluster.enabled")
	}
	return m.scale.Result()
}

// countListedTargets returns the number of targets that the components have discovered.
func (inv *inventory) countListedTargets() (count int) {
	for _, targetSummary := range inv.listTargetSummaries() {
		count += targetSummary.Count
	}
	return count
}
