package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/cmd/divvy/fleetcmd"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/redact"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/compare"
	"github.com/divvy-collector/divvy/try/querysource"
	"github.com/divvy-collector/divvy/try/trial"
	"github.com/divvy-collector/divvy/web"
)

// queryTimeout includes retries. Prometheus allows two minutes for a query, and rate limits can take as long.
const queryTimeout = 5 * time.Minute

const compareHelp = "Run the configuration in PATH as a trial, and compare its output with the data that the receivers\n" +
	"get from the present collector in that time. The trial sends no data, opens no port and joins no cluster.\n" +
	"Components that do more than read are left out and listed.\n\n" +
	"Queries use the credentials of the writer if it sends to the same host. Otherwise append options to the URL,\n" +
	"as in URL,token-env=VARIABLE. The options are token-env, token-file, username, tenant, ca-file and http-config.\n\n" +
	"The exit code is 0 for equal data, 1 for a difference, and 2 if the data could not be compared."

// compareFlags are the flags of divvy compare.
type compareFlags struct {
	run                 node.Config
	trial               trial.Config
	locations           []string
	metricsURL, logsURL string
	selector            string
	asJSON              bool
}

// newCompareCommand returns divvy compare.
func newCompareCommand(con console) *cobra.Command {
	f := compareFlags{run: node.DefaultConfig(con.variant)}
	cmd := &cobra.Command{
		Use:               "compare [flags] PATH...",
		Short:             "Check that divvy would send the same data as the present collector",
		Long:              compareHelp,
		Example:           "  divvy compare config.alloy --metrics-url=https://mimir.example.org/prometheus --logs-url=https://loki.example.org",
		ValidArgsFunction: completeConfig,
		RunE: func(cmd *cobra.Command, args []string) error {
			verdict, err := f.runCommand(cmd, args, con)
			switch {
			case err != nil, verdict == compare.Inconclusive:
				return &fleetcmd.Exit{Code: 2, Err: err}
			case verdict == compare.Different:
				return &fleetcmd.Exit{Code: 1}
			}
			return nil
		},
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return &fleetcmd.Exit{Code: 2, Err: explainFlagError(cmd, err)}
	})

	fs := cmd.Flags()
	fs.StringVar(&f.metricsURL, "metrics-url", "", "`URL` of the Prometheus query API, without /api/v1")
	fs.StringVar(&f.logsURL, "logs-url", "", "root `URL` of Loki or VictoriaLogs")
	fs.DurationVar(&f.trial.Duration, "duration", 3*time.Minute, "how long the trial runs; use at least three scrape intervals")
	fs.DurationVar(&f.trial.Wait, "wait", 30*time.Second, "how long the present collector may take to deliver its data after the trial")
	fs.StringVar(&f.selector, "selector", "", "compare the data that matches this `selector`, instead of the jobs and hosts of the trial")
	fs.StringArrayVar(&f.trial.Endpoints, "endpoint", nil,
		"`name`, URL or component ID of an endpoint to compare; may be repeated; by default those on the host of the query URL")
	fs.StringSliceVar(&f.trial.Ignored, "ignore-label", nil, "`names` of labels that the receiver adds to series, or removes")
	fs.BoolVar(&f.asJSON, "json", false, "print the report as JSON")
	addLanguageFlags(cmd, &f.run)
	configfile.AddConfigFlag(cmd, &f.locations)
	return cmd
}

// parse checks the flags, and completes f.trial with them.
func (f *compareFlags) parse() (err error) {
	switch {
	case f.metricsURL == "" && f.logsURL == "":
		return errors.New("name the receivers with --metrics-url, --logs-url or both")
	case slices.Contains(f.trial.Ignored, "__name__"), slices.Contains(f.trial.Ignored, "job"), slices.Contains(f.trial.Ignored, "instance"):
		return errors.New("--ignore-label cannot have __name__, job or instance, by which series are found")
	case f.trial.Duration <= 0 || f.trial.Wait < 0:
		return errors.New("--duration must be positive, and --wait must not be negative")
	}

	if f.selector != "" {
		f.trial.Selector, err = selector.Parse(f.selector)
		if err != nil {
			return fmt.Errorf("--selector: %w", err)
		}
	}

	return errors.Join(
		parseReceiverFlag("--metrics-url", f.metricsURL, &f.trial.Metrics),
		parseReceiverFlag("--logs-url", f.logsURL, &f.trial.Logs),
		f.run.Files.Validate(),
	)
}

