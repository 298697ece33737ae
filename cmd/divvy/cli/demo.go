package cli

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/cmd/divvy/demo"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
)

// newDemoCommand returns divvy demo.
func newDemoCommand(con console) *cobra.Command {
	cfg := demo.Config{Nodes: 3, Targets: 60, Series: 200, Interval: 2 * time.Second}
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Watch a cluster share targets while nodes join, leave and are killed",
		Long: "Start targets, a receiver and a cluster of divvy nodes on this machine, and show their state.\n" +
			"Nodes are added, stopped and killed by a key or by a script. Every scrape and every log line\n" +
			"is numbered, and every target checks its schedule, so the demo detects lost, missed\n" +
			"and duplicate data.\n" +
			"The demo needs no other software and removes its files on exit.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := cfg.Validate(); err != nil {
				return err
			}

			cfg.Divvy, err = os.Executable()
			if err != nil {
				return fmt.Errorf("find the divvy executable: %w", err)
			}

			ctx, stop := node.CancelOnSignal(cmd.Context())
			defer stop()
			return demo.Run(ctx, cfg, con.in, con.out)
		},
	}

	fs := cmd.Flags()
	fs.IntVar(&cfg.Nodes, "nodes", cfg.Nodes, "`number` of nodes to start with")
	fs.IntVar(&cfg.Targets, "targets", cfg.Targets, "`number` of targets")
	fs.IntVar(&cfg.Series, "series", cfg.Series, "`number` of series of each target")
	fs.DurationVar(&cfg.Interval, "interval", cfg.Interval, "time between two scrapes of a target")
	fs.DurationVar(&cfg.Duration, "duration", cfg.Duration,
		"end after this long; exit code 1 if a scrape or a line is lost, a line doubled, "+
			"or a slot missed or doubled without a kill or a stall of the machine; 0: until q is pressed")
	fs.Var(&cfg.Script, "script", "`steps` to take, such as 5s:add,12s:stop,20s:kill,30s:receiver")
	return cmd
}
