package ui

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
)

// estimateMissing returns a copy of points in which each missing node has the average rates of the
// others, up to the rates of the complete points on both sides. Losses are not estimated.
func estimateMissing(points []accounting.SignalPoint) []accounting.SignalPoint {
	complete := slices.DeleteFunc(slices.Clone(points), func(p accounting.SignalPoint) bool { return p.Missing > 0 })
	estimated := slices.Clone(points)
	if len(complete) == 0 {
		return estimated
	}

	passed := 0
	for i, p := range points {
		if p.Missing == 0 {
			passed++
			continue
		}

		before := complete[max(passed-1, 0)]
		after := complete[min(passed, len(complete)-1)]
		scaled := p.Times(1 / (1 - p.Missing))
		estimated[i].In = max(p.In, min(scaled.In, before.In, after.In))
		estimated[i].Delivered = max(p.Delivered, min(scaled.Delivered, before.Delivered, after.Delivered))
	}
	return estimated
}

// smoothBursts replaces the short intervals by averages over a minute if the items arrive in bursts, as
// from a few targets with a long scrape interval.
func smoothBursts(points []accounting.SignalPoint) []accounting.SignalPoint {
	isUnaligned := func(p accounting.SignalPoint) bool { return !p.At.Truncate(p.Window).Equal(p.At) }
	aligned := slices.DeleteFunc(slices.Clone(points), isUnaligned)

	first := slices.IndexFunc(aligned, func(p accounting.SignalPoint) bool { return p.Window < time.Minute })
	if first < 0 || !hasBursts(aligned[first:]) {
		return points
	}

	short := aligned[first:]
	smooth := slices.Clone(aligned[:first])
	for _, p := range short {
		p.Window = time.Minute
		if !p.Start().Before(short[0].Start()) {
			p.Throughput = accounting.AverageRates(short, p.Interval)
			p.Missing = findMostMissing(short, p.Interval)
			smooth = append(smooth, p)
		}
	}
	return smooth
}

// findMostMissing returns the highest share of missing nodes of the points that end in an interval.
func findMostMissing(points []accounting.SignalPoint, i accounting.Interval) (share float64) {
	for _, p := range points {
		if i.Contains(p.At) {
			share = max(share, p.Missing)
		}
	}
	return share
}

// hasBursts reports whether the rate of incoming items falls steeply and rises again, more than once.
func hasBursts(points []accounting.SignalPoint) bool {
	const steepRatio = 0.7

	falls, rises := 0, 0
	for i := 1; i < len(points); i++ {
		before, after := points[i-1].In, points[i].In
		switch {
		case after < steepRatio*before:
			falls++
		case before < steepRatio*after:
			rises++
		}
	}
	return falls > 1 && rises > 1
}

// The size of a signalChart in the coordinates of its paths. The browser stretches it.
const (
	signalChartWidth  = 600
	signalChartHeight = 100
)

// A signalChart is the history of a signal as SVG paths. It is empty without two points.
type signalChart struct {
	Span time.Duration // from the first point to the last
	Peak float64       // the rate at the top

	In, Delivered string
	Area          string // below Delivered
	Lost          string // empty if nothing was lost
	Estimated     string // covers the intervals for which nodes are missing; may be empty
}

// drawSignalChart returns a chart whose peak is at least as high as the rates beside it.
func drawSignalChart(points []accounting.SignalPoint, rates accounting.Throughput[float64]) signalChart {
	if len(points) < 2 {
		return signalChart{}
	}

	c := signalChart{Span: points[len(points)-1].At.Sub(points[0].At), Peak: max(rates.In, rates.Delivered, rates.Lost)}
	hasLoss := false
	for _, p := range points {
		c.Peak = max(c.Peak, p.In, p.Delivered, p.Lost)
		hasLoss = hasLoss || p.Lost > 0
	}

	c.In = c.drawLine(points, func(p accounting.SignalPoint) float64 { return p.In })
	c.Delivered = c.drawLine(points, func(p accounting.SignalPoint) float64 { return p.Delivered })
	c.Area = fmt.Sprintf("%sV%dH0z", c.Delivered, signalChartHeight)
	c.Estimated = c.shadeEstimates(points)
	if hasLoss {
		c.Lost = c.drawLine(points, func(p accounting.SignalPoint) float64 { return p.Lost })
	}
	return c
}

// findX returns the horizontal position of point i.
func (c signalChart) findX(points []accounting.SignalPoint, i int) float64 {
	return signalChartWidth * points[i].At.Sub(points[0].At).Seconds() / c.Span.Seconds()
}

// drawLine returns the path through the rates that choose selects.
func (c signalChart) drawLine(points []accounting.SignalPoint, choose func(accounting.SignalPoint) float64) string {
	coordinates := make([]string, len(points))
	for i, p := range points {
		y := float64(signalChartHeight)
		if c.Peak > 0 {
			y *= 1 - choose(p)/c.Peak
		}
		coordinates[i] = fmt.Sprintf("%.0f %.0f", c.findX(points, i), y)
	}
	return "M" + strings.Join(coordinates, "L")
}

// shadeEstimates returns a rectangle for each part of the lines that begins or ends at an estimate, or
// that spans a time for which no node has a history.
func (c signalChart) shadeEstimates(points []accounting.SignalPoint) string {
	var path strings.Builder
	for i := 1; i < len(points); i++ {
		isGap := points[i].Start().After(points[i-1].At)
		if isGap || points[i-1].Missing > 0 || points[i].Missing > 0 {
			fmt.Fprintf(&path, "M%.0f 0v%dH%.0fV0z", c.findX(points, i-1), signalChartHeight, c.findX(points, i))
		}
	}
	return path.String()
}
