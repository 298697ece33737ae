package fleetcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/queries"
	"github.com/divvy-collector/divvy/try/reduce"
)

// volumeOptions are the flags of divvy fleet volume.
type volumeOptions struct {
	volume.Query
	queryOptions
	hasLimit   bool
	withRules  bool
	outputPath string
}

// newVolume returns divvy fleet volume.
func newVolume(s *session) *cobra.Command {
	var o volumeOptions
	cmd := &cobra.Command{
		Use:   "volume [SELECTOR]",
		Short: "Show where series and bytes come from",
		Long: "Show the data that the fleet sends: active series by metric, job and target, with their growth and\n" +
			"churn in the last hour; lines by stream label; OTLP by service; and the labels with most values.\n\n" +
			"--rules proposes rules that aggregate or drop the 20 largest metrics. With --queries, the rules cover all\n" +
			"metrics, and remove the names, buckets and labels that no query needs. Once they run, the exit code is 1\n" +
			"if a query needs something that they remove.",
		Example: "  divvy fleet volume\n" +
			"  divvy fleet volume --rules --queries dashboards/ --queries rules/ --output reduce.alloy\n" +
			"  divvy fleet volume '{job=\"api\"}' --by path --limit 3 --rules",
		Args: requireArgRange(0, 1, "at most one selector"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.hasLimit = cmd.Flags().Changed("limit")
			if len(o.queryPaths) > 0 && !cmd.Flags().Changed("timeout") {
				s.client.Timeout = reductionTimeout
			}
			return exitFailed(s.runVolume(cmd.Context(), o, args))
		},
	}

	fs := cmd.Flags()
	fs.StringVar(&o.By, "by", "", "group by this `label`, or by metric, target or service")
	fs.StringVar(&o.Component, "component", "", "`ID` of the writer or exporter that sends the data")
	fs.IntVar(&o.Limit, "limit", 10, "`number` of rows in each table")
	fs.BoolVar(&o.withRules, "rules", false, "propose rules that reduce the data; with --by, print the rule that drops each row")
	fs.StringVar(&o.outputPath, "output", "",
		"write the rules for --queries to this `file`: NAME.alloy for components, or NAME.yaml for values of the chart")
	completeFiles(cmd, "output")
	o.registerFlags(cmd)
	return cmd
}

func (s *session) runVolume(ctx context.Context, o volumeOptions, selectors []string) error {
	hasQueries := len(o.queryPaths) > 0
	switch {
	case o.Limit < 1 || o.Limit > volume.MaxRows:
		return fmt.Errorf("--limit must be from 1 to %d", volume.MaxRows)
	case hasQueries && o.By != "":
		return errors.New("--queries checks the rules for whole metrics; leave out --by")
	case !hasQueries && (o.outputPath != "" || o.acceptPath != ""):
		return errors.New("--output and --accept need --queries, with your dashboards and rules")
	}

	params := url.Values{"l": selectors, "by": {o.By}, "component": {o.Component}, "limit": {strconv.Itoa(o.Limit)}}
	req := apiRequest{path: "volume", params: params}
	if hasQueries || (o.withRules && o.By == "") {
		params.Set("rules", "true")
		if !o.hasLimit {
			params.Del("limit") // proposals have another default than tables
		}
		if hasQueries {
			return s.reduceSeries(ctx, req, o)
		}
		return s.proposeRules(ctx, req, nil)
	}

	return fetchAndShow(ctx, s, req, func(p printer, _ apiResponse, v traffic.Volume) bool {
		if o.By != "" {
			v.Labels = nil
		}
		showVolume(p, v, o.withRules)
		return true
	})
}

// A checkedVolume is the output of --queries with --json.
type checkedVolume struct {
	traffic.Volume
	Files  []*queries.File `json:"queryFiles"`
	Checks []proposedRule  `json:"checks"`

	Reduction *reduce.Result `json:"reduction,omitempty"`
}

