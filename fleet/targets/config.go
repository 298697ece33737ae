package targets

import (
	"context"
	"iter"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Config holds the sources of this node's targets. Its functions are like those of fleet.Env.
type Config struct {
	fleet.Env

	// List returns a new slice with the targets of all components.
	List func() []status.Target

	// Summaries is like List, but omits job, URL and labels if a peer scrapes the target. If it
	// is nil, it is derived from List.
	Summaries iter.Seq[status.Target]

	TargetSummary func() []status.TargetSummary // of the components that have targets; nil: derived from List
	Costs         func() []status.Cost          // of the targets that this node has scraped

	// Scrapes returns the recent scrapes of a target, the oldest first.
	Scrapes func(component string, key owner.Key) []status.Scrape

	// Discovered returns the labels of a target before the scrape relabels it, and Origins those of
	// several.
	Discovered func(component string, key owner.Key) (telemetry.Labels, bool)
	Origins    func(component string, wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels

	// Explain returns the steps by which components relabel the wanted targets.
	Explain func(wanted func(before, after telemetry.Labels) bool) []status.Relabelling

	// HasPartialTargets reports whether a component gets its targets from shared discovery.
	HasPartialTargets func(component string) bool

	// Try fetches a target once from this node, and discards the response.
	Try func(ctx context.Context, component string, key owner.Key) status.Scrape
}
