package main

import "github.com/spf13/cobra"

// newLSPCommand returns divvy lsp.
func newLSPCommand(con console) *cobra.Command {
	cfg := DefaultConfig()
	cmd := &cobra.Command{
		Use:   "lsp [flags]",
		Short: "Provide errors, completion and help to an editor",
		Long: "Run a language server for *.alloy files on the standard input and output. An editor starts it;\n" +
			"divvy doc editors has the settings. It starts no component and opens no network connection.",
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(*cobra.Command, []string) error { return serveEditor(cfg, con) },
	}

	addRunFlags(cmd, &cfg, "stability.level")
	cmd.Flags().Bool("stdio", false, "has no effect; some editors pass it")
	return cmd
}
