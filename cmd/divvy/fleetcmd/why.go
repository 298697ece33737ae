package fleetcmd

import (
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet/explain"
)

// newWhy returns divvy fleet why.
func newWhy(s *session) *cobra.Command {
	var line string
	cmd := &cobra.Command{
		Use:   "why METRIC|LOG",
		Short: "Say why a metric or a log line is missing",
		Long: "Follow a series or a line through discovery, source, processing and delivery on all nodes, and print\n" +
			"each step up to the one where it ends. Name a metric by a selector, a target by its address, and a log by\n" +
			"its path, a part of its name, or its labels. The nodes fetch up to 60 targets once more. Nothing is delivered.\n\n" +
			"The exit code is 0 if all nodes respond and all examined items are sent without a known error, and otherwise 1.",
		Example: "  divvy fleet why 'http_requests_total{job=\"shop\"}'\n" +
			"  divvy fleet why /var/log/shop/app.log --line 'GET /healthz 200'",
		Args: requireArgs(1, "a selector or the path of a log"),
		RunE: func(cmd *cobra.Command, args []string) error {
			params := url.Values{"q": args, "line": {line}}
			return fetchAndShow(cmd.Context(), s, apiRequest{path: "why", params: params}, showTrails)
		},
	}

	cmd.Flags().StringVar(&line, "line", "", "the `text` of a line, as it is in the log, for the stages")
	return cmd
}

func showTrails(p printer, _ apiResponse, r explain.Report) (healthy bool) {
	for _, t := range r.Trails {
		style := bad
		if t.Outcome == explain.Sent {
			style = good
		}

		title := fmt.Sprintf("%s, on %s", t.Outcome, humanize.List(t.Nodes))
		if t.Count > 1 {
			title += fmt.Sprintf(" (one of %s alike)", formatNumber(t.Count))
		}
		p.printStyled(style, "%s", title)

		showSteps(p, t.Steps)
		p.printLine("")
	}

	p.printLine("Examined %s of %s matching targets and logs.", formatNumber(r.Examined), formatNumber(r.Matching))
	for _, note := range r.Notes {
		p.printWrapped(plain, "", note)
	}
	return r.IsSent()
}

func showSteps(p printer, steps []explain.Step) {
	previous := ""
	for _, step := range steps {
		place := step.Component
		if step.Position != "" {
			place += " (" + step.Position + ")"
		}

		text := step.Text
		if place != "" && place != previous {
			text = place + ": " + text
		}
		p.printWrapped(plain, fmt.Sprintf("  %-12s", step.Stage), text)
		previous = place
	}
}
