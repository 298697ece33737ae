package cli

import (
	"encoding/hex"
	"os"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/cmd/divvy/fleet"
	"github.com/divvy-collector/divvy/internal/cmd/configfile"
	"github.com/divvy-collector/divvy/internal/cmd/node"
	"github.com/divvy-collector/divvy/internal/try/plan"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// newFleetCommand returns divvy fleet.
func newFleetCommand(con console) *cobra.Command {
	cfg := node.DefaultConfig(con.variant)
	cfg.Stability = component.Experimental // the flags of the nodes are not known

	cmd := fleet.New(fleet.Config{
		Out:    con.out,
		Err:    con.err,
		Getenv: os.Getenv,
		Evaluate: func(path string, running plan.State) (plan.Model, error) {
			return evaluateForPlan(con, cfg, path, running)
		},
		HashConfig: hashConfigAt,
	})

	planCommand, _, _ := cmd.Find([]string{"plan"})
	addLanguageFlags(planCommand, &cfg)
	return cmd
}

// hashConfigAt returns the hash of the configuration in a file or a directory.
func hashConfigAt(path string) (string, error) {
	sources, err := configfile.ReadSources(path)
	if err != nil {
		return "", err
	}

	sum := pipeline.Hash(sources)
	return hex.EncodeToString(sum[:]), nil
}
