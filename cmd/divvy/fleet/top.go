package fleet

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/internal/base/backoff"
	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/web/ui/human"
)

// newTop returns divvy fleet top.
func newTop(s *session) *cobra.Command {
	var once bool
	var window time.Duration
	cmd := &cobra.Command{
		Use:   "top [COMPONENT]",
		Short: "Show the throughput, drops and failures of each component",
		Long: "Show the items per second that enter, leave, are dropped by or fail in each component, summed over\n" +
			"all nodes. Components with failed items come first. With a component's ID, show its stages, rules or endpoints.\n\n" +
			"In a terminal the table is refreshed until Ctrl-C. The exit code does not depend on failures.",
		Example: "  divvy fleet top\n  divvy fleet top loki.process.app --once --window 15s",
		Args:    requireArgRange(0, 1, "at most the ID of one component"),
		RunE: func(cmd *cobra.Command, args []string) error {
			q := apiRequest{"balance", url.Values{"component": args, "window": {window.String()}}}
			if once || s.json || s.newPrinter().columns == 0 {
				return fetchAndShow(cmd.Context(), s, q, showBalances)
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

// followBalances redraws the terminal until ctx is done. Only the first request must succeed.
func (s *session) followBalances(ctx context.Context, q apiRequest) error {
	const clearScreen = "\x1b[H\x1b[J"
	for isFirst := true; ctx.Err() == nil; isFirst = false {
		var balances report.Balances
		var screen bytes.Buffer
		p := s.newPrinter()
		p.w = &screen

		resp, err := s.client.getJSON(ctx, q, &balances)
		switch {
		case err == nil:
			showBalances(p, resp, balances)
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

func showBalances(p printer, a apiResponse, balances report.Balances) (healthy bool) {
	p.printLine("Items per second on %s, over the last %s",
		formatCount(balances.Nodes, "node"), formatDuration(balances.Window))
	p.warnSilent(balances.Silent)
	if len(balances.Components) == 0 {
		p.printLine("Nothing has been counted yet.")
		return true
	}

	slices.SortFunc(balances.Components, func(a, b accounting.Balance) int {
		return cmp.Or(rankFailures(a)-rankFailures(b), cmp.Compare(a.Component, b.Component))
	})

	t := table{columns: []column{
		{title: "COMPONENT", minWidth: 14, keepTail: true},
		{title: "UNIT"},
		{title: "IN", right: true},
		{title: "OUT", right: true},
		{title: "MERGED", right: true},
		{title: "DROPPED", right: true},
		{title: "FAILED", right: true},
		{title: "ERRORS", right: true},
		{title: "HELD", right: true},
		{title: "LAST ERROR", minWidth: 12},
	}}
	if p.columns > 0 && p.columns < 120 { // too narrow for errors
		t.columns = t.columns[:len(t.columns)-1]
	}

	for _, b := range balances.Components {
		for _, account := range slices.Concat(b.Totals, b.Steps) {
			t.addRow(formatAccount(b.Component, account)[:len(t.columns)]...)
		}
	}

	p.printLine("")
	t.write(p)
	if len(balances.Components) == 1 {
		showFailures(p, a.at, balances.Components[0])
	}
	return true
}

// rankFailures is lower for a component that needs attention.
func rankFailures(b accounting.Balance) int {
	if slices.ContainsFunc(b.Totals, func(a accounting.Account) bool { return a.Rates.Failed+a.Rates.Errors > 0 }) {
		return 0
	}
	return 1
}

func formatAccount(name string, a accounting.Account) []cell {
	if a.Step != "" {
		name = "  " + a.Step
	}

	r := a.Rates
	unit := string(a.Unit)
	if a.Unit == accounting.Targets {
		r = accounting.Rates{Out: float64(a.Counts.Out), Dropped: float64(a.Counts.Dropped)}
		unit = "targets now"
	}

	row := newRow(name, unit)
	values := []float64{r.In(), r.Forwarded(), r.Merged, r.Dropped, r.Failed, r.Errors, float64(a.Counts.Held)}
	for _, value := range values {
		row = append(row, cell{text: human.Short(value)})
	}

	if r.Failed+r.Errors == 0 {
		return append(row, cell{})
	}

	row[0].style = bad
	return append(row, cell{cmp.Or(a.Last.Error, "in a step; see divvy fleet top "+name), bad})
}

func showFailures(p printer, now time.Time, b accounting.Balance) {
	for _, a := range slices.Concat(b.Totals, b.Steps) {
		f := a.Last
		if f.Error == "" {
			continue
		}

		p.printLine("\nLast error of %s, %s on %s: %s",
			cmp.Or(a.Step, string(a.Unit)), formatAgo(now, f.At), f.Node, f.Error)
		if example := strings.TrimSpace(f.Example + " " + f.Content); example != "" {
			p.printLine("Example: %s", example)
		}
	}
}
