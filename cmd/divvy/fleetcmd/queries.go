package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/queries"
	"github.com/divvy-collector/divvy/try/querysource"
)

// queryOptions are the flags of the commands that check queries.
type queryOptions struct {
	queryPaths []string
	acceptPath string
}

func (o *queryOptions) registerFlags(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&o.queryPaths, "queries", nil,
		"check the rules against the dashboards, rules and query logs at this `path`, or at the URL of a Grafana, "+
			"Prometheus or ruler; repeatable. Options follow a URL, as in URL,token-env=VARIABLE; "+
			"the others are token-file, username, tenant, ca-file, http-config and skip-rules")
	completeFiles(cmd, "queries")

	cmd.Flags().StringVar(&o.acceptPath, "accept", "", "YAML `file` with the findings of --queries that you accept")
	completeFiles(cmd, "accept")
}

// readQueries returns the queries at some paths or URLs, or nil if there are none.
func (s *session) readQueries(ctx context.Context, o queryOptions) (*queries.Set, error) {
	acceptances, err := o.readAcceptances()
	if err != nil || len(o.queryPaths) == 0 {
		return nil, exitFailed(err)
	}

	progress := log.New(s.Err, "", 0) // serialises concurrent lines
	servers := querysource.Config{
		Getenv:   s.Getenv,
		Timeout:  s.client.Timeout,
		Progress: func(line string) { progress.Print(sanitiseLine(line)) },
	}
	fetch := func(argument string, add func(queries.Document)) (string, error) {
		return servers.Fetch(ctx, argument, add)
	}

	set, err := queries.ReadWith(fetch, o.queryPaths...)
	if err != nil {
		return nil, exitFailed(err)
	}

	for _, a := range set.Accept(acceptances) {
		servers.Progress(fmt.Sprintf("%s: the entry for %s matches no query; update or remove it", o.acceptPath, a))
	}
	return set, nil
}

func (o queryOptions) readAcceptances() ([]queries.Acceptance, error) {
	if o.acceptPath == "" {
		return nil, nil
	}
	if len(o.queryPaths) == 0 {
		return nil, errors.New("--accept needs --queries")
	}

	content, err := os.Open(o.acceptPath)
	if err != nil {
		return nil, fmt.Errorf("read accepted findings: %w", err)
	}
	defer content.Close()

	list, err := queries.ReadAcceptances(content)
	if err != nil {
		return nil, fmt.Errorf("read accepted findings: %s: %w", o.acceptPath, err)
	}
	return list, nil
}

// fetchShapes returns the shapes of all series if the state has only a sample.
func (s *session) fetchShapes(ctx context.Context, running plan.State) (shapes traffic.Shapes, err error) {
	if !running.IsSampled() {
		return shapes, nil
	}

	_, err = s.client.getJSON(ctx, apiRequest{path: "plan-shapes"}, &shapes)
	return shapes, err
}

// showFiles names the arguments of --queries, because the verdicts hold only for their queries.
func showFiles(p printer, files []*queries.File) {
	p.printLine("Read %s. Other queries are not checked.", formatFileTotals(files))

	for len(files) > 0 {
		end := slices.IndexFunc(files, func(f *queries.File) bool { return f.Source != files[0].Source })
		if end < 0 {
			end = len(files)
		}
		showQuerySource(p, files[:end])
		files = files[end:]
	}
}

// showQuerySource prints the totals of one argument, and its files with the worst problems.
func showQuerySource(p printer, files []*queries.File) {
	if len(files) == 1 && files[0].Path == files[0].Source {
		showQueryFile(p, "  ", files[0])
		return
	}
	p.printLine("  %s: %s", files[0].Source, formatFileTotals(files))

	faulty := slices.DeleteFunc(slices.Clone(files), func(f *queries.File) bool { return f.Gap == queries.NoGap })
	slices.SortStableFunc(faulty, func(a, b *queries.File) int { return cmp.Compare(b.Gap, a.Gap) })

	for i, f := range faulty {
		switch rest := formatCount(len(faulty)-i, "file"); {
		case f.Gap == queries.NoQuery && len(faulty) > shownExamples: // as in any folder of manifests
			p.printLine("    %s with other content than queries; --json lists all", rest)
			return
		case i == shownExamples:
			p.printStyled(bad, "    and %s with problems; --json lists all", rest)
			return
		}
		showQueryFile(p, "    ", f)
	}
}

