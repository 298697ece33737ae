package cli

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
)

// newRunCommand returns divvy run.
func newRunCommand(con console) *cobra.Command {
	cfg := node.DefaultConfig(con.variant)
	var locations []string
	cmd := &cobra.Command{
		Use:   "run [flags] PATH...",
		Short: "Run a configuration",
		Long: "Run the configuration in PATH: a file, or a directory whose *.alloy files are read together.\n" +
			configfile.MergeHelp +
			"SIGHUP reads the configuration again. SIGINT and SIGTERM stop; a second one stops at once.",
		ValidArgsFunction: completeConfig,
		RunE: func(cmd *cobra.Command, args []string) error {
			path, err := cfg.Files.SelectConfig(cmd, args, locations)
			if err != nil {
				return err
			}

			if !cmd.Flags().Changed("config.watch") {
				watch, err := node.ParseWatchVariable(os.Getenv(node.WatchVariable))
				if err != nil {
					return err
				}
				cfg.WatchConfig = watch
			}

			return node.RunProcess(cmd.Context(), cfg, path, con.err)
		},
	}
	cfg.RegisterFlags(cmd.Flags())
	configfile.AddConfigFlag(cmd, &locations)
	return cmd
}
