package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
	"github.com/divvy-collector/divvy/telemetry/redact"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// newTryCommand returns divvy try.
func newTryCommand(con console) *cobra.Command {
	cfg := node.DefaultConfig(con.variant)
	var in sandbox.Input
	var labelText string
	var isQuiet bool
	cmd := &cobra.Command{
		Use:   "try [flags] CONFIG COMPONENT",
		Short: "Pass standard input through a component, step by step",
		Long: "Read standard input to its end, pass it through a component of the configuration, and show what each\n" +
			"stage, rule or statement changes. Nothing is sent or stored.\n\n" +
			"The input is log lines, a metrics page, the labels of one target per line, a file of discovery.file,\n" +
			"or OTLP as JSON.",
		Example: "  head app.log | divvy try config.alloy loki.process.app --labels job=app\n" +
			"  curl -s localhost:9100/metrics | divvy try config.alloy prometheus.relabel.node --quiet",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return completeConfig(cmd, args, word)
			}
			return completeRunnable(cfg, args), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) != 2 {
				return errors.New("divvy try takes a CONFIG and the ID of a COMPONENT; see divvy try --help")
			}

			in.Labels, err = rules.Labels(labelText)
			if err != nil {
				return fmt.Errorf("read --labels: %w", err)
			}

			c, err := loadOffline(con, cfg, args[0], nil)
			if err != nil {
				return err
			}
			in.Component = args[1]
			if _, err := c.Run(cmd.Context(), in); err != nil { // before the user types the input
				return err
			}

			in.Text, err = readInput(con.in)
			if err != nil {
				return err
			}

			text, err := tryInput(cmd.Context(), c.Config, in, !isQuiet)
			_, _ = con.out.Write(c.secrets.Mask([]byte(text)))
			return err
		},
	}

	fs := cmd.Flags()
	fs.StringVar(&labelText, "labels", "",
		"`labels` of the lines, or to add to each series or target, such as job=app,env=prod")
	fs.StringVar(&in.Until, "until", "",
		"follow the configuration, and print what the component with this `ID` receives")
	fs.BoolVarP(&isQuiet, "quiet", "q", false, "print only the output")
	addLanguageFlags(cmd, &cfg)
	return cmd
}

// completeRunnable returns the IDs that may follow the path of a configuration.
func completeRunnable(cfg node.Config, args []string) []string {
	if len(args) != 1 {
		return nil
	}

	c, err := loadOffline(console{variant: cfg.Variant, out: io.Discard, err: io.Discard}, cfg, args[0], nil)
	if err != nil {
		return nil
	}
	return c.ListRunnable()
}

const maxInputBytes = 16 << 20

func readInput(r io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxInputBytes+1))
	if len(data) > maxInputBytes {
		return "", fmt.Errorf("the input is larger than %d MiB; pass a part of it, for example with head", maxInputBytes>>20)
	}
	return charset.Text(string(data)), err
}

// tryInput returns the output of the component, preceded by the steps if withSteps is set.
func tryInput(ctx context.Context, c *sandbox.Config, in sandbox.Input, withSteps bool) (string, error) {
	lines, err := c.Run(ctx, in)
	if err != nil {
		return "", err
	}

	if withSteps {
		heading := "Output:"
		if len(lines) == 0 {
			heading = "Output: none"
		}
		var steps []string
		steps, err = c.Explain(ctx, in)
		lines = append(append(steps, heading), lines...)
	}
	return strings.Join(append(lines, ""), "\n"), err
}

// An offlineConfig is a configuration that is evaluated, but does not run.
type offlineConfig struct {
	*sandbox.Config
	sources map[string][]byte
	secrets *redact.Set
}

// loadOffline reports the errors of the configuration as divvy validate does.
func loadOffline(con console, cfg node.Config, path string, fetched map[string]sandbox.Fetched) (c offlineConfig, err error) {
	if err := cfg.Files.Validate(); err != nil {
		return c, err
	}

	sources, from, err := cfg.Files.ReadConfig(path)
	if err != nil {
		return c, reportErrors(con, path, nil, err)
	}

	language := describeLanguage(path, cfg)
	language.Secrets = redact.NewSet()
	config, err := sandbox.Load(language, sources, fetched)
	if err != nil {
		return c, reportErrors(con, path, sources, from.MapErrorPositions(err))
	}

	for _, found := range config.Components {
		if fetched == nil && found.Kind.IsRemote {
			fmt.Fprintf(con.err, "Warning: %s does not run here, so its exports are empty.\n", found.ID)
		}
	}
	return offlineConfig{config, sources, language.Secrets}, nil
}
