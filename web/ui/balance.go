package ui

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// Accounts is a Fleet that adds up the balances and the volume of all nodes.
type Accounts interface {
	Balances(ctx context.Context, q accounting.Query) traffic.Balances
	Volume(ctx context.Context, q volume.Query) (traffic.Volume, error)
}

// fetchBalances returns the balances of the fleet if available, and otherwise this node's.
func (u *UI) fetchBalances(ctx context.Context, q accounting.Query) traffic.Balances {
	if fleet, ok := u.cfg.Fleet.(Accounts); ok {
		return fleet.Balances(ctx, q)
	}
	q = q.Normalize(u.cfg.Now())
	return traffic.Balances{Nodes: 1, Window: q.Window, Components: u.cfg.Pipeline.ListBalances(q)}
}

// A balanceSection is the part of a component's page that shows its accounts.
type balanceSection struct {
	traffic.Balances
	Rows     []accounting.Account
	Failures []accounting.Account // the rows with a last error
	Plots    []plot
}

func newBalanceSection(balances traffic.Balances) balanceSection {
	s := balanceSection{Balances: balances}
	for _, b := range balances.Components {
		s.Rows = slices.Concat(b.Totals, hideEndpointHashes(b.Steps))
	}

	for i, a := range s.Rows {
		if a.Last.Error != "" {
			s.Failures = append(s.Failures, a)
		}
		if a.Step == "" && a.Unit != accounting.Targets {
			s.Plots = append(s.Plots, plotAccount(fmt.Sprint("account-", i), a))
		}
	}
	return s
}

// endpointHash matches the step of an endpoint without a name, which ends with a hash of its arguments.
var endpointHash = regexp.MustCompile(`^(.+ to \S+) \([0-9a-f]{6}\)$`)

// hideEndpointHashes returns a copy of steps that has hashes only where endpoints share a URL.
func hideEndpointHashes(steps []accounting.Account) []accounting.Account {
	shorten := func(a accounting.Account) string { return endpointHash.ReplaceAllString(a.Step, "$1") }
	uses := map[string]int{}
	for _, a := range steps {
		uses[shorten(a)]++
	}

	shown := slices.Clone(steps)
	for i, a := range steps {
		if name := shorten(a); uses[name] == 1 {
			shown[i].Step = name
		}
	}
	return shown
}

func plotAccount(id string, a accounting.Account) plot {
	p := plot{ID: id, Title: fmt.Sprintf("Rate of %s in the last hour", a.Unit), Unit: "rate"}
	p.Curves = []plotSeries{
		{Name: "in"},
		{Name: "out", Tone: "good"},
		{Name: "dropped", Tone: "busy"},
		{Name: "lost or returned", Tone: "loss"},
	}

	for _, point := range a.History {
		p.Times = append(p.Times, point.At)
		for i, rate := range []float64{point.Rates.In(), point.Rates.Out, point.Rates.Dropped, point.Rates.Failed} {
			p.Curves[i].Values = append(p.Curves[i].Values, rate)
		}
	}
	return p
}
