package cli

import (
	"encoding/hex"
	"os"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/cmd/divvy/fleetcmd"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/try/plan"
)

// newFleetCommand returns divvy fleet.
func newFleetCommand(con console) *cobra.Command {
	cfg := node.DefaultConfig(con.variant)
	cfg.Stability = component.Experimental // the flags of the nodes are not known

	cmd := fleetcmd.New(fleetcmd.Config{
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
