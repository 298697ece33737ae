package fleetcmd

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// newOwner returns divvy fleet owner.
func newOwner(s *session) *cobra.Command {
	q := fleet.TargetQuery{Limit: 50}
	cmd := &cobra.Command{
		Use:   "owner URL|LABELS|INSTANCE",
		Short: "Show which node scrapes a target, since when, and why",
		Long: "Show which node scrapes a target: by its URL, by labels such as job=api,instance=a:9100, or by its instance.\n\n" +
			"The exit code is 1 if no node knows such a target, or if one has no owner or several.",
		Example: "  divvy fleet owner http://10.0.0.7:9100/metrics\n" +
			"  divvy fleet owner 10.0.0.7:9100\n" +
			"  divvy fleet owner '{job=\"api\",instance=\"10.0.0.7:9100\"}'",
		Args: requireArgs(1, "one URL, selector or instance"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.Limit < 0 {
				return exitFailed(fmt.Errorf("--limit %d is negative; 0 shows all", q.Limit))
			}
			if err := parseTargetArg(&q, args[0]); err != nil {
				return exitFailed(err)
			}

			show := func(p printer, resp apiResponse, page targets.Page) bool {
				return showOwners(p, resp, status.HidePasswords(args[0]), page)
			}
			return fetchAndShow(cmd.Context(), s, apiRequest{path: "owner", params: targetParams(q)}, show)
		},
	}

	cmd.Flags().StringVar(&q.Component, "component", q.Component, "`ID` of the component that has the target")
	cmd.Flags().IntVar(&q.Limit, "limit", q.Limit, "`number` of targets to show; 0 means all")
	s.completeFromFleet(cmd, "component", componentsOf)
	return cmd
}

var urlScheme = regexp.MustCompile(`^\s*\w+://`)

// parseTargetArg sets the URL or the matchers of q from a URL, a selector or an instance.
func parseTargetArg(q *fleet.TargetQuery, text string) error {
	switch {
	case strings.TrimSpace(text) == "":
		return errors.New("the target is empty; give its URL, labels or instance")
	case selector.Like(text) && !urlScheme.MatchString(text):
		q.Matchers = text
	case strings.Contains(text, "://"):
		q.URL = status.HidePasswords(text) // nodes compare masked URLs, and the password is not sent
	case strings.Contains(text, "="):
		q.Matchers = text
	default:
		q.Matchers = fmt.Sprintf("instance=%q", text)
	}
	return nil
}

// showOwners shows the owner and the details of each target.
func showOwners(p printer, resp apiResponse, arg string, page targets.Page) (healthy bool) {
	p.warnSilent(page.Silent)
	if page.Dropped.Count > 0 {
		p.showDroppingRules(arg, page.Dropped)
		return false
	}
	if page.Matched == 0 {
		p.printStyled(bad, "no node knows a target %s; there are %s, see divvy fleet targets",
			arg, formatNumber(page.Total))
		return false
	}

	healthy = true
	owners := groupOwners(page.Targets)
	for i, pl := range page.Targets {
		if i > 0 {
			p.printLine("")
		}
		hasOneOwner := p.showHeadline(pl, owners[placementKey(pl)])
		healthy = healthy && hasOneOwner
		p.showPlacement(resp.at, pl)
	}

	if left := page.Matched - len(page.Targets); left > 0 {
		p.printLine("\n%s more; --limit 0 shows all", formatNumber(left))
	}
	return healthy
}

// showDroppingRules shows the rule that drops each target.
func (p printer) showDroppingRules(arg string, dropped targets.Dropped) {
	p.printStyled(bad, "no node scrapes a target %s", arg)

	for _, t := range dropped.Targets {
		name := cmp.Or(t.Before.Get("__address__"), "a target")
		i := slices.IndexFunc(t.Steps, func(r status.Rule) bool { return !r.Kept })
		if i < 0 { // for example, its rules have removed all labels
			p.printLine("\n%s is dropped by %s", name, t.Component)
		} else {
			p.printLine("\n%s is dropped by rule %d of %s", name, i+1, t.Component)
			p.printLine("  %-10s %s", "rule", t.Steps[i].Rule)
		}
		p.printLine("  %-10s %s", "labels", t.Before.String())
	}

	if left := dropped.Count - len(dropped.Targets); left > 0 {
		p.printLine("\n%s more", formatNumber(left))
	}
}

// placementKey identifies a target by component and URL.
func placementKey(pl targets.Placement) string { return pl.Component + " " + pl.URL }

// groupOwners returns the nodes that scrape each clustered target, by placementKey. There are
// several if nodes disagree on membership, or if labels that differ between nodes turn one target
// into several.
func groupOwners(placements []targets.Placement) map[string][]string {
	owners := map[string][]string{}
	for _, pl := range placements {
		if !pl.Clustered {
			continue
		}

		key := placementKey(pl)
		for _, node := range append([]string{pl.Owner}, pl.Owners...) {
			if node != "" && !slices.Contains(owners[key], node) {
				owners[key] = append(owners[key], node)
			}
		}
	}
	return owners
}

// showHeadline names the owners of a target, and reports whether there is exactly one.
func (p printer) showHeadline(pl targets.Placement, owners []string) (healthy bool) {
	switch {
	case pl.Owner == "":
		p.printStyled(bad, "%s is scraped by nobody", pl.URL)
	case len(owners) > 1:
		p.printStyled(bad, "%s is scraped by %s", pl.URL, humanize.List(owners))
	default:
		p.printStyled(good, "%s is scraped by %s", pl.URL, pl.Owner)
		return true
	}
	return false
}

// showPlacement shows the details of a target.
func (p printer) showPlacement(now time.Time, pl targets.Placement) {
	row := func(name, text string) {
		if text != "" {
			p.printLine("  %-10s %s", name, text)
		}
	}

	row("labels", pl.Labels.String())
	row("component", pl.Component)
	row("zone", pl.Place.Location().Zone)
	row("host", pl.Place.Location().Host)
	row("owner", describeOwnership(now, pl))
	row("why", pl.Why)
	row("known on", humanize.List(pl.Known))
	if !pl.Next.IsZero() {
		row("next slot", fmt.Sprintf("%s, %s, every %s",
			humanize.Stamp(pl.Next), formatScheduled(now, pl.Next), formatDuration(pl.Interval)))
	}

	if pl.At.IsZero() {
		row("scraped", "not yet")
		return
	}
	row("scraped", fmt.Sprintf("%s, %s, in %s: %s of %s, %s kept",
		humanize.Stamp(pl.At), formatAgo(now, pl.At), formatDuration(pl.Duration),
		formatCount(pl.Samples, "sample"), humanize.Bytes(int64(pl.Bytes)), formatNumber(pl.Kept)))
	row("health", pl.Health)
	row("error", pl.Err)
}

// describeOwnership returns the owner of a target, the start of its ownership, and the previous
// owner.
func describeOwnership(now time.Time, pl targets.Placement) string {
	text := orDash(pl.Owner)
	if !pl.Since.IsZero() {
		text += fmt.Sprintf(" since %s, %s", humanize.Stamp(pl.Since), formatAgo(now, pl.Since))
	}
	if pl.Previous != "" {
		text += "; before, " + pl.Previous
	}
	return text
}