func parseReceiverFlag(flag, argument string, r *querysource.Receiver) (err error) {
	if argument == "" {
		return nil
	}

	*r, err = querysource.ParseReceiver(argument)
	if err != nil {
		return fmt.Errorf("%s: %w", flag, err)
	}
	return nil
}

// runCommand compares the data, and prints the report.
func (f *compareFlags) runCommand(cmd *cobra.Command, args []string, con console) (compare.Verdict, error) {
	path, err := f.run.Files.SelectConfig(cmd, args, f.locations)
	if err := errors.Join(err, f.parse()); err != nil {
		return "", err
	}

	name := f.run.Files.Merged.Describe(path)
	sources, from, err := f.run.Files.ReadConfig(path)
	if err != nil {
		return "", reportErrors(con, name, nil, err)
	}
	if from != nil {
		from.WriteNotes(con.err)
	}

	ctx, stop := node.CancelOnSignal(cmd.Context())
	defer stop()

	cfg := f.buildTrial(path, sources, con)
	con.variant.RedirectLog(slog.New(slog.DiscardHandler))
	report, err := runTrial(ctx, cfg)
	switch {
	case ctx.Err() != nil:
		return "", errors.New("the comparison was interrupted")
	case len(configfile.ExtractDiagnostics(err)) > 0:
		return "", reportErrors(con, name, sources, from.MapErrorPositions(err))
	case err != nil:
		return "", errors.New(live.Visible(maskText(cfg.Pipeline.Secrets, err.Error())))
	}

	write := report.WriteText
	if f.asJSON {
		write = report.WriteJSON
	}
	var text bytes.Buffer
	if err := write(&text); err != nil {
		return "", err
	}

	_, err = fmt.Fprint(con.out, maskText(cfg.Pipeline.Secrets, text.String()))
	return report.Judge(), err
}

func maskText(secrets *redact.Set, text string) string {
	return string(web.HidePasswords(secrets.Mask([]byte(text))))
}

func (f *compareFlags) buildTrial(path string, sources map[string][]byte, con console) trial.Config {
	cfg := f.trial
	cfg.Sources = sources
	cfg.Pipeline = describeLanguage(path, f.run)
	cfg.Pipeline.Secrets = redact.NewSet()
	cfg.Pipeline.Env.Self = node.HostName()
	cfg.Pipeline.Env.MemoryAddr = f.run.HTTP.MemoryAddr

	progress := log.New(con.err, "", 0)
	cfg.Queries = querysource.Config{
		Getenv:   os.Getenv,
		Timeout:  queryTimeout,
		Progress: func(line string) { progress.Print(live.Visible(maskText(cfg.Pipeline.Secrets, line))) },
	}
	return cfg
}

// runTrial prepares the process as divvy run does, and adds the remotecfg block to the report.
func runTrial(ctx context.Context, cfg trial.Config) (compare.Report, error) {
	node.LimitMemory()
	node.SetInitialGCPercent(os.Getenv)
	cfg.Pipeline.Memory = node.NewMemoryBudget()

	var hasRemote atomic.Bool
	at := slices.IndexFunc(cfg.Pipeline.Blocks, func(b pipeline.Block) bool { return b.Name == "remotecfg" })
	cfg.Pipeline.Blocks[at] = pipeline.BlockOf("remotecfg", func(a node.RemoteConfigArguments) error {
		hasRemote.Store(a.URL != "")
		return nil
	})

	report, err := trial.Run(ctx, cfg)
	if hasRemote.Load() {
		report.LeftOut = append(report.LeftOut, compare.Omission{
			Component: "remotecfg",
			Reason:    "it would register the trial as a collector",
			Data:      "the data of the remote pipelines",
		})
	}
	return report, err
}
