package ui

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/traffic"
)

// overviewPage is the model of the start page.
type overviewPage struct {
	Cluster  string
	Problems problemList
	Summary  string // of coverage and configuration, for a fleet without problems
	Notes    []fleet.Problem
	Signals  traffic.Signals
	Cards    []signalCard
	Graph    graphPage
	Nodes    nodeTiles
}

// HasEstimates reports whether a chart has intervals for which nodes are missing.
func (p overviewPage) HasEstimates() bool {
	return slices.ContainsFunc(p.Cards, func(c signalCard) bool { return c.Chart.Estimated != "" })
}

// overviewProblems limits the rows of problems.
const overviewProblems = 200

func (u *UI) overviewModel(r *http.Request) (any, error) {
	ctx := r.Context()
	all := u.cfg.Pipeline.Components()
	q := accounting.Query{Window: findDefaultWindow(all)}

	// Each poll waits for a silent node, so they run at the same time.
	var signals traffic.Signals
	var balances traffic.Balances
	var polls sync.WaitGroup
	polls.Go(func() { signals = u.fetchSignals(ctx) })
	polls.Go(func() { balances = u.fetchBalances(ctx, q) })
	fleet := u.fetchFleet(ctx)
	polls.Wait()

	problems := sortProblems(fleet.Problems)
	p := overviewPage{
		Cluster:  fleet.Cluster,
		Problems: newProblemList(fleet, overviewProblems),
		Summary:  summarizeFleet(fleet),
		Notes:    listNotes(fleet),
		Signals:  signals,
		Graph:    buildGraph("", all, listTotals(all, balances.Components), problems).fitOverview(),
		Nodes:    newNodeTiles(nodeViews(fleet), problems),
	}
	for _, s := range signals.Signals {
		p.Cards = append(p.Cards, newSignalCard(s))
	}
	return p, nil
}

// fetchFleet returns the status of the fleet. If Config.Fleet is nil, it has only this node's name and
// problems.
func (u *UI) fetchFleet(ctx context.Context) fleet.Status {
	if u.cfg.Fleet != nil {
		return u.cfg.Fleet.Fleet(ctx)
	}
	return fleet.Status{
		Asked:      u.cfg.Self,
		Nodes:      []fleet.Node{{Name: u.cfg.Self, Stage: "serving"}},
		Problems:   u.listOwnProblems(),
		Unexamined: []string{"only the health of components is known"},
	}
}

// summarizeFleet describes the coverage and the configuration of a fleet without problems.
func summarizeFleet(f fleet.Status) string {
	text := "No problem is reported."
	isShared := func(c fleet.Coverage) bool { return c.Clustered && c.Targets > 0 }
	if f.Quorum.Admits && slices.ContainsFunc(f.Coverage, isShared) {
		text = coverageSentence(f)
	}

	if same := describeSameConfig(nodeViews(f)); same != "" {
		text += " " + same
	}
	return text
}

// Limits for the nodes on the overview, which keep it within one screen.
const (
	maxDetailedTiles = 6
	maxTiles         = 20
)

// nodeTiles are the nodes on the overview.
type nodeTiles struct {
	Tiles     []nodeView // nodes with problems first, then by name
	Total     int
	More      int  // nodes that are left out
	IsCompact bool // a serving node shows only its name
}

func newNodeTiles(nodes []nodeView, problems []fleet.Problem) nodeTiles {
	sortTiles(nodes, problems)
	shown := min(len(nodes), maxTiles)
	return nodeTiles{
		Tiles:     nodes[:shown],
		Total:     len(nodes),
		More:      len(nodes) - shown,
		IsCompact: len(nodes) > maxDetailedTiles,
	}
}

// sortTiles puts failing nodes first, then those that a problem names, and sorts each group by name.
func sortTiles(nodes []nodeView, problems []fleet.Problem) {
	isNamed := map[string]bool{}
	for _, p := range problems {
		for _, name := range p.Nodes.Names() {
			isNamed[name] = true
		}
	}

	rank := func(n nodeView) int {
		switch {
		case n.sortRank() == 0:
			return 0
		case isNamed[n.Name]:
			return 1
		}
		return 2
	}
	slices.SortFunc(nodes, func(a, b nodeView) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Name, b.Name)) })
}
