package fleetcmd

import (
	"fmt"
	"slices"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/statusdiff"
)

// This file applies the criteria to the agents of a cluster, as a second fleet.

// forAgents returns the criteria for the agents. The cluster's configuration determines theirs.
func (c criteria) forAgents(agents *fleet.Agents) criteria {
	c.config = agents.Config
	if c.hasAgentBaseline() {
		c.baseline = &c.baseline.Agents.Status
	} else {
		c.baseline = nil
	}
	return c
}

func (c criteria) hasAgentBaseline() bool {
	return c.baseline != nil && c.baseline.Agents != nil && len(c.baseline.Agents.Nodes) > 0
}

// judgeWithAgents returns the judgement of a cluster together with that of its agents.
func (c criteria) judgeWithAgents(f fleet.Status) judgement {
	j := c.judge(f)
	if f.Agents == nil {
		return j
	}

	ofAgents := c.forAgents(f.Agents).judge(f.Agents.Status)
	merge := func(own, others []fleet.Problem) []fleet.Problem {
		list := slices.Concat(own, markAgents(others))
		statusdiff.SortBySeverity(list)
		return list
	}

	return judgement{
		failing: merge(j.failing, ofAgents.failing),
		minor:   merge(j.minor, ofAgents.minor),
		known:   merge(j.known, ofAgents.known),
		pending: slices.Concat(j.pending, ofAgents.pending),
	}
}

// markAgents changes the texts, because the cluster has components of the same names.
func markAgents(list []fleet.Problem) []fleet.Problem {
	for i := range list {
		list[i].Text = "agents: " + list[i].Text
		list[i].Cause = "on agents, " + list[i].Cause
	}
	return list
}

// awaitAgents returns the first result of await for the agents of a cluster, if it has any.
func (c criteria) awaitAgents(f fleet.Status, await func(criteria, fleet.Status) string) string {
	if f.Agents == nil || slices.Contains(c.unknown, "agents") {
		return ""
	}

	c = c.forAgents(f.Agents)
	silent := slices.DeleteFunc(slices.Clone(f.Agents.Silent), func(s fleet.Silent) bool { return c.wasSilent(s.Name) })
	if len(silent) > 0 {
		var names []string
		for _, s := range silent {
			names = append(names, s.Name)
		}
		return fmt.Sprintf("the agents: %s to respond (%s)", humanize.List(names), silent[0].Reason)
	}

	// The cluster awaits the hosts whose agents are not ready.
	if awaited := await(c, f.Agents.Status); awaited != "" && len(f.Agents.Nodes) > 0 {
		return "the agents: " + awaited
	}
	return ""
}
