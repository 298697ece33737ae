package fleetcmd

import (
	"cmp"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// The valid values of --sort and --health.
var (
	sortOrders   = []string{"url", "owner", "health", "duration", "samples"}
	healthStates = []string{status.Up, status.Down, status.Unknown}
)

// newTargets returns divvy fleet targets.
func newTargets(s *session) *cobra.Command {
	q := fleet.TargetQuery{Limit: 50}
	cmd := &cobra.Command{
		Use:   "targets",
		Short: "List targets and the nodes that scrape them",
		Long: "List the targets of the fleet, the owner of each, and the result of its last scrape.\n\n" +
			"A selector is written as in PromQL: {job=\"api\",env=~\"p.*\"}; the braces and the quotes of simple\n" +
			"values may be left out. The exit code is 0 whatever the targets' health.",
		Example: "  divvy fleet targets -l job=api --health down\n" +
			"  divvy fleet targets --sort -duration --limit 10\n" +
			"  divvy fleet targets --owner node3 --limit 0 --json | jq -r '.targets[].url'",
		Args: requireArgs(0, "no arguments (select labels with -l)"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkQuery(q); err != nil {
				return err
			}
			return fetchAndShow(cmd.Context(), s, apiRequest{path: "targets", params: targetParams(q)}, showTargets)
		},
	}

	fs := cmd.Flags()
	fs.StringVarP(&q.Matchers, "selector", "l", q.Matchers, "`labels` that targets must have, such as job=api,env=~p.*")
	fs.StringVarP(&q.Text, "query", "q", q.Text, "`text` that must be in the URL or in a label's value")
	fs.StringVar(&q.Component, "component", q.Component, "`ID` of the component that has them")
	fs.StringVar(&q.Owner, "owner", q.Owner, "`node` that scrapes them")
	fs.StringVar(&q.Health, "health", q.Health, "`state`: up, down or unknown")
	fs.StringVar(&q.Sort, "sort", q.Sort, "`order`: url, owner, health, duration or samples; a leading - reverses it")
	fs.IntVar(&q.Limit, "limit", q.Limit, "`number` of targets to list; 0 means all")

	completeValues(cmd, "health", healthStates)
	completeValues(cmd, "sort", sortOrders)
	s.completeFromFleet(cmd, "owner", nameOf)
	s.completeFromFleet(cmd, "component", componentsOf)
	return cmd
}

// checkQuery rejects the queries that the node would reject, with errors that name the flags.
func checkQuery(q fleet.TargetQuery) error {
	switch {
	case q.Health != "" && !slices.Contains(healthStates, q.Health):
		return exitFailed(fmt.Errorf("--health %q is none of %s", q.Health, strings.Join(healthStates, ", ")))
	case q.Sort != "" && !slices.Contains(sortOrders, strings.TrimPrefix(q.Sort, "-")):
		return exitFailed(fmt.Errorf("--sort %q is none of %s", q.Sort, strings.Join(sortOrders, ", ")))
	case q.Limit < 0:
		return exitFailed(fmt.Errorf("--limit %d is negative; 0 lists all", q.Limit))
	}
	return nil
}

// targetParams encodes q as URL parameters.
func targetParams(q fleet.TargetQuery) url.Values {
	return encodeParams(q.Limit, map[string]string{
		"q":         q.Text,
		"l":         q.Matchers,
		"component": q.Component,
		"owner":     q.Owner,
		"health":    q.Health,
		"sort":      q.Sort,
		"url":       q.URL,
	})
}

// encodeParams returns the parameters that are not empty, and a limit for which 0 means all.
func encodeParams(limit int, params map[string]string) url.Values {
	v := url.Values{}
	for name, text := range params {
		if text != "" {
			v.Set(name, text)
		}
	}

	v.Set("limit", strconv.Itoa(cmp.Or(limit, math.MaxInt32)))
	return v
}

// showTargets shows the targets as a table.
func showTargets(p printer, resp apiResponse, page targets.Page) (healthy bool) {
	p.printLine("%s", formatTargetCounts(page))
	p.warnSilent(page.Silent)
	if len(page.Targets) == 0 {
		return true
	}

	p.printLine("")
	t := table{columns: []column{
		{title: "OWNER", minWidth: 8},
		{title: "HEALTH"},
		{title: "SCRAPED"},
		{title: "TOOK", right: true},
		{title: "SAMPLES", right: true},
		{title: "TARGET", minWidth: 24},
		{title: "COMPONENT", minWidth: 12, keepTail: true},
		{title: "ERROR", minWidth: 20},
	}}
	for _, pl := range page.Targets {
		t.addRow(placementRow(resp.at, pl)...)
	}
	t.write(p)
	return true
}

// formatTargetCounts returns the numbers of matching and shown targets.
func formatTargetCounts(page targets.Page) string {
	text := formatCount(page.Matched, "target")
	if page.Matched != page.Total {
		text += " of " + formatNumber(page.Total)
	}
	if len(page.NoLabel) > 0 && page.Total > 0 {
		text += ": no target has the label " + strings.Join(page.NoLabel, ", or the label ")
	}
	if shown := len(page.Targets); shown < page.Matched {
		text += fmt.Sprintf("; the first %s are shown, --limit 0 shows all", formatNumber(shown))
	}
	return text
}

// placementRow returns the row of a target.
func placementRow(now time.Time, pl targets.Placement) []cell {
	row := newRow(pl.Owner, pl.Health, formatAgo(now, pl.At), "", "", pl.URL, pl.Component, formatScrapeError(pl.Scrape))

	if pl.Owner == "" {
		row[0] = cell{"nobody", bad}
	}
	if !pl.At.IsZero() {
		row[3].text = formatDuration(pl.Duration)
		row[4].text = formatNumber(pl.Samples)
	}
	if !pl.DownSince.IsZero() {
		row[1].text += " " + formatDuration(now.Sub(pl.DownSince).Truncate(time.Second))
	}
	if pl.Health == status.Down {
		row[1].style = bad
		row[7].style = bad
	}
	return row
}

// formatScrapeError returns the error of a scrape without the URL, which has its own column.
func formatScrapeError(s status.Scrape) string {
	if !strings.HasPrefix(s.Err, "Get \"") {
		return s.Err
	}
	if _, after, ok := strings.Cut(s.Err, "\": "); ok {
		return after
	}
	return s.Err
}
