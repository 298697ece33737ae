package fleetcmd

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/fleet/traffic"
)

// newTop returns divvy fleet top.
func newTop(s *session) *cobra.Command {
	var once bool
	var window time.Duration
	cmd := &cobra.Command{
		Use:   "top [COMPONENT]",
		Short: "Show the throughput, drops and failures of each component",
		Long: "Show the items per second that enter and leave each component, that its rules drop, and that it loses,\n" +
			"summed over all nodes. Writers whose receivers fail come first, then other components with failures,\n" +
			"each with its last error. With a component's ID, show its stages, rules or endpoints.\n\n" +
			"In a terminal the table is refreshed until Ctrl-C. The exit code does not depend on failures.",
		Example: "  divvy fleet top\n  divvy fleet top loki.process.app --once --window 15s",
		Args:    requireArgRange(0, 1, "at most the ID of one component"),
		RunE: func(cmd *cobra.Command, args []string) error {
			q := apiRequest{path: "balance", params: url.Values{"component": args, "window": {window.String()}}}
			switch {
			case s.json:
				return fetchAndShow(cmd.Context(), s, q, func(printer, apiResponse, traffic.Balances) bool { return true })
			case once || s.newPrinter().columns == 0:
				return s.showBalancesOnce(cmd.Context(), q)
			}
			return s.followBalances(cmd.Context(), q)
		},
	}

	cmd.Flags().BoolVar(&once, "once", false, "print the table once, as when the output is not a terminal")
	cmd.Flags().DurationVar(&window, "window", time.Minute, "time over which rates are computed, from 5s to 5m")
	return cmd
}

// requireArgRange accepts a range of arguments, which want describes.
func requireArgRange(minArgs, maxArgs int, want string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		return requireArgs(min(max(len(args), minArgs), maxArgs), want)(cmd, args)
	}
}

func (s *session) showBalancesOnce(ctx context.Context, q apiRequest) error {
	v, err := s.fetchTop(ctx, q)
	if err != nil {
		return err
	}

	v.show(s.newPrinter())
	newPrinter(s.Err, s.Getenv).warnProblems(v.fleet)
	return nil
}

// followBalances redraws the terminal until ctx is done. Only the first request must succeed.
func (s *session) followBalances(ctx context.Context, q apiRequest) error {
	const clearScreen = "\x1b[H\x1b[J"
	for isFirst := true; ctx.Err() == nil; isFirst = false {
		var screen bytes.Buffer
		p := s.newPrinter()
		p.w = &screen

		v, err := s.fetchTop(ctx, q)
		switch {
		case err == nil:
			p.warnProblems(v.fleet)
			v.show(p)
		case isFirst:
			return err
		default:
			p.printStyled(bad, "%v", err)
		}

		fmt.Fprint(s.Out, clearScreen, fitToTerminal(s.Out.(*os.File), screen.String()))
		backoff.Sleep(ctx, 2*time.Second)
	}
	return nil
}

// fitToTerminal replaces the lines of text that exceed the height of a terminal with their number.
func fitToTerminal(terminal *os.File, text string) string {
	lines := slices.Collect(strings.Lines(text))
	_, height, err := term.GetSize(int(terminal.Fd()))
	if err != nil || height <= 2 || len(lines) < height {
		return text
	}

	more := fmt.Sprintf("%d more rows; --once prints all\n", len(lines)-height+2)
	return strings.Join(lines[:height-2], "") + more
}

// maxStepRequests limits the requests for the errors of steps in one table.
const maxStepRequests = 10

// fetchTop returns the balances that q selects, with the errors that they lack.
func (s *session) fetchTop(ctx context.Context, q apiRequest) (topView, error) {
	v := topView{stepErrors: map[string]string{}}
	resp, err := s.client.getJSON(ctx, q, &v.balances)
	if err != nil {
		return v, err
	}

	v.at = resp.at
	v.fleet = s.fetchStatusOrEmpty(ctx)

	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()

	lacksError := func(a accounting.Account) bool { return hasFailures(a) && a.Last.Error == "" }
	for _, b := range v.balances.Components {
		if slices.ContainsFunc(b.Totals, lacksError) && len(v.stepErrors) < maxStepRequests {
			v.stepErrors[b.Component] = describeStepError(s.fetchSteps(ctx, b))
		}
	}
	return v, nil
}

// fetchSteps returns the steps of a component, which a list of all components omits. It returns
// none if the request fails.
func (s *session) fetchSteps(ctx context.Context, b accounting.Balance) []accounting.Account {
	if len(b.Steps) > 0 {
		return b.Steps
	}

	var detail traffic.Balances
	_, err := s.client.getJSON(ctx, apiRequest{path: "balance", params: url.Values{"component": {b.Component}}}, &detail)
	if err != nil || len(detail.Components) == 0 {
		return nil
	}
	return detail.Components[0].Steps
}

// describeStepError returns the latest error of any step with the name of that step, or "".
func describeStepError(steps []accounting.Account) (text string) {
	var latest time.Time
	for _, a := range steps {
		if a.Last.Error != "" && !a.Last.At.Before(latest) {
			latest = a.Last.At
			text = a.Step + ": " + a.Last.Error
		}
	}
	return text
}
