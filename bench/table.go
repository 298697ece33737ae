package main

import (
	"fmt"
	"slices"
	"strings"
)

// A row holds the runs of one collector in one scenario.
type row struct {
	collector string
	runs      []run
}

// A rowGroup holds the rows of one scenario.
type rowGroup struct {
	scenario scenario
	rows     []row
}

// groupRuns groups runs by scenario and collector, in table order.
func groupRuns(scenarios []scenario, runs []run) (list []rowGroup) {
	for _, s := range scenarios {
		g := rowGroup{scenario: s}
		for _, c := range listCollectors(plan{before: "any"}) {
			r := row{collector: c.name}
			for _, one := range runs {
				if one.Scenario == s.name && one.Collector == c.name {
					r.runs = append(r.runs, one)
				}
			}
			if r.runs != nil {
				g.rows = append(g.rows, r)
			}
		}
		if g.rows != nil {
			list = append(list, g)
		}
	}
	return list
}

// values returns the metric of each run.
func (r row) values(metric func(run) float64) []float64 {
	values := make([]float64, len(r.runs))
	for i, one := range r.runs {
		values[i] = metric(one)
	}
	return values
}

// median returns the median of the metric over the runs.
func (r row) median(metric func(run) float64) float64 { return median(r.values(metric)) }

// findRow returns the row of the named collector.
func (g rowGroup) findRow(name string) (row, bool) {
	i := slices.IndexFunc(g.rows, func(r row) bool { return r.collector == name })
	if i < 0 {
		return row{}, false
	}
	return g.rows[i], true
}

// metricColumns returns the headings of the metrics table. Each "divvy ×" refers to the column
// before it.
func metricColumns() []string {
	return []string{
		"scenario", "collector", "CPU s per 1M samples", "divvy ×", "core", "peak", "anonymous MiB", "divvy ×", "RSS", "MiB per 1M series",
		"wire B/sample", "divvy ×", "lost / off", "testbed", "others", "runs", "begun",
	}
}

// formatTables returns a caption and one Markdown table each for metrics, aggregation, logs, OTLP,
// catching up and incidents. Tables without runs are omitted.
func formatTables(runs []run) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Medians (least to most). Binaries: %s.\n", formatBinaries(runs))
	table := func(list []rowGroup, columns []string, cells func(rowGroup, row) []string) {
		if list == nil {
			return
		}
		line := func(cells []string) { fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | ")) }
		b.WriteString("\n")
		line(columns)
		b.WriteString("|---|---|" + strings.Repeat("---:|", len(columns)-2) + "\n")
		for _, g := range list {
			for _, r := range g.rows {
				line(cells(g, r))
			}
		}
	}
	table(groupRuns(metricScenarios(), runs), metricColumns(), rowGroup.metricCells)
	table(groupRuns(aggregateScenarios(), runs), metricColumns(), rowGroup.metricCells)
	table(groupRuns(logScenarios(), runs), logColumns("line"), rowGroup.logCells)
	table(groupRuns(otlpScenarios(), runs), logColumns("item"), rowGroup.logCells)
	table(groupRuns(catchUpScenarios(), runs), catchUpColumns(), rowGroup.catchUpCells)

	if incidents := groupRuns(incidentScenarios(), runs); incidents != nil {
		table(incidents, incidentColumns(), rowGroup.incidentCells)
		b.WriteString(formatIncidentNotes())
	}
	return b.String()
}

// logColumns returns the headings of the log or OTLP table. item names the counted unit.
func logColumns(item string) []string {
	return []string{
		"scenario", "collector", "CPU s per 1M " + item + "s", "divvy ×", "core", "anonymous MiB", "divvy ×", "most RSS", "RSS",
		"wire B/" + item, "lost / doubled", "testbed", "others", "runs", "begun",
	}
}

// logCells returns the cells of r in the log or OTLP table. Idle scenarios compare core usage
// instead of CPU time per line.
func (g rowGroup) logCells(r row) []string {
	core := func(m run) float64 { return 100 * m.Core }
	memory := func(m run) float64 { return m.Anonymous }
	limits := g.scenario.limitsAgainst(r.collector)
	cells := []string{g.scenario.name, r.collector}
	if g.scenario.logs.isIdle() {
		cells = append(cells, "", g.formatRatio(r, core, limits.cpu), formatSpread("%.2f %%", r.values(core)))
	} else {
		cpu := func(m run) float64 { return m.CPU }
		cells = append(cells, formatSpread("%.2f", r.values(cpu)), g.formatRatio(r, cpu, limits.cpu), fmt.Sprintf("%.0f %%", r.median(core)))
	}
	lost, doubled := 0, int64(0)
	for _, m := range r.runs {
		lost, doubled = lost+m.Lost, doubled+m.Again
	}
	return append(cells,
		formatSpread("%.0f", r.values(memory)), g.formatRatio(r, memory, limits.memory),
		fmt.Sprintf("%.0f", r.median(func(m run) float64 { return m.MaxRSS })),
		fmt.Sprintf("%.0f", r.median(func(m run) float64 { return m.MeanRSS })),
		fmt.Sprintf("%.0f", r.median(func(m run) float64 { return m.Wire })),
		fmt.Sprintf("%d / %d", lost, doubled),
		fmt.Sprintf("%.0f %%", 100*r.median(func(m run) float64 { return m.Bed })),
		r.formatOtherCPU(), r.formatRunCount(), r.formatStartTime())
}

