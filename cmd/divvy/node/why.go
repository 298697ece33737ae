package node

import (
	"context"
	"sync"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/why"
)

// newFollower returns the function that answers divvy fleet why on this node. It runs one query at a time,
// which bounds the requests to targets.
func (c *Collector) newFollower() func(context.Context, explain.Query) explain.Report {
	var mu sync.Mutex
	return func(ctx context.Context, q explain.Query) explain.Report {
		mu.Lock()
		defer mu.Unlock()

		node := why.Node{
			Pipeline: c.pipeline,
			Model:    plan.NewModel(configdiff.Block{}, c.listInstances()),
			Status:   c.reporter.Node(),
			View:     c.cluster.view().Load(),
			Targets:  c.inventory.listTargets(),
			Logs:     c.inventory.listLogSources(),
		}
		return why.Follow(ctx, node, q)
	}
}
