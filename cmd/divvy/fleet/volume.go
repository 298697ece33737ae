package fleet

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/internal/telemetry/volume"
	"github.com/divvy-collector/divvy/web/ui/human"
)

// newVolume returns divvy fleet volume.
func newVolume(s *session) *cobra.Command {
	var q volume.Query
	var withRules bool
	cmd := &cobra.Command{
		Use:   "volume [SELECTOR]",
		Short: "Show where series and bytes come from",
		Long: "Show the data that the fleet sends: active series by metric, job and target, with their growth and\n" +
			"churn in the last hour; lines by stream label; OTLP by service; and the labels with most values.",
		Example: "  divvy fleet volume\n  divvy fleet volume '{job=\"api\"}' --by path --limit 3 --rules",
		Args:    requireArgRange(0, 1, "at most one selector"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.Limit < 1 || q.Limit > volume.MaxRows {
				return exitFailed(fmt.Errorf("--limit must be from 1 to %d", volume.MaxRows))
			}

			show := func(p printer, _ apiResponse, v report.Volume) bool {
				if q.By != "" {
					v.Labels = nil
				}
				showVolume(p, v, withRules)
				return true
			}
			params := url.Values{"l": args, "by": {q.By}, "component": {q.Component}, "limit": {strconv.Itoa(q.Limit)}}
			return fetchAndShow(cmd.Context(), s, apiRequest{"volume", params}, show)
		},
	}

	fs := cmd.Flags()
	fs.StringVar(&q.By, "by", "", "group by this `label`, or by metric, target or service")
	fs.StringVar(&q.Component, "component", "", "`ID` of the component that sends the data")
	fs.IntVar(&q.Limit, "limit", 10, "`number` of rows in each table")
	fs.BoolVar(&withRules, "rules", false, "print the rule that drops each row")
	return cmd
}

func showVolume(p printer, v report.Volume, withRules bool) {
	p.warnSilent(v.Silent)
	if len(v.Tables) == 0 {
		p.printLine("No series, lines or OTLP data that the fleet sends match this query.")
		return
	}

	p.printLine("Sent by %s. Growth, churn and traffic cover the last %s.",
		formatCount(v.Nodes, "node"), formatDuration(v.Span))
	for _, t := range v.Tables {
		p.printLine("\n%s %s by %s", human.Count(t.Total.Count), t.Signal, t.By)
		formatVolume(t).write(p)
		for _, row := range t.Rows {
			if withRules {
				showSaving(p, t.Signal, row.Count, row.Saving)
			}
		}
	}
	if len(v.Labels) == 0 {
		return
	}

	p.printLine("\nLabels with most values")
	t := table{columns: []column{
		{title: "VALUES", right: true},
		{title: "USED BY", right: true},
		{title: "LABEL", minWidth: 20},
	}}
	for _, l := range v.Labels {
		t.addRow(newRow(human.Count(l.Values), human.Count(l.Count)+" "+l.Signal, l.Name)...)
	}
	t.write(p)

	for _, l := range v.Labels {
		if withRules {
			showSaving(p, l.Signal, l.Count, l.Saving)
		}
	}
}

func formatVolume(v volume.Table) *table {
	t := &table{columns: []column{
		{title: strings.ToUpper(v.Signal), right: true},
		{title: "BYTES", right: true},
		{title: "SHARE", right: true},
		{title: "GROWTH", right: true},
		{title: "CHURN", right: true},
		{title: sanitiseLine(strings.ToUpper(v.By)), minWidth: 20},
	}}

	for _, r := range v.Rows {
		row := newRow(human.Count(r.Count), "", fmt.Sprintf("%.1f %%", 100*r.Share), "", "", r.Name(v.By))
		if v.Total.Bytes > 0 {
			row[1].text = human.Bytes(r.Bytes)
		}
		if v.HasChanges {
			row[3].text = human.Count(r.Growth())
			row[4].text = human.Count(r.Ended)
		}
		t.addRow(row...)
	}
	return t
}

func showSaving(p printer, signal string, items int64, s volume.Saving) {
	if s.Rule == "" {
		p.printLine("// One rule cannot express this selector.")
		return
	}

	p.printLine("\n// In %s, this saves %s %s (%.1f %% of all %s).",
		volume.NameComponent(signal), human.Count(items), signal, 100*s.Share, s.ShareOf)
	p.printRaw(sanitiseText(strings.TrimSpace(strings.ReplaceAll(s.Rule, "\t", "  "))))
}
