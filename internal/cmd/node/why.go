package node

import (
	"context"
	"sync"

	"github.com/divvy-collector/divvy/internal/base/configdiff"
	"github.com/divvy-collector/divvy/internal/fleet/trail"
	"github.com/divvy-collector/divvy/internal/try/plan"
	"github.com/divvy-collector/divvy/internal/try/why"
)

// newFollower returns the function that answers divvy fleet why on this node. It runs one query at a time,
// which bounds the requests to targets.
func (c *Collector) newFollower() func(context.Context, trail.Query) trail.Report {
	var mu sync.Mutex
	return func(ctx context.Context, q trail.Query) trail.Report {
		mu.Lock()
		defer mu.Unlock()

		node := why.Node{
			Pipeline: c.pipeline,
			Model:    plan.NewModel(configdiff.Block{}, c.listInstances()),
			Status:   c.reporter.Node(),
			View:     c.cluster.view().Load(),
			Targets:  c.inventory.listTargets(),
			Logs:     c.inventory.listLogSources(),
			Series:   c.inventory.listSnapshots(""),
		}
		return why.Follow(ctx, node, q)
	}
}
