package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/plan"
)

// listInstances returns the running components, without modules.
func (c *Collector) listInstances() (instances []plan.Instance) {
	for _, s := range c.pipeline.Components() {
		_, isModule := s.Exports.(map[string]any)
		if isModule || len(s.ModuleIDs) > 0 || strings.HasPrefix(s.Name, "import.") {
			continue
		}

		instances = append(instances, plan.Instance{
			ID:          s.ID,
			Kind:        s.Name,
			Fingerprint: c.pipeline.Fingerprints()[s.ID],
			Arguments:   s.Arguments,
			Exports:     s.Exports,
		})
	}
	return instances
}

// describeState returns the running fleet for divvy fleet plan.
func (c *Collector) describeState(ctx context.Context) plan.State {
	state := plan.State{Model: plan.NewModel(c.loader.readConfigText(), c.listInstances()), Node: c.cfg.Cluster.Node.Name}
	state.Fingerprints = c.pipeline.Fingerprints()
	state.Checksums = plan.SumSecrets(configdiff.Parse(c.loader.loadedSources()), state.Text)

	fleet := c.reporter.Fleet(ctx)
	state.Nodes = len(fleet.Nodes) + len(fleet.Silent)
	for _, n := range fleet.Nodes {
		state.Queues = append(state.Queues, n.Queues...)
		if n.Config.Hash != c.loader.configHash() {
			state.Notes = append(state.Notes, fmt.Sprintf("Node %s runs another configuration than %s.", n.Name, state.Node))
		}
	}
	state.SharesDiscovery = fleet.SharesDiscovery
	if fleet.SharesDiscovery {
		state.Notes = append(state.Notes, "Discovery is shared, so the plan has only the targets that "+state.Node+" knows.")
	}

	// The query is valid, and the intervals of a silent node count as unknown.
	survey, _, _ := c.reporter.SurveySeries(ctx, volume.SurveyQuery{Schedules: true})
	state.AddSchedules(survey.Schedules)

	series, silent := c.reporter.SampleSeries(ctx)
	state.SetSilent(silent)
	state.Series = series
	return state
}
