package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
)

// runArgsVariable has arguments of divvy run that divvy validate also checks, one on each line. The Helm
// chart also runs older images, which would reject a flag.
const runArgsVariable = "DIVVY_RUN_ARGS"

// validateRunArgs returns the errors for which divvy run would reject the arguments in lines. Files, and the
// variables that Kubernetes has not expanded, may exist where divvy runs.
func validateRunArgs(lines string, variant build.Variant) error {
	if lines == "" {
		return nil
	}

	cfg := node.DefaultConfig(variant)
	cmd := &cobra.Command{Use: "run"}
	var locations []string
	cfg.RegisterFlags(cmd.Flags())
	configfile.AddConfigFlag(cmd, &locations)

	args := slices.DeleteFunc(strings.Split(lines, "\n"), func(arg string) bool {
		name, value, _ := strings.Cut(arg, "=")
		return strings.Contains(value, "$(") && cmd.Flags().Lookup(strings.TrimPrefix(name, "--")) != nil
	})
	if err := cmd.Flags().Parse(args); err != nil {
		return fmt.Errorf("check the arguments of divvy run: %w", err)
	}

	_, err := cfg.Files.SelectConfig(cmd, cmd.Flags().Args(), locations)
	errs := configfile.FlattenErrors(errors.Join(err, cfg.ValidateWithDefaults()))
	errs = slices.DeleteFunc(errs, func(err error) bool { return errors.Is(err, fs.ErrNotExist) })
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("check the arguments of divvy run: %w", err)
	}
	return nil
}