// formatBinaries lists the size and build ID of each collector.
func formatBinaries(runs []run) string {
	var list []string
	for _, r := range runs {
		text := fmt.Sprintf("%s %.1f MB (%s)", r.Collector, float64(r.Size)/1e6, r.Build)
		if !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return strings.Join(list, ", ")
}

// metricCells returns the cells of r in the metrics table.
func (g rowGroup) metricCells(r row) []string {
	cpu := func(m run) float64 { return m.CPU }
	memory := func(m run) float64 { return m.Anonymous }
	wire := func(m run) float64 { return m.Wire }
	percent := func(metric func(run) float64) string { return fmt.Sprintf("%.0f %%", 100*r.median(metric)) }
	limits := g.scenario.limitsAgainst(r.collector)
	cells := []string{g.scenario.name, r.collector}
	if g.scenario.idle {
		cells = append(cells, "", "", "", "", formatSpread("%.1f", r.values(memory)), g.formatRatio(r, memory, limits.memory),
			fmt.Sprintf("%.1f", r.median(func(m run) float64 { return m.MeanRSS })), "", "", "", "", "")
	} else {
		cells = append(cells,
			formatSpread("%.2f", r.values(cpu)), g.formatRatio(r, cpu, limits.cpu),
			percent(func(m run) float64 { return m.Core }),
			g.formatPeak(r),
			formatSpread("%.0f", r.values(memory)), g.formatRatio(r, memory, limits.memory),
			fmt.Sprintf("%.0f", r.median(func(m run) float64 { return m.MeanRSS })),
			fmt.Sprintf("%.0f", r.median(func(m run) float64 { return m.Anonymous / float64(m.Series) * 1e6 })),
			formatSpread("%.1f", r.values(wire)), g.formatRatio(r, wire, limits.wire),
			r.formatLosses(),
			percent(func(m run) float64 { return m.Bed }),
		)
	}
	return append(cells, r.formatOtherCPU(), r.formatRunCount(), r.formatStartTime())
}

// formatOtherCPU formats the CPU use of other processes, plus steal time.
func (r row) formatOtherCPU() string {
	return formatSpread("%.0f %%", r.values(func(m run) float64 { return 100 * (m.Others + m.Stolen) }))
}

// formatStartTime formats the start time of the first run.
func (r row) formatStartTime() string { return r.runs[0].At.UTC().Format("01-02 15:04") }

// formatRunCount formats the number and duration of the runs.
func (r row) formatRunCount() string {
	return fmt.Sprintf("%d × %.0f s", len(r.runs), r.median(func(m run) float64 { return float64(m.Seconds) }))
}

// formatLosses formats the total numbers of lost scrapes and of samples missing from received
// scrapes.
func (r row) formatLosses() string {
	lost, off := 0, int64(0)
	for _, m := range r.runs {
		lost += m.Lost
		off += m.Off
	}
	return fmt.Sprintf("%d / %d", lost, off)
}

// formatSpread formats the median of values and, if there are several, their range.
func formatSpread(format string, values []float64) string {
	text := fmt.Sprintf(format, median(values))
	if len(values) < 2 {
		return text
	}
	return fmt.Sprintf("%s (%s to %s)", text, fmt.Sprintf(format, slices.Min(values)), fmt.Sprintf(format, slices.Max(values)))
}

// formatRatio formats divvy's median divided by the median of r, with the limit. It returns "" for
// divvy's own row.
func (g rowGroup) formatRatio(r row, metric func(run) float64, limit float64) string {
	divvy, ok := g.findRow("divvy")
	if r.collector == "divvy" || !ok || r.median(metric) == 0 {
		return ""
	}
	return formatWithLimit(divvy.median(metric)/r.median(metric), limit)
}

// formatPeak formats the peak of r, with the limit in divvy's row.
func (g rowGroup) formatPeak(r row) string {
	limit := g.scenario.limits.peak
	if r.collector != "divvy" {
		limit = 0
	}
	return formatWithLimit(r.median(func(m run) float64 { return m.Peak }), limit)
}

// formatWithLimit formats a ratio and its limit. A ratio above the limit is bold.
func formatWithLimit(ratio, limit float64) string {
	switch text := fmt.Sprintf("%.2f", ratio); {
	case ratio == 0:
		return ""
	case limit == 0:
		return text
	case ratio > limit:
		return fmt.Sprintf("**%s** (≤ %g)", text, limit)
	default:
		return fmt.Sprintf("%s (≤ %g)", text, limit)
	}
}
