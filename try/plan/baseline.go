package plan

import (
	"regexp"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/try/rules"
)

// hostValue matches the expressions whose values depend on the machine.
var hostValue = regexp.MustCompile(`\benv\(|\bconstants\.`)

// keepHostValues gives unchanged expressions the values that they have on the node. The baseline has
// the node's text and this machine's environment, so it shows which differences the environment causes.
func (p *Plan) keepHostValues(before, after graph, next Model) {
	if next.Baseline == nil {
		return
	}

	baseline := next.Baseline.buildGraph()
	for id, c := range after {
		if hasChangedImport(before[id], baseline[id], c) {
			return
		}
	}

	hasModules := slices.ContainsFunc(next.Components, func(c Component) bool { return c.ID != findRoot(c.ID) })
	if !hasModules && !hostValue.MatchString(next.Text.String()) {
		return
	}

	for _, c := range next.Components {
		old, local := before[c.ID], baseline[c.ID]
		if old == nil || local == nil || local.isUnknown || c.isUnknown {
			continue
		}

		p.keepTargets(old, local, after[c.ID])
		keepRules(old, local, after[c.ID])
		after[c.ID].keepsQueues = slices.Equal(local.queues, c.queues) && !p.hasChangedEndpoint(old, &c)
	}
}

// hasChangedImport reports whether a component is in an imported module that differs from the node's.
// The baseline then has the new module, too.
func hasChangedImport(old, local, c *Component) bool {
	if local == nil || c.ID == findRoot(c.ID) {
		return false
	}
	return old == nil || (local.Fingerprint == c.Fingerprint && old.Fingerprint != c.Fingerprint)
}

// queueArgument matches an endpoint, and those of its arguments that name its queue.
var queueArgument = regexp.MustCompile(`^endpoint(?: \d+)?( > url| > name)?$`)

// hasChangedEndpoint reports whether a change in the text may rename or remove a queue of c. In a
// module, any change may affect a URL that is missing.
func (p *Plan) hasChangedEndpoint(old, c *Component) bool {
	if c.ID != findRoot(c.ID) {
		return (c.isUnknown || c.lacksURL) && p.isChanged(old, c)
	}

	return slices.ContainsFunc(p.Changes, func(change configdiff.Change) bool {
		match := queueArgument.FindStringSubmatch(change.Argument)
		if change.Component != c.ID || match == nil {
			return false
		}

		isNewEndpoint := match[1] == "" && change.Before == ""
		return !isNewEndpoint
	})
}

// keepTargets replaces the targets that exist only in this environment by those that only the node has.
func (p *Plan) keepTargets(old, local, c *Component) {
	onlyHere := subtractTargets(local.Targets, old.Targets)
	onlyThere := subtractTargets(old.Targets, local.Targets)
	if len(subtractTargets(onlyHere, c.Targets)) > 0 {
		return // the change affects them
	}
	c.Targets = append(subtractTargets(c.Targets, onlyHere), subtractTargets(onlyThere, c.Targets)...)

	mayChangeTargets := slices.ContainsFunc(p.Changes, func(change configdiff.Change) bool {
		isOwn := change.Component == findRoot(c.ID) && change.Argument == "targets"
		return isOwn || strings.HasPrefix(change.Component, "discovery.")
	})
	if mayChangeTargets && len(onlyThere) > len(onlyHere) {
		p.addGap("Some targets of %s exist only in the node's environment, so the effect on them is not computed; "+
			"set the node's environment variables.", c.ID)
	}
}

// subtractTargets returns the targets of a that b lacks.
func subtractTargets(a, b []telemetry.Target) []telemetry.Target {
	isInB := map[uint64]bool{}
	for _, t := range b {
		isInB[t.Hash()] = true
	}
	return slices.DeleteFunc(slices.Clone(a), func(t telemetry.Target) bool { return isInB[t.Hash()] })
}

// keepRules replaces each rule that the baseline has by the node's version of it.
func keepRules(old, local, c *Component) {
	oldRules, localRules := slices.Concat(old.Rules...), slices.Concat(local.Rules...)
	if len(oldRules) != len(localRules) {
		return
	}

	for _, list := range c.Rules {
		for i, rule := range list {
			at := slices.IndexFunc(localRules, func(other *rules.Rule) bool { return other.Line() == rule.Line() })
			if at >= 0 {
				list[i] = oldRules[at]
			}
		}
	}
}
