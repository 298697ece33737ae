// Package cli has the commands of divvy.
//
// Invariant: only Main calls os.Exit, after all work has stopped.
package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/cmd/divvy/fleetcmd"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
)

// Main runs the command line of this process, and exits.
func Main(variant build.Variant) {
	build.PublishVersion()
	httpauth.ConfigureLibraries()
	os.Exit(execute(os.Args[1:], console{variant: variant, in: os.Stdin, out: os.Stdout, err: os.Stderr}))
}

// A console holds the standard streams of a command, and the build that runs it.
type console struct {
	variant  build.Variant
	in       io.Reader
	out, err io.Writer
}

func (c console) language() configfile.Language { return node.DefaultConfig(c.variant).Files.Language }

// execute runs one command line and returns the exit code: 0 on success and 1 on failure, unless
// the command defines further codes. Errors are written to con.err.
func execute(args []string, con console) int {
	if err := con.variant.Validate(); err != nil {
		fmt.Fprintf(con.err, "Error: %s\n", err)
		return 1
	}

	root := newRoot(con)
	root.SetArgs(args)
	command, err := root.ExecuteC()
	if err != nil && command == root {
		err = suggestFleetCommand(root, args, err)
	}

	code := 1
	if exit, ok := errors.AsType[*fleetcmd.Exit](err); ok {
		code = exit.Code
		err = exit.Err
	} else if err == nil {
		code = 0
	}

	if err == nil || errors.Is(err, configfile.ErrReported) {
		return code
	}
	for _, e := range configfile.FlattenErrors(err) {
		fmt.Fprintf(con.err, "Error: %s\n", strings.TrimSuffix(e.Error(), "\n"))
	}
	return code
}

// suggestFleetCommand replaces the error for a command line that lacks the word fleet.
func suggestFleetCommand(root *cobra.Command, args []string, err error) error {
	meant, _, findErr := root.Find(append([]string{"fleet"}, args...))
	if findErr != nil || meant.Parent() == root {
		return err
	}
	return fmt.Errorf("unknown command %q for %q; did you mean %s?", meant.Name(), root.Name(), meant.CommandPath())
}

// newRoot returns the root command.
func newRoot(con console) *cobra.Command {
	root := &cobra.Command{
		Use:           "divvy",
		Short:         "Collect telemetry, and distribute the work among nodes",
		Version:       build.Current().String(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetFlagErrorFunc(explainFlagError)
	root.SetIn(con.in)
	root.SetOut(con.out)
	root.SetErr(con.err)

	root.AddCommand(
		newRunCommand(con),
		newInitCommand(con),
		newValidateCommand(con),
		newTestCommand(con),
		newTryCommand(con),
		newCompareCommand(con),
		newSnippetCommand(con),
		newFormatCommand(con),
		newLSPCommand(con),
		newConvertCommand(con),
		newFleetCommand(con),
		newDocCommand(con),
		newDemoCommand(con),
		newVersionCommand(con),
		newManCommand(),
		newToolsCommand(),
	)
	return root
}

// newVersionCommand returns divvy version.
func newVersionCommand(con console) *cobra.Command {
	return &cobra.Command{
		Use:               "version",
		Short:             "Print the version, as --version does",
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Run:               func(*cobra.Command, []string) { fmt.Fprintln(con.out, build.Current().String()) },
	}
}

// explainFlagError adds a remedy for a flag of Prometheus and Promtail.
func explainFlagError(_ *cobra.Command, err error) error {
	if strings.Contains(err.Error(), "config.file") {
		return fmt.Errorf("%w; the configuration is an argument: divvy run FILE, "+
			"with --config.format=prometheus, promtail or otelcol for their YAML", err)
	}
	return err
}

// newToolsCommand names the replacement of alloy tools, which reads a format that divvy does not write.
func newToolsCommand() *cobra.Command {
	return &cobra.Command{
		Use:                "tools",
		Hidden:             true,
		DisableFlagParsing: true,
		RunE: func(*cobra.Command, []string) error {
			return errors.New("divvy has no WAL to inspect; divvy fleet volume shows series by metric, job and target, " +
				"and divvy fleet status shows backlogs")
		},
	}
}

// completeConfig completes the names of configuration files and directories.
func completeConfig(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return []string{"alloy"}, cobra.ShellCompDirectiveFilterFileExt
}
