package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/internal/base/configdiff"
	"github.com/divvy-collector/divvy/internal/telemetry/redact"
	"github.com/divvy-collector/divvy/internal/telemetry/volume"
	"github.com/divvy-collector/divvy/internal/try/plan"
	"github.com/divvy-collector/divvy/internal/try/sandbox"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/web"
)

// parseMasked returns the text of a configuration without its secrets.
func parseMasked(sources map[string][]byte, secrets *redact.Set) (text configdiff.Block) {
	encoded, _ := json.Marshal(configdiff.Parse(web.Veil(secretTypes(), sources)))
	_ = json.Unmarshal(web.HidePasswords(secrets.Mask(encoded)), &text) // as a response of the API is masked
	return text
}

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

// evaluateForPlan evaluates a new configuration with the targets of the running one.
func evaluateForPlan(con console, cfg Config, path string, running plan.State) (plan.Model, error) {
	config, err := loadOffline(con, cfg, path, running.ListFetched())
	if errors.Is(err, errReported) {
		return plan.Model{}, errors.New("the new configuration is invalid")
	}
	if err != nil {
		return plan.Model{}, err
	}

	model := plan.DescribeConfig(parseMasked(config.sources, config.secrets), config.Config)
	model.Fingerprints = pipeline.ComputeFingerprints(config.sources)
	model.Checksums = plan.SumSecrets(configdiff.Parse(config.sources), model.Text)
	model.Baseline = evaluateBaseline(cfg, path, running, unmaskUnchanged(running, model, config.sources))

	model.Missing = listMissingValues(configdiff.Compare(running.Text, model.Text))
	if len(model.Missing) > 0 {
		model.Notes = []string{"The node's values of these are not known here, " +
			"so the effects of changed expressions that use them may not be real: " + strings.Join(model.Missing, ", ") + "."}
	}
	return model, nil
}

// unmaskUnchanged returns the running text, in which the blocks that next shares have their real strings.
func unmaskUnchanged(running plan.State, next plan.Model, sources map[string][]byte) configdiff.Block {
	text := running.Text
	text.Blocks = slices.Clone(text.Blocks)
	for _, block := range configdiff.Parse(sources).Blocks {
		hash := running.Fingerprints[block.Name]
		at := slices.IndexFunc(text.Blocks, func(b configdiff.Block) bool { return b.Name == block.Name })
		if at >= 0 && hash != "" && hash == next.Fingerprints[block.Name] {
			text.Blocks[at] = block
		}
	}
	return text
}

// evaluateBaseline evaluates the text of the running configuration as if it were at path. It returns
// nil if that fails.
func evaluateBaseline(cfg Config, path string, running plan.State, text configdiff.Block) *plan.Model {
	language := describeLanguage(path, cfg)
	language.Secrets = redact.NewSet()
	sources := map[string][]byte{path: []byte(text.FormatSource())}

	config, err := sandbox.Load(language, sources, running.ListFetched())
	if err != nil {
		return nil
	}
	return new(plan.DescribeConfig(running.Text, config))
}

var hostValue = regexp.MustCompile(`\benv\("(\w+)"\)|constants\.hostname`)

// listMissingValues returns the expressions in changes that read the host name or an unset environment variable.
func listMissingValues(changes []configdiff.Change) (list []string) {
	for _, change := range changes {
		for _, m := range hostValue.FindAllStringSubmatch(change.Before+" "+change.After, -1) {
			if os.Getenv(m[1]) == "" && !slices.Contains(list, m[0]) {
				list = append(list, m[0])
			}
		}
	}
	return list
}
