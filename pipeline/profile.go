package pipeline

import (
	"github.com/divvy-collector/divvy/pipeline/rename"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A profiler describes the nodes of one tree, each once.
type profiler map[*node]rename.Profile

// describe returns the Profile of n, which includes the nodes whose values it uses.
func (p profiler) describe(n *node) rename.Profile {
	profile, ok := p[n]
	if ok {
		return profile
	}

	profile = rename.DescribeBlock(n.Block)
	for _, d := range n.dependencies {
		receivesItems := d.inst != nil && d.Kind.Role.PassesItems() && d.Kind.Data != live.Targets
		profile = profile.Include(p.describe(d), receivesItems)
	}

	p[n] = profile
	return profile
}
