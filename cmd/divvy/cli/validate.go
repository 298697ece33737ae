package cli

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
	"github.com/divvy-collector/divvy/editors/help"
	"github.com/divvy-collector/divvy/pipeline"
)

// newValidateCommand returns divvy validate.
func newValidateCommand(con console) *cobra.Command {
	cfg := node.DefaultConfig(con.variant)
	var asJSON bool
	var locations []string
	cmd := &cobra.Command{
		Use:   "validate [flags] PATH...",
		Short: "Check a configuration for errors",
		Long: "Check the configuration in PATH, a file or a directory of *.alloy files, without running it.\n" +
			configfile.MergeHelp +
			"Every error is shown with its line; the exit code is then 1.\n" +
			"Files, modules and environment variables that are missing here may exist where divvy runs;\n" +
			"they cause warnings, as do arguments without effect, and the exit code stays 0.\n" +
			"If $" + runArgsVariable + " has arguments of divvy run, one on each line, they are checked too.",
		ValidArgsFunction: completeConfig,
		RunE: func(cmd *cobra.Command, args []string) error {
			path, err := cfg.Files.SelectConfig(cmd, args, locations)
			if err != nil {
				return err
			}
			if err := cfg.Files.Validate(); err != nil {
				return err
			}
			if err := validateRunArgs(os.Getenv(runArgsVariable), con.variant); err != nil {
				return err
			}

			if asJSON {
				return validateAsJSON(path, cfg, con)
			}
			return validate(path, cfg, con)
		},
	}

	cmd.Flags().BoolVar(&asJSON, "json", false, "print the errors and warnings as JSON")
	addLanguageFlags(cmd, &cfg)
	configfile.AddConfigFlag(cmd, &locations)
	return cmd
}

// addLanguageFlags adds the flags of divvy run that determine which configurations are valid.
func addLanguageFlags(cmd *cobra.Command, cfg *node.Config) {
	addRunFlags(cmd, cfg,
		"stability.level", "config.format", "config.bypass-conversion-errors", "config.extra-args",
		"feature.community-components.enabled",
	)
}

// addRunFlags adds the flags of divvy run with these names.
func addRunFlags(cmd *cobra.Command, cfg *node.Config, names ...string) {
	all := pflag.NewFlagSet("", pflag.ContinueOnError)
	cfg.RegisterFlags(all)

	for _, name := range names {
		cmd.Flags().AddFlag(all.Lookup(name))
	}
}

// describeLanguage returns the settings for evaluating the configuration at path without running it.
func describeLanguage(path string, cfg node.Config) pipeline.Config {
	return cfg.Files.Describe(configfile.Dir(path), cfg.Stability)
}

// checkSources returns the errors of a configuration, or its warnings.
func checkSources(path string, cfg node.Config, sources map[string][]byte) (warnings *pipeline.Problems, err error) {
	language := describeLanguage(path, cfg)
	language.Lint = help.Load().ListIgnored
	return pipeline.Check(language, sources)
}

// validate checks the configuration at path.
func validate(path string, cfg node.Config, con console) error {
	name := cfg.Files.Merged.Describe(path)
	sources, from, err := cfg.Files.ReadConfig(path)
	if err != nil {
		return reportErrors(con, name, nil, err)
	}
	if from != nil {
		from.WriteNotes(con.err)
	}

	warnings, err := checkSources(path, cfg, sources)
	if err != nil {
		return reportErrors(con, name, sources, from.MapErrorPositions(err))
	}

	if warnings != nil {
		fmt.Fprintln(con.err, con.language().RenderErrors(sources, from.MapErrorPositions(warnings)))
		fmt.Fprintf(con.out, "%s is valid. The warnings above say what cannot be checked here, or is probably wrong.\n",
			name)
		return nil
	}

	fmt.Fprintf(con.out, "%s is valid.\n", name)
	return nil
}

// reportErrors prints the errors of the configuration at path, and their number, and returns err
// joined with ErrReported. An error without diagnostics is returned unchanged.
func reportErrors(con console, path string, sources map[string][]byte, err error) error {
	if len(configfile.ExtractDiagnostics(err)) == 0 {
		return err
	}
	fmt.Fprintf(con.err, "%s\n%s%s has %s.\n",
		con.language().RenderErrors(sources, err), con.language().FormatDocHints(sources, err), path, configfile.FormatErrorCount(err))
	return errors.Join(configfile.ErrReported, err)
}
