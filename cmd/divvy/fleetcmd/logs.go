package fleetcmd

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// newLogs returns divvy fleet logs.
func newLogs(s *session) *cobra.Command {
	q := fleet.LogQuery{Limit: 50}
	cmd := &cobra.Command{
		Use:   "logs",
		Short: "List logs, the nodes that read them, and their lag",
		Long: "List the files, containers and other sources of lines of the fleet: which node reads each, since when,\n" +
			"and for how long its lines have been waiting to be read. Logs that need attention come first.\n\n" +
			"The exit code is 0 whatever the logs' state.",
		Example: "  divvy fleet logs\n" +
			"  divvy fleet logs -q shop/cart\n" +
			"  divvy fleet logs --state failing --limit 0 --json | jq -r '.sources[].name'",
		Args: requireArgs(0, "no arguments (select names with -q)"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case q.State != "" && !slices.Contains(status.SourceStates[:], q.State):
				states := strings.Join(status.SourceStates[:], ", ")
				return exitFailed(fmt.Errorf("--state %q is none of %s", q.State, states))
			case q.Limit < 0:
				return exitFailed(fmt.Errorf("--limit %d is negative; 0 lists all", q.Limit))
			}
			return fetchAndShow(cmd.Context(), s, apiRequest{path: "logs", params: logParams(q)}, showLogs)
		},
	}

	fs := cmd.Flags()
	fs.StringVarP(&q.Text, "query", "q", q.Text, "`text` that must be in the name of the file, container or address")
	fs.StringVar(&q.Component, "component", q.Component, "`ID` of the component that reads them")
	fs.StringVar(&q.Node, "node", q.Node, "`node` that reads them")
	fs.StringVar(&q.State, "state", q.State, "`state`: failing, behind, current or closed")
	fs.IntVar(&q.Limit, "limit", q.Limit, "`number` of logs to list; 0 means all")

	completeValues(cmd, "state", status.SourceStates[:])
	s.completeFromFleet(cmd, "node", nameOf)
	return cmd
}

// logParams encodes q as URL parameters.
func logParams(q fleet.LogQuery) url.Values {
	return encodeParams(q.Limit, map[string]string{
		"q":         q.Text,
		"component": q.Component,
		"node":      q.Node,
		"state":     q.State,
	})
}

// showLogs shows the logs as a table, and any lost lines.
func showLogs(p printer, resp apiResponse, page report.LogPage) (healthy bool) {
	p.printLine("%s", formatLogCounts(page))
	p.warnSilent(page.Silent)

	for _, u := range page.Unread {
		p.printStyled(bad, "%s", u.Describe())
	}
	for _, l := range page.Losses {
		if !l.Wanted {
			p.printLine("%s on %s: %s %s %s",
				l.Component, strings.Join(l.Nodes, ", "), humanize.Count(l.Count), l.Units(), l.Text())
		}
	}
	if len(page.Sources) == 0 {
		return true
	}

	p.printLine("")
	t := table{columns: []column{
		{title: "NODE", minWidth: 8},
		{title: "STATE"},
		{title: "SINCE"},
		{title: "BEHIND", right: true},
		{title: "WAITING", right: true},
		{title: "LINES", right: true},
		{title: "LOG", minWidth: 24, keepTail: true},
		{title: "COMPONENT", minWidth: 12, keepTail: true},
		{title: "REASON", minWidth: 20},
	}}
	for _, s := range page.Sources {
		t.addRow(logRow(resp.at, s)...)
	}
	t.write(p)
	return true
}

// formatLogCounts returns the number of logs in total, by state, and shown.
func formatLogCounts(page report.LogPage) string {
	text := formatCount(page.Sum.Sources, "log")
	if page.Sum.Sources != page.Total {
		text += " of " + formatNumber(page.Total)
	}

	var states []string
	for _, state := range status.SourceStates {
		if n := page.Counts[state]; n > 0 {
			states = append(states, formatNumber(n)+" "+state)
		}
	}
	if len(states) > 1 && page.Sum.Sources == page.Total {
		text += ": " + strings.Join(states, ", ")
	}

	if shown := len(page.Sources); shown < page.Sum.Sources {
		text += fmt.Sprintf("; the first %s are shown, --limit 0 shows all", formatNumber(shown))
	}
	return text
}

// logRow returns the row of a log. SINCE is empty for logs that nodes do not share.
func logRow(now time.Time, s report.LogSource) []cell {
	row := newRow(s.Node, s.State, "", "", "", humanize.Count(s.Lines), s.Name, s.Component, s.Err)

	if !s.Since.IsZero() {
		row[2].text = formatAgo(now, s.Since)
	}
	if s.Lag >= time.Second { // lines arrive in batches, so a shorter lag is normal
		row[3].text = formatDuration(s.Lag.Truncate(time.Second))
	}
	if s.Bytes > 0 {
		row[4].text = humanize.Bytes(s.Bytes)
	}
	if s.Err == "" {
		row[8].text = s.Skipped
	}

	if s.State == status.SourceFailing {
		row[1].style = bad
		row[8].style = bad
	}
	return row
}
