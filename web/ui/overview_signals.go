package ui

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/internal/runtime/accounting"
)

// A SignalReporter is a Fleet that adds up the throughput of each signal over all nodes.
type SignalReporter interface {
	Signals(ctx context.Context) report.Signals
}

// fetchSignals returns the signals of the fleet if available, and otherwise this node's.
func (u *UI) fetchSignals(ctx context.Context) report.Signals {
	if fleet, ok := u.cfg.Fleet.(SignalReporter); ok {
		return fleet.Signals(ctx)
	}

	q := accounting.Query{WithHistory: true}.Normalize(u.cfg.Now())
	own := accounting.SumSignals(u.cfg.Pipeline.ListBalances(q), u.cfg.Pipeline.IsRelay)
	return report.Signals{Nodes: 1, Window: q.Window, Signals: accounting.MergeSignals([][]accounting.Signal{own})}
}

// A signalCard shows the throughput of one signal.
type signalCard struct {
	accounting.Signal
	Name  string // the unit
	Chart signalChart
}

func newSignalCard(s accounting.Signal) signalCard {
	return signalCard{Signal: s, Name: string(s.Unit), Chart: drawSignalChart(s.History)}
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
}

func drawSignalChart(points []accounting.SignalPoint) signalChart {
	if len(points) < 2 {
		return signalChart{}
	}

	c := signalChart{Span: points[len(points)-1].At.Sub(points[0].At)}
	hasLoss := false
	for _, p := range points {
		c.Peak = max(c.Peak, p.In, p.Delivered, p.Lost)
		hasLoss = hasLoss || p.Lost > 0
	}

	c.In = c.drawLine(points, func(p accounting.SignalPoint) float64 { return p.In })
	c.Delivered = c.drawLine(points, func(p accounting.SignalPoint) float64 { return p.Delivered })
	c.Area = fmt.Sprintf("%sV%dH0z", c.Delivered, signalChartHeight)
	if hasLoss {
		c.Lost = c.drawLine(points, func(p accounting.SignalPoint) float64 { return p.Lost })
	}
	return c
}

// drawLine returns the path through the rates that choose selects.
func (c signalChart) drawLine(points []accounting.SignalPoint, choose func(accounting.SignalPoint) float64) string {
	coordinates := make([]string, len(points))
	for i, p := range points {
		x := signalChartWidth * p.At.Sub(points[0].At).Seconds() / c.Span.Seconds()
		y := float64(signalChartHeight)
		if c.Peak > 0 {
			y *= 1 - choose(p)/c.Peak
		}
		coordinates[i] = fmt.Sprintf("%.0f %.0f", x, y)
	}
	return "M" + strings.Join(coordinates, "L")
}
