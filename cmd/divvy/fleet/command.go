package fleet

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/internal/plan"
)

// Config is where the commands write, and what they take from their surroundings.
type Config struct {
	Out, Err io.Writer
	Getenv   func(name string) string

	// Evaluate reads the new configuration of divvy fleet plan.
	Evaluate func(path string, running plan.State) (plan.Model, error)
}

// New returns divvy fleet. Its errors are an *Exit.
func New(cfg Config) *cobra.Command {
	client := &apiClient{Default: cmp.Or(cfg.Getenv("DIVVY_ADDR"), defaultAddr)}
	s := &session{Config: cfg, client: client}
	cmd := &cobra.Command{
		Use:   "fleet",
		Short: "See what the nodes of a cluster do, from any one of them",
		Long: "Ask a node about all nodes of its cluster: who scrapes what, whether everything is scraped once,\n" +
			"and what happened. Any node answers for all, also one without clustering, which is a fleet of one.\n\n" +
			"The exit code is 0 if all is well, 1 if something is wrong with the fleet, and 2 if the command line\n" +
			"is wrong or the node could not be asked.",
		Example: "  divvy fleet status\n" +
			"  divvy fleet status --addr https://divvy.example:12345/ui --username me --password-file secret",
		Args: func(cmd *cobra.Command, args []string) error { return rejectUnknownCommand(cmd, args) },
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return exitFailed(fmt.Errorf("%w; see %s --help", err, cmd.CommandPath()))
	})
	client.registerFlags(cmd.PersistentFlags())
	cmd.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	completeFiles(cmd, "password-file", "bearer-token-file", "tls-ca", "tls-cert", "tls-key")
	cmd.PersistentFlags().BoolVar(&s.json, "json", false, "write JSON: the answer of the node, as it is")
	cmd.AddCommand(
		newStatus(s), newTargets(s), newOwner(s), newCoverage(s), newLogs(s), newEvents(s), newSimulate(s),
		newTop(s), newVolume(s), newTap(s), newPlan(s),
	)
	return cmd
}

// rejectUnknownCommand refuses what is none of the commands.
func rejectUnknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	text := fmt.Sprintf("%s knows no %q", cmd.CommandPath(), args[0])
	if suggestions := cmd.SuggestionsFor(args[0]); len(suggestions) > 0 {
		text += fmt.Sprintf("; did you mean %s?", strings.Join(suggestions, " or "))
	}
	return exitFailed(fmt.Errorf("%s; see %s --help", text, cmd.CommandPath()))
}

// A session is one command as it runs.
type session struct {
	Config
	client *apiClient
	json   bool
}

// newPrinter returns what the session writes on.
func (s *session) newPrinter() printer { return newPrinter(s.Out, s.Getenv) }

// fetchAndShow asks the node, and shows the answer: as it is with --json, else by show.
// show also says whether all is well. It is called in both cases, so that the
// exit code does not depend on the form of the output.
func fetchAndShow[T any](ctx context.Context, s *session, q apiRequest, show func(p printer, resp apiResponse, v T) (healthy bool)) error {
	var v T
	resp, err := s.client.getJSON(ctx, q, &v)
	if err != nil {
		return err
	}
	p := s.newPrinter()
	if s.json {
		p = printer{w: io.Discard}
		if err := s.writeRawBody(resp); err != nil {
			return err
		}
	}
	if !show(p, resp, v) {
		return exitUnhealthy()
	}
	return nil
}

// writeRawBody writes the answer as it came, and ends its last line.
func (s *session) writeRawBody(resp apiResponse) error {
	if !bytes.HasSuffix(resp.body, []byte("\n")) {
		resp.body = append(resp.body, '\n')
	}
	if _, err := s.Out.Write(resp.body); err != nil {
		return exitFailed(fmt.Errorf("write the answer: %w", err))
	}
	return nil
}
