package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/cmd/divvy/fleet"
	"github.com/divvy-collector/divvy/internal/try/plan"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// newFleetCommand returns divvy fleet.
func newFleetCommand(con console) *cobra.Command {
	cfg := DefaultConfig()
	cfg.Stability = component.Experimental // the flags of the nodes are not known

	cmd := fleet.New(fleet.Config{
		Out:    con.out,
		Err:    con.err,
		Getenv: os.Getenv,
		Evaluate: func(path string, running plan.State) (plan.Model, error) {
			return evaluateForPlan(con, cfg, path, running)
		},
	})

	planCommand, _, _ := cmd.Find([]string{"plan"})
	addLanguageFlags(planCommand, &cfg)
	return cmd
}