func showQueryFile(p printer, indent string, f *queries.File) {
	line := indent + f.Path + ": " + formatQueries(f.Queries)
	if len(f.Problems) > 0 {
		line += "; " + f.Problems[0] + formatMore(len(f.Problems)-1)
	}
	p.printStyled(badIf(f.Gap > queries.NoQuery), "%s", line)
}

func formatFileTotals(files []*queries.File) string {
	total := 0
	for _, f := range files {
		total += f.Queries
	}
	return formatQueries(total) + " in " + formatCount(len(files), "file")
}

func formatQueries(n int) string {
	if n == 1 {
		return "1 query"
	}
	return formatNumber(n) + " queries"
}

// formatMore returns the end of a line that shows only the first element of a list.
func formatMore(others int) string {
	if others <= 0 {
		return ""
	}
	return fmt.Sprintf(" (and %s more)", formatNumber(others))
}

// formatVerdict returns a result in one line.
func formatVerdict(r queries.Result) string {
	switch r.Verdict {
	case queries.NotUsed:
		return "not used in these files"
	case queries.Safe:
		return "safe: " + formatQueries(r.Queries)
	case queries.Accepted:
		return fmt.Sprintf("accepted: %s%s", r.Accepted[0], formatMore(len(r.Accepted)-1))
	case queries.Breaks:
		return fmt.Sprintf("breaks %s%s", r.Findings[0], formatMore(len(r.Findings)-1))
	}
	return fmt.Sprintf("unknown: %s%s", r.Findings[0], formatMore(len(r.Findings)-1))
}

// showConditions prints each condition once.
func showConditions(p printer, conditions []string) {
	for _, c := range slices.Compact(slices.Sorted(slices.Values(conditions))) {
		p.printLine("%s", c)
	}
}

// showQueryReport prints the section of a plan about queries.
func showQueryReport(p printer, r plan.QueryReport) {
	p.printRaw("")
	showFiles(p, r.Files)

	if len(r.Checks) == 0 {
		p.printLine("\nQueries: no series is dropped, relabeled or newly aggregated")
		return
	}

	p.printLine("\nQueries:")
	var conditions []string
	passing := map[queries.Verdict]int{}
	for _, c := range r.Checks {
		conditions = append(conditions, c.Conditions...)
		if c.Verdict.Passes() && len(c.Accepted) == 0 && len(r.Checks) > shownExamples {
			passing[c.Verdict]++
		} else {
			showQueryCheck(p, c)
		}
	}

	if safe, unused := passing[queries.Safe], passing[queries.NotUsed]; safe+unused > 0 {
		p.printLine("  %s without findings: %s safe, %s not used in these files; --json lists all",
			formatCount(safe+unused, "change"), formatNumber(safe), formatNumber(unused))
	}
	showConditions(p, conditions)
}

func showQueryCheck(p printer, c plan.QueryCheck) {
	change := c.Change
	if c.Preview {
		change += ", once preview is off"
	}
	if c.Verdict.Passes() {
		p.printLine("  %s: %s", change, formatVerdict(c.Result))
		return
	}

	p.printStyled(badIf(!c.Preview), "  %s: %s", change, c.Verdict)
	for _, f := range c.Findings[:min(len(c.Findings), shownExamples)] {
		p.printLine("    %s: %s", f.Verdict, f)
	}
	if more := len(c.Findings) - shownExamples; more > 0 {
		p.printLine("    and %s more; --json lists all", formatNumber(more))
	}
}
