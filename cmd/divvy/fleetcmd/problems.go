package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
)

// listProblems returns the problems of a fleet. It adds the one about outdated nodes, which a node
// does not report if it runs 0.6.0 or is outdated itself.
func listProblems(f fleet.Status) []fleet.Problem {
	isOutdated := func(p fleet.Problem) bool { return p.Code == condition.NodeOutdated }
	if slices.ContainsFunc(f.Problems, isOutdated) {
		return f.Problems
	}
	return slices.Concat(f.Problems, f.ListOutdatedProblems())
}

// showProblems prints a row for each problem.
func (p printer) showProblems(now time.Time, problems []fleet.Problem) {
	problems = fleet.FoldProblems(problems)
	if p.columns == 0 {
		problemTable(now, problems).write(p)
		return
	}

	for _, problem := range problems {
		p.showWrappedProblem(now, problem)
	}
}

// problemTable returns one line for each problem. It has the whole sentence, for grep.
func problemTable(now time.Time, problems []fleet.Problem) *table {
	t := &table{columns: []column{
		{title: "SEVERITY"},
		{title: "COMPONENT"},
		{title: "SINCE"},
		{title: "NODES"},
		{title: "RUNBOOK"},
		{title: "CAUSE"},
	}}

	for _, problem := range problems {
		since := ""
		if !problem.Since.IsZero() {
			since = formatAgo(now, problem.Since)
		}

		nodes := strings.Join(problem.Nodes.Names(), ",")
		t.addRow(newRow(string(problem.Severity), problem.Component, since, nodes, runbookCommand(problem), problem.Text)...)
	}
	return t
}

// showWrappedProblem prints a problem within the width of the terminal.
func (p printer) showWrappedProblem(now time.Time, problem fleet.Problem) {
	severity := cmp.Or(string(problem.Severity), "problem")
	cause := problem.Text
	if problem.Cause != "" {
		cause = strings.TrimPrefix(problem.Component+": "+problem.Cause, ": ")
	}
	p.printWrapped(bad, fmt.Sprintf("%-9s", severity), cause)

	var scope []string
	if nodes := problem.Nodes.Names(); len(nodes) > 0 {
		scope = append(scope, "on "+humanize.List(nodes))
	}
	if !problem.Since.IsZero() {
		scope = append(scope, "since "+formatAgo(now, problem.Since))
	}

	indent := strings.Repeat(" ", 9)
	p.printWrapped(plain, indent, strings.Join(scope, ", "))
	p.printWrapped(faint, indent, runbookCommand(problem))
}

// runbookCommand returns the command that prints the runbook of a problem, or "".
func runbookCommand(problem fleet.Problem) string {
	if problem.Runbook == "" {
		return ""
	}
	return "divvy doc " + problem.Runbook
}

// printWrapped prints text after prefix, and indents further lines by the length of prefix. It
// breaks lines only between words, and prints nothing if text is empty.
func (p printer) printWrapped(style textStyle, prefix, text string) {
	indent := utf8.RuneCountInString(prefix)
	width := cmp.Or(p.columns, math.MaxInt)

	var lines []string
	for word := range strings.FieldsSeq(text) {
		last := len(lines) - 1
		if last >= 0 && indent+utf8.RuneCountInString(lines[last]+" "+word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}

	for _, line := range lines {
		p.printStyled(style, "%s%s", prefix, line)
		prefix = strings.Repeat(" ", indent)
	}
}

// warnProblems prints the number of the fleet's problems, if it has any.
func (p printer) warnProblems(f fleet.Status) {
	if n := len(listProblems(f)); n > 0 {
		p.printStyled(bad, "the fleet has %s; run divvy fleet status", formatCount(n, "problem"))
	}
}

// statusTimeout is enough for a node to respond, since it waits two seconds for its peers.
const statusTimeout = 3 * time.Second

// fetchStatusOrEmpty returns the status for a command that can do without it.
func (s *session) fetchStatusOrEmpty(ctx context.Context) fleet.Status {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()

	var f fleet.Status
	if _, err := s.client.getJSON(ctx, apiRequest{path: "status"}, &f); err != nil {
		return fleet.Status{}
	}
	return f
}

// withProblemCount makes cmd end with the number of the fleet's problems on standard error, unless
// it fails or prints JSON.
func (s *session) withProblemCount(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)

		var exit *Exit
		hasFailed := errors.As(err, &exit) && exit.Code == codeFailed
		if !hasFailed && !s.json {
			newPrinter(s.Err, s.Getenv).warnProblems(s.fetchStatusOrEmpty(cmd.Context()))
		}
		return err
	}
	return cmd
}
