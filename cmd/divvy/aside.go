package main

import (
	"context"
	"errors"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/aside"
	"github.com/divvy-collector/divvy/internal/probe"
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
		Mode:       c.cfg.Cluster.StandAside,
		Node:       c.node,
		ConfigHash: c.configHash,
		Lists:      c.summarizeLists,
		Targets:    c.yieldSharedTargets,
		Connect:    c.connectToTarget,
		Log:        c.log,
		Registry:   c.registry,
	})
	c.node.Answer(aside.RequestKind, m.Answer)
	return m
}

// summarizeLists returns the lists of the components that share targets or logs.
func (c *Collector) summarizeLists() map[string]aside.List {
	lists := map[string]aside.List{}
	for id, l := range pipeline.Powers[component.Lister](c.pipeline) {
		if census := l.Census(); census.Clustered {
			lists[id] = aside.List{Digest: census.Digest, Count: census.Count, Changed: census.Changed}
		}
	}
	return lists
}

func (c *Collector) yieldSharedTargets(yield func(aside.Target, aside.Result) bool) {
	oldest := time.Now().Add(-aside.RecentScrapes)
	for t := range c.reporter.SharedTargets() {
		result := aside.Succeeded
		if t.At.Before(oldest) {
			result = aside.NotScraped
		} else if t.Health == status.Down {
			result = aside.Failed
		}
		if !yield(aside.Target{Component: t.Component, Key: t.Key}, result) {
			return
		}
	}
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
	if prober, ok := pipeline.PowerOf[component.Prober](c.pipeline, id); ok {
		if p := prober.NewProbe(key); p != nil {
			return p, nil
		}
	}
	return nil, errUnknownTarget
}
