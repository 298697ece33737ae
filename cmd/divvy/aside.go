package main

import (
	"context"
	"errors"
	"path"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/clients/probe"
	"github.com/divvy-collector/divvy/internal/fleet/aside"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
)

var errUnknownTarget = errors.New("the node does not list this target")

// newMonitor returns the monitor that makes this node stand aside, or nil without a cluster.
func (c *Collector) newMonitor() *aside.Monitor {
	if c.node == nil {
		return nil
	}
	m := aside.New(aside.Config{
		Mode:      c.cfg.Cluster.StandAside,
		Node:      c.node,
		Discovery: c.describeDiscovery,
		Targets:   c.yieldSharedTargets,
		Connect:   c.connectToTarget,
		Log:       c.log,
		Registry:  c.registry,
	})
	c.node.Answer(aside.RequestKind, m.Answer)
	return m
}

// listSharedCensuses returns the censuses of the components that share targets or logs,
// except where the lists differ by design.
func (c *Collector) listSharedCensuses() (list []status.Census) {
	for id, l := range pipeline.ComponentsAs[component.Lister](c.pipeline) {
		if census := l.Census(); census.Clustered && !c.hasPartialTargets(id) {
			census.Component = id
			list = append(list, census)
		}
	}
	return list
}

// describeDiscovery returns the parts of this node's report that are about its targets.
func (c *Collector) describeDiscovery() aside.Report {
	r := aside.Report{Config: c.configHash(), Lists: map[string]aside.List{}}
	for _, census := range c.listSharedCensuses() {
		r.Lists[census.Component] = aside.List{Digest: census.Digest, Count: census.Count, Changed: census.Changed}
	}
	for id, h := range pipeline.ComponentsAs[interface{ Health() component.Health }](c.pipeline) {
		name := path.Base(id) // without its module
		discovers := strings.HasPrefix(name, "discovery.") || strings.HasPrefix(name, "prometheus.operator.")
		if discovers && h.Health().State == component.Unhealthy {
			r.Failing = append(r.Failing, id)
		}
	}
	for _, d := range pipeline.ComponentsAs[interface{ RefreshInterval() time.Duration }](c.pipeline) {
		r.Refresh = max(r.Refresh, d.RefreshInterval())
	}
	return r
}

func (c *Collector) yieldSharedTargets(yield func(aside.Target, aside.Result) bool) {
	now, view := time.Now().Round(0), c.node.View().Load()
	oldest := now.Add(-aside.RecentScrapes)
	for t := range c.reporter.SharedTargets() {
		result := aside.Succeeded
		if t.At.Before(oldest) {
			result = aside.NotScraped
		} else if t.Health == status.Down {
			result = aside.Failed
		}
		target := aside.Target{Component: t.Component, Key: t.Key}
		if view.SharesDiscovery(now) {
			target.Witness = findWitness(view, t.Spot(), c.cfg.Cluster.Node.Name, now)
		}
		if !yield(target, result) {
			return
		}
	}
}

// findWitness returns a peer that lists a target although discovery is shared.
func findWitness(view owner.View, spot owner.Spot, self string, now time.Time) string {
	m, _ := view.OwnerOf(spot, now)
	if m.Name == self {
		m, _ = view.HeirOf(spot, now)
	}
	return m.Name
}

func (c *Collector) connectToTarget(ctx context.Context, t aside.Target) error {
	p, err := c.newProbe(t.Component, t.Key)
	if err != nil {
		return err
	}
	return p.Connect(ctx)
}

// tryTarget fetches a target once, for a user.
func (c *Collector) tryTarget(ctx context.Context, id string, key owner.Key) status.Scrape {
	p, err := c.newProbe(id, key)
	if err != nil {
		return status.Scrape{Err: err.Error()}
	}
	return p.Fetch(ctx)
}

func (c *Collector) newProbe(id string, key owner.Key) (*probe.Target, error) {
	if prober, ok := pipeline.ComponentAs[component.Prober](c.pipeline, id); ok {
		if p := prober.NewProbe(key); p != nil {
			return p, nil
		}
	}
	return nil, errUnknownTarget
}
