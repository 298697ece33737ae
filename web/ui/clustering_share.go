package ui

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
)

// maxBars limits the bars of a chart. Beyond it, nodes with medium load are omitted.
const maxBars = 16

// A barChart shows the distribution of one kind of load among the serving nodes: a bar for each
// node, and a line for the mean.
type barChart struct {
	Title   string
	Total   string
	Mean    string
	MeanAt  int    // in thousandths of the width
	Excess  string // of the busiest over the mean: +7 %
	Busiest string
	Bars    []chartBar
}

// A chartBar is one node of a barChart.
type chartBar struct {
	Node  string
	Text  string // the load as a number
	Over  string // deviation from the mean: +3 %
	Width int    // in thousandths of the width
	Gap   int    // nodes that are left out above it
	value float64
}

// loadCharts returns the charts for targets, series and samples, or nil if fewer than two nodes
// serve.
func loadCharts(nodes []fleet.Node) []barChart {
	var serving []fleet.Node
	for _, n := range nodes {
		if n.Stage == "serving" || n.Stage == "leaving" {
			serving = append(serving, n)
		}
	}
	if len(serving) < 2 {
		return nil
	}

	return []barChart{
		newBarChart("Targets", serving, func(n fleet.Node) float64 { return float64(n.Load.Owned) },
			func(f float64) string { return humanize.Count(int64(f + 0.5)) }),
		newBarChart("Series", serving, func(n fleet.Node) float64 { return float64(n.Load.Series) }, humanize.Short),
		newBarChart("Samples per second", serving, func(n fleet.Node) float64 { return n.Load.SamplesPerSecond },
			humanize.Short),
	}
}

// newBarChart returns the chart for one kind of load.
func newBarChart(title string, nodes []fleet.Node, load func(fleet.Node) float64, text func(float64) string) barChart {
	var bars []chartBar
	total := 0.0
	for _, n := range nodes {
		bars = append(bars, chartBar{Node: n.Name, Text: text(load(n)), value: load(n)})
		total += load(n)
	}
	mean := total / float64(len(bars))

	// Scale the bars to the busiest node, so that small differences are visible.
	busiest := slices.MaxFunc(bars, func(a, b chartBar) int { return cmp.Compare(a.value, b.value) })
	if busiest.value == 0 {
		return barChart{Title: title, Total: text(0), Mean: text(0), Bars: limitBars(bars)}
	}

	for i := range bars {
		bars[i].Width = toThousandths(bars[i].value, busiest.value)
		bars[i].Over = humanize.Percent(bars[i].value/mean - 1)
	}

	return barChart{
		Title:   title,
		Total:   text(total),
		Mean:    text(mean),
		MeanAt:  toThousandths(mean, busiest.value),
		Excess:  humanize.Percent(busiest.value/mean - 1),
		Busiest: busiest.Node,
		Bars:    limitBars(bars),
	}
}

// toThousandths returns part/whole in thousandths, rounded.
func toThousandths(part, whole float64) int { return int(part/whole*1000 + 0.5) }

// limitBars returns bars unchanged or, if there are too many, only the most and least loaded ones,
// sorted by load.
func limitBars(bars []chartBar) []chartBar {
	if len(bars) <= maxBars {
		return bars
	}

	byLoad := slices.SortedStableFunc(slices.Values(bars), func(a, b chartBar) int {
		return cmp.Compare(b.value, a.value)
	})
	rest := byLoad[len(bars)-maxBars/2:]
	rest[0].Gap = len(bars) - maxBars
	return append(byLoad[:maxBars/2:maxBars/2], rest...)
}

// Gist summarises the chart in a sentence, which also serves screen readers.
func (c barChart) Gist() string {
	if c.Busiest == "" {
		return "none yet"
	}
	return fmt.Sprintf("%s in total, mean %s; highest: %s (%s)", c.Total, c.Mean, c.Busiest, c.Excess)
}
