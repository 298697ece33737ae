package fleetcmd

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/traffic"
)

// A topView is the content of divvy fleet top.
type topView struct {
	at         time.Time
	balances   traffic.Balances
	fleet      fleet.Status      // empty if the status is not known
	stepErrors map[string]string // the last error of a step, by component
}

const (
	wideTerminal = 120 // columns from which counts that are all zero are shown
	maxStepWidth = 40  // of the name of a step in a terminal
)

func (v topView) show(p printer) {
	p.printLine("Items per second on %s, over the last %s",
		formatCount(v.balances.Nodes, "node"), formatDuration(v.balances.Window))
	p.warnSilent(v.balances.Silent)
	if len(v.balances.Components) == 0 {
		p.printLine("Nothing has been counted yet.")
		return
	}

	p.printLine("")
	t := v.buildTable(p)
	if p.columns == 0 {
		t.write(p)
	} else {
		writeWithErrorsBelow(p, t)
	}

	if len(v.balances.Components) == 1 {
		showFailures(p, v.at, v.balances.Components[0])
	}
}

// buildTable returns the rows of all components: first writers whose receivers fail, then other
// components with failures.
func (v topView) buildTable(p printer) *table {
	outages := findOutages(v.fleet)
	rank := func(b accounting.Balance) int {
		switch {
		case outages[b.Component] != "":
			return 0
		case slices.ContainsFunc(b.Totals, hasFailures):
			return 1
		}
		return 2
	}
	components := slices.SortedFunc(slices.Values(v.balances.Components), func(a, b accounting.Balance) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Component, b.Component))
	})

	t := &table{columns: []column{{title: "COMPONENT"}, {title: "UNIT"}}}
	for _, title := range []string{"IN", "OUT", "MERGED", "DROPPED", "LOST", "RETURNED", "ERRORS", "HELD"} {
		t.columns = append(t.columns, column{title: title, right: true})
	}
	t.columns = append(t.columns, column{title: "LAST ERROR"})

	for _, b := range components {
		for _, a := range b.Totals {
			t.addRow(accountRow(b.Component, a, v.describeError(b, a, outages[b.Component]))...)
		}
		for _, a := range b.Steps {
			t.addRow(accountRow("  "+p.fitStep(a.Step)+formatMisses(a.Rates), a, v.describeError(b, a, ""))...)
		}
	}
	return t
}

func (p printer) fitStep(name string) string {
	if p.columns == 0 {
		return name
	}
	return truncateText(name, maxStepWidth, false)
}

// findOutages returns the last response of a failing receiver, by writer. The counts do not show
// it, because items that are retried have not failed.
func findOutages(f fleet.Status) map[string]string {
	outages := map[string]string{}
	for _, n := range f.Nodes {
		for _, q := range n.Queues {
			isFailing := !q.FailingSince.IsZero() || q.Refused || q.Backlog+q.Apart > 0
			if isFailing && outages[q.Component] == "" {
				outages[q.Component] = q.Err
			}
		}
	}
	return outages
}

func hasFailures(a accounting.Account) bool { return a.Rates.Failed+a.Rates.Errors > 0 }

// describeError returns the current error of a row of b, or "". Of a writer with several signals,
// an outage concerns those that it holds.
func (v topView) describeError(b accounting.Balance, a accounting.Account, outage string) string {
	holds := func(a accounting.Account) bool { return a.Counts.Held > 0 }
	isAffected := holds(a) || !slices.ContainsFunc(b.Totals, holds)

	switch {
	case outage != "" && isAffected:
		return outage
	case hasFailures(a):
		return cmp.Or(a.Last.Error, v.stepErrors[b.Component], "see divvy fleet top "+b.Component)
	}
	return ""
}

func accountRow(name string, a accounting.Account, lastError string) []cell {
	r := a.Rates
	unit := string(a.Unit)
	if a.Unit == accounting.Targets {
		r = accounting.Rates{Out: float64(a.Counts.Out), Dropped: float64(a.Counts.Dropped)}
		unit = "targets now"
	}

	lost := r.Lost()
	failures := r.Errors
	if a.Unit == accounting.Scrapes { // a failed scrape yields no data that could be lost
		failures += lost
		lost = 0
	}

	row := []cell{{name, badIf(lastError != "")}, {text: unit}}
	values := []float64{r.In(), r.Forwarded(), r.Merged, r.Dropped, lost, r.Returned, failures, float64(a.Counts.Held)}
	for _, value := range values {
		row = append(row, cell{text: humanize.Short(value)})
	}
	return append(row, cell{lastError, bad})
}

// writeWithErrorsBelow prints each cell of the last column below its row, so that neither names nor
// errors are truncated.
func writeWithErrorsBelow(p printer, t *table) {
	lastErrors := make([]string, 1, 1+len(t.rows)) // the titles have none
	for _, row := range t.rows {
		lastErrors = append(lastErrors, row[len(row)-1].text)
		row[len(row)-1] = cell{}
	}
	if p.columns < wideTerminal {
		clearZeroColumns(t)
	}

	var text strings.Builder
	buffered := p
	buffered.w = &text
	t.write(buffered)

	for i, line := range slices.Collect(strings.Lines(text.String())) {
		p.printRaw(strings.TrimSuffix(line, "\n"))
		p.printWrapped(bad, "    ", lastErrors[i])
	}
}

// clearZeroColumns empties the columns after OUT that have only zeros, so that t leaves them out.
func clearZeroColumns(t *table) {
	out := slices.IndexFunc(t.columns, func(c column) bool { return c.title == "OUT" })
	for i := out + 1; i < len(t.columns); i++ {
		if slices.ContainsFunc(t.rows, func(row []cell) bool { return row[i].text != humanize.Short(0) }) {
			continue
		}

		for _, row := range t.rows {
			row[i] = cell{}
		}
	}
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
