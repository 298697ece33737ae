package cli

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry/redact"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// evaluateForPlan evaluates a new configuration with the targets of the running one.
func evaluateForPlan(con console, cfg node.Config, path string, running plan.State) (plan.Model, error) {
	config, err := loadOffline(con, cfg, path, running.ListFetched())
	if errors.Is(err, configfile.ErrReported) {
		return plan.Model{}, errors.New("the new configuration is invalid")
	}
	if err != nil {
		return plan.Model{}, err
	}

	model := plan.DescribeConfig(cfg.Files.ParseMasked(config.sources, config.secrets), config.Config)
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
func evaluateBaseline(cfg node.Config, path string, running plan.State, text configdiff.Block) *plan.Model {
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
