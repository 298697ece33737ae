package fleetcmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/try/plan"
)

// Config holds the output streams and the environment of the commands.
type Config struct {
	Out, Err io.Writer
	Getenv   func(name string) string

	// Evaluate reads the new configuration of divvy fleet plan.
	Evaluate func(path string, running plan.State) (plan.Model, error)

	// HashConfig returns the hash of a node that runs the configuration at path.
	HashConfig func(path string) (string, error)
}

// New returns divvy fleet. Its errors are an *Exit.
func New(cfg Config) *cobra.Command {
	client := &apiClient{Default: cmp.Or(cfg.Getenv("DIVVY_ADDR"), defaultAddr)}
	s := &session{Config: cfg, client: client}

	var once sync.Once
	client.showScope = func(note string) {
		once.Do(func() { fmt.Fprintln(cfg.Err, sanitiseText(note)) })
	}

	cmd := &cobra.Command{
		Use:   "fleet",
		Short: "Inspect all nodes of a cluster through any one of them",
		Long: "Query one node for the state of its cluster: the owners of targets, whether each target is scraped once,\n" +
			"and recent events. Any node reports on all nodes. A node without clustering is a fleet of one.\n\n" +
			"The exit code is 0 if the fleet is healthy, 1 if it has a problem, and 2 if the command line\n" +
			"is invalid or the request failed.",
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
	cmd.PersistentFlags().BoolVar(&s.json, "json", false, "print the JSON response of the node unchanged")

	cmd.AddCommand(
		newStatus(s), newCoverage(s), newSimulate(s), newTop(s), newTap(s), newPlan(s), newWhy(s), newRelease(s),
		s.withProblemCount(newTargets(s)),
		s.withProblemCount(newOwner(s)),
		s.withProblemCount(newLogs(s)),
		s.withProblemCount(newEvents(s)),
		s.withProblemCount(newVolume(s)),
	)
	return cmd
}

// rejectUnknownCommand fails if there are arguments, and suggests similar subcommands.
func rejectUnknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}

	text := fmt.Sprintf("%s has no command %q", cmd.CommandPath(), args[0])
	if suggestions := cmd.SuggestionsFor(args[0]); len(suggestions) > 0 {
		text += fmt.Sprintf("; did you mean %s?", strings.Join(suggestions, " or "))
	}
	return exitFailed(fmt.Errorf("%s; see %s --help", text, cmd.CommandPath()))
}

// A session is the state of one command invocation.
type session struct {
	Config
	client *apiClient
	json   bool
}

// newPrinter returns a printer for the standard output of the session.
func (s *session) newPrinter() printer { return newPrinter(s.Out, s.Getenv) }

// fetchAndShow sends q and prints the response, unchanged with --json and otherwise through show.
// show also reports whether the fleet is healthy. It is called in both cases, so that the exit code
// does not depend on the output format.
func fetchAndShow[T any](
	ctx context.Context, s *session, q apiRequest, show func(p printer, resp apiResponse, v T) (healthy bool),
) error {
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

	healthy := show(p, resp, v)
	if !healthy {
		return exitUnhealthy()
	}
	return nil
}

// writeRawBody prints the response body, with a final newline.
func (s *session) writeRawBody(resp apiResponse) error {
	if !bytes.HasSuffix(resp.body, []byte("\n")) {
		resp.body = append(resp.body, '\n')
	}
	if _, err := s.Out.Write(resp.body); err != nil {
		return exitFailed(fmt.Errorf("write the response: %w", err))
	}
	return nil
}
