package node

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/standaside"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/reachability"
	"github.com/divvy-collector/divvy/telemetry/status"
)

var errUnknownTarget = errors.New("the node does not list this target")

// newMonitor returns the monitor that makes this node stand aside, or nil without a cluster.
func (m *clusterMember) newMonitor(reporter *report.Reporter, configHash func() string) *standaside.Monitor {
	if m.node == nil {
		return nil
	}

	monitor := standaside.New(standaside.Config{
		Mode:      m.cfg.StandAside,
		Node:      m.node,
		Discovery: func() standaside.Report { return m.inventory.describeDiscovery(configHash()) },
		Targets:   m.listSharedTargets(reporter),
		Connect:   m.inventory.connectToTarget,
		Log:       m.log,
		Registry:  m.registry,
	})
	m.node.Answer(standaside.RequestKind, monitor.Answer)
	return monitor
}

// describeDiscovery returns the parts of this node's report that are about its targets.
func (inv *inventory) describeDiscovery(configHash string) standaside.Report {
	r := standaside.Report{Config: configHash, Lists: map[string]standaside.List{}}
	for _, targetSummary := range inv.listSharedTargetSummaries() {
		r.Lists[targetSummary.Component] = standaside.List{Digest: targetSummary.Digest, Count: targetSummary.Count, Changed: targetSummary.Changed}
	}

	for id, h := range inv.pipeline.ComponentsAs[interface{ Health() component.Health }]() {
		discovers := inv.pipeline.FindKind(id).Traits.Has(component.Discovers)
		if discovers && h.Health().State == component.Unhealthy {
			r.Failing = append(r.Failing, id)
		}
	}

	for _, d := range inv.pipeline.ComponentsAs[interface{ RefreshInterval() time.Duration }]() {
		r.Refresh = max(r.Refresh, d.RefreshInterval())
	}
	return r
}

// listSharedTargets returns an iterator over the shared targets, with the result of their last scrape.
func (m *clusterMember) listSharedTargets(reporter *report.Reporter) iter.Seq2[standaside.Target, standaside.Result] {
	return func(yield func(standaside.Target, standaside.Result) bool) {
		now := time.Now().Round(0)
		view := m.node.View().Load()
		oldest := now.Add(-standaside.RecentScrapes)

		for t := range reporter.Local.ListShared() {
			result := standaside.Succeeded
			if t.At.Before(oldest) {
				result = standaside.NotScraped
			} else if t.Health == status.Down {
				result = standaside.Failed
			}

			target := standaside.Target{Component: t.Component, Key: t.Key}
			if view.SharesDiscovery(now) {
				target.Witness = findWitness(view, t.Locator(), m.cfg.Node.Name, now)
			}
			if !yield(target, result) {
				return
			}
		}
	}
}

// findWitness returns a peer that lists a target although discovery is shared.
func findWitness(view owner.View, locator owner.Locator, self string, now time.Time) string {
	m, _ := view.OwnerOf(locator, now)
	if m.Name == self {
		m, _ = view.SuccessorOf(locator, now)
	}
	return m.Name
}

func (inv *inventory) connectToTarget(ctx context.Context, t standaside.Target) error {
	p, err := inv.newProbe(t.Component, t.Key)
	if err != nil {
		return err
	}
	return p.Connect(ctx)
}

// tryTarget fetches a target once, for a user.
func (inv *inventory) tryTarget(ctx context.Context, id string, key owner.Key) status.Scrape {
	p, err := inv.newProbe(id, key)
	if err != nil {
		return status.Scrape{Err: err.Error()}
	}
	return p.Fetch(ctx)
}

func (inv *inventory) newProbe(id string, key owner.Key) (*reachability.Target, error) {
	if prober, ok := inv.pipeline.ComponentAs[component.Prober](id); ok {
		if p := prober.NewProbe(key); p != nil {
			return p, nil
		}
	}
	return nil, errUnknownTarget
}