// proposeRules prints a node's proposals for the largest metrics, with the verdicts of set, which may be nil.
func (s *session) proposeRules(ctx context.Context, req apiRequest, set *queries.Set) error {
	var v traffic.Volume
	resp, err := s.client.getJSON(ctx, req, &v)
	switch {
	case err != nil:
		return err
	case s.json && set == nil:
		return s.writeRawBody(resp)
	case v.Proposals == nil:
		return errors.New("the response has no proposals")
	}

	byFamily, err := listProposedRules(v.Proposals.Families, set)
	if err != nil {
		return err
	}
	if s.json {
		checks := append([]proposedRule{}, slices.Concat(byFamily...)...)
		return json.NewEncoder(s.Out).Encode(checkedVolume{Volume: v, Files: set.Files, Checks: checks})
	}

	p := s.newPrinter()
	showProposals(p, v.Proposals.Silent, byFamily, set)
	for _, t := range v.Tables {
		if set == nil && t.Signal != volume.Series {
			showVolumeTable(p, t, true)
		}
	}
	return nil
}

func showVolume(p printer, v traffic.Volume, withRules bool) {
	p.warnSilent(v.Silent)
	if len(v.Tables) == 0 {
		p.printLine("No series, lines or OTLP data that the fleet sends match this query.")
		p.printLine("divvy fleet why says where a missing metric ends.")
		return
	}

	p.printLine("Sent by %s. Growth, churn and traffic cover the last %s.",
		formatCount(v.Nodes, "node"), formatDuration(v.Span))
	showVolumeTable(p, v.Tables[0], withRules)
	showLabels(p, v.Labels)
	for _, t := range v.Tables[1:] {
		showVolumeTable(p, t, withRules)
	}
}

func showLabels(p printer, list []volume.Label) {
	if len(list) == 0 {
		return
	}

	p.printLine("\nLabels with most values")
	t := table{columns: []column{
		{title: "VALUES", right: true},
		{title: "USED BY", right: true},
		{title: "LABEL", minWidth: 20},
	}}
	for _, l := range list {
		t.addRow(newRow(humanize.Count(l.Values), humanize.Count(l.Count)+" "+l.Signal, l.Name)...)
	}
	t.write(p)
}

func showVolumeTable(p printer, t volume.Table, withRules bool) {
	p.printLine("\n%s %s by %s", humanize.Count(t.Total.Count), t.Signal, t.By)
	formatVolume(t).write(p)
	if !withRules {
		return
	}

	for _, row := range t.Rows {
		showSaving(p, t.Signal, row.Count, row.Saving)
	}
}

func formatVolume(v volume.Table) *table {
	t := &table{columns: []column{
		{title: strings.ToUpper(v.Signal), right: true},
		{title: "BYTES", right: true},
		{title: "LABEL BYTES", right: true},
		{title: "TOP LABEL", minWidth: 16},
		{title: "SHARE", right: true},
		{title: "GROWTH", right: true},
		{title: "CHURN", right: true},
		{title: sanitiseLine(strings.ToUpper(v.By)), minWidth: 20},
	}}

	for _, r := range v.Rows {
		row := newRow(humanize.Count(r.Count), "", "", "", fmt.Sprintf("%.1f %%", 100*r.Share), "", "", r.Name(v.By))
		if v.Total.Bytes > 0 {
			row[1].text = humanize.Bytes(r.Bytes)
		}
		if r.LabelBytes > 0 {
			row[2].text = humanize.Bytes(r.LabelBytes)
		}
		if l := r.TopLabel; l != nil {
			row[3].text = sanitiseLine(l.Name) + " (" + humanize.Count(l.Values) + ")"
		}
		if v.HasChanges {
			row[5].text = humanize.Count(r.Growth())
			row[6].text = humanize.Count(r.Ended)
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
		volume.NameComponent(signal), humanize.Count(items), signal, 100*s.Share, s.ShareOf)
	printRule(p, s.Rule)
}
