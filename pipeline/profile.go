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
		profile = profile.Include(p.describe(d), d.receivesItems())
	}

	p[n] = profile
	return profile
}

// receivesItems reports whether the dependants of n send data to it, instead of reading its exports.
func (n *node) receivesItems() bool {
	return n.inst != nil && n.Kind.Role.PassesItems() && n.Kind.Data != live.Targets
}
