package ui

import (
	"context"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet/traffic"
)

// A SignalReporter is a Fleet that adds up the throughput of each signal over all nodes.
type SignalReporter interface {
	Signals(ctx context.Context) traffic.Signals
}

// fetchSignals returns the signals of the fleet if available, and otherwise this node's.
func (u *UI) fetchSignals(ctx context.Context) traffic.Signals {
	if fleet, ok := u.cfg.Fleet.(SignalReporter); ok {
		return fleet.Signals(ctx)
	}

	q := accounting.Query{WithIntervals: true}.Normalize(u.cfg.Now())
	own := accounting.SumSignals(u.cfg.Pipeline.ListBalances(q), q.End, u.cfg.Pipeline.IsRelay)
	return traffic.Signals{Nodes: 1, Window: q.Window, Signals: accounting.MergeSignals([][]accounting.Signal{own})}
}

// A signalCard shows the throughput of one signal.
type signalCard struct {
	accounting.Signal
	Name  string // the unit
	Chart signalChart
}

func newSignalCard(s accounting.Signal) signalCard {
	points := estimateMissing(smoothBursts(s.History))
	return signalCard{Signal: s, Name: string(s.Unit), Chart: drawSignalChart(points, s.Rates)}
}

// maxKeptShare is the share of the incoming items up to which a card says that all are dropped.
const maxKeptShare = 0.02

// DropsAll reports whether the configuration drops nearly all items that enter now.
func (c signalCard) DropsAll() bool {
	rates := c.Rates
	if n := len(c.History); n > 0 && c.History[n-1].In > 0 {
		rates = c.History[n-1].Throughput
	}

	limit := maxKeptShare * rates.In
	return rates.In > 0 && rates.In-rates.Dropped <= limit && rates.Delivered <= limit
}
