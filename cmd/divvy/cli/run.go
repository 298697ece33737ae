package cli

import (
	"errors"
	"fmt"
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

			err = errors.Join(
				applyVariable(cmd, "config.watch", node.WatchVariable),
				applyVariable(cmd, "server.http.restrict-clients", node.RestrictVariable),
			)
			if err != nil {
				return err
			}

			return node.RunProcess(cmd.Context(), cfg, path, con.err)
		},
	}
	cfg.RegisterFlags(cmd.Flags())
	configfile.AddConfigFlag(cmd, &locations)
	return cmd
}

// applyVariable sets a boolean flag from an environment variable, unless the command line has it.
func applyVariable(cmd *cobra.Command, flag, variable string) error {
	value := os.Getenv(variable)
	if value == "" || cmd.Flags().Changed(flag) {
		return nil
	}

	if err := cmd.Flags().Set(flag, value); err != nil {
		return fmt.Errorf("$%s is %q; use true or false", variable, value)
	}
	return nil
}
