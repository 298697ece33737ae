package cli

import (
	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
)

// newLSPCommand returns divvy lsp.
func newLSPCommand(con console) *cobra.Command {
	cfg := node.DefaultConfig(con.variant)
	cmd := &cobra.Command{
		Use:   "lsp [flags]",
		Short: "Provide errors, completion and help to an editor",
		Long: "Run a language server for *.alloy files on the standard input and output. An editor starts it;\n" +
			"divvy doc editors has the settings. It starts no component and opens no network connection.",
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) error {
			editor := build.EditorConfig{Language: describeLanguage(".", cfg), Format: format, In: con.in, Out: con.out}
			return con.variant.ServeEditor(editor)
		},
	}

	addRunFlags(cmd, &cfg, "stability.level")
	cmd.Flags().Bool("stdio", false, "has no effect; some editors pass it")
	return cmd
}
