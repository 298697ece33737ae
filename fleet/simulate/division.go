package simulate

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/balance"
	"github.com/divvy-collector/divvy/fleet/owner"
)

// A Division is how the work is shared out while nothing changes.
type Division struct {
	Shares  []Share `json:"shares"`  // by name
	Targets int     `json:"targets"` // of all nodes
	Unowned int     `json:"unowned"` // of them, served by nobody

	// Of the nodes' targets.
	Min  int     `json:"min"`
	Mean float64 `json:"mean"`
	Max  int     `json:"max"`

	Busiest string  `json:"busiest"` // the node with the greatest OfMean
	OfMean  float64 `json:"ofMean"`  // of the busiest

	Balanced Balanced `json:"balanced"` // what comes of it when nodes lend each other keys
}

// Balanced is how the work is shared out after plans that even it out.
type Balanced struct {
	OfMean float64 `json:"ofMean"` // of the busiest node; of a target above a fair share only that counts
	Plans  int     `json:"plans"`  // one a minute
	Moved  int     `json:"moved"`  // targets, each as often as it moved
}

// An Outlook is what becomes of a node's share.
type Outlook struct {
	Death         Death   `json:"death"`         // of the node, as things are
	Balanced      float64 `json:"balanced"`      // OfMean of the node when the work is evened out
	BalancedDeath Death   `json:"balancedDeath"` // of the node then
}

// A Death is what a node's death would do.
type Death struct {
	Busiest string  `json:"busiest"` // of the survivors; "": nobody survives
	OfMean  float64 `json:"ofMean"`  // of that one
}

// simulateBalancing fills in what plans make of the division, and what deaths do before and
// after. The shares are by name, as nodes are.
func (d *Division) simulateBalancing(view owner.View, nodes []Node, targets []Target) {
	names, capacities := make([]string, len(nodes)), map[string]float64{}
	for i, n := range nodes {
		names[i], capacities[n.Name] = n.Name, n.Capacity
	}
	costs := make([]balance.Cost, len(targets))
	for i, t := range targets {
		samples := cmp.Or(t.Samples, 1)
		costs[i] = balance.Cost{Key: t.spot().Key, Place: t.Place, Load: balance.Load{samples, samples / t.Interval.Seconds()}}
	}
	o := balance.Settle(view, start, costs, capacities)
	d.Balanced = Balanced{OfMean: o.Worst, Plans: o.Plans, Moved: o.Moved}
	_, deaths := balance.Deaths(view, start, costs, names, capacities)
	shares, later := balance.Deaths(o.View, start.Add(24*time.Hour), costs, names, capacities)
	for i := range d.Shares {
		d.Shares[i].Outlook = Outlook{
			Death:         Death{deaths[i].Busiest, deaths[i].Load},
			Balanced:      shares[i].Load,
			BalancedDeath: Death{later[i].Busiest, later[i].Load},
		}
	}
}

// A Share is the work of one node.
type Share struct {
	Node
	Targets          int     `json:"targets"`
	SlotsPerSecond   float64 `json:"slotsPerSecond"`
	SamplesPerSecond float64 `json:"samplesPerSecond"` // 0: not known

	// OfMean is the node's load over its fair part of all load: 1 is just right.
	// Load is samples per second, or slots per second where samples are not known.
	OfMean float64 `json:"ofMean"`

	Outlook
}

// newDivision returns how nodes share out the targets.
func newDivision(view owner.View, nodes []Node, targets []Target, owners []string) Division {
	d := Division{Targets: len(targets), Shares: make([]Share, len(nodes))}
	nodes = slices.SortedFunc(slices.Values(nodes), func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	index := map[string]int{}
	for i, n := range nodes {
		d.Shares[i].Node = n
		index[n.Name] = i
	}
	for i, t := range targets {
		at, ok := index[owners[i]]
		if !ok {
			d.Unowned++
			continue
		}
		s := &d.Shares[at]
		s.Targets++
		s.SlotsPerSecond += 1 / t.Interval.Seconds()
		s.SamplesPerSecond += t.Samples / t.Interval.Seconds()
	}
	if len(nodes) > 0 {
		d.computeStatistics()
		d.simulateBalancing(view, nodes, targets)
	}
	return d
}

// computeStatistics fills in what follows from the shares, of which there is at least one.
func (d *Division) computeStatistics() {
	var slots, samples, capacity float64
	for _, s := range d.Shares {
		slots += s.SlotsPerSecond
		samples += s.SamplesPerSecond
		capacity += s.capacity()
	}
	d.Min = d.Shares[0].Targets
	for i := range d.Shares {
		s := &d.Shares[i]
		d.Min, d.Max = min(d.Min, s.Targets), max(d.Max, s.Targets)
		fair := s.capacity() / capacity
		switch {
		case samples > 0:
			s.OfMean = s.SamplesPerSecond / (samples * fair)
		case slots > 0:
			s.OfMean = s.SlotsPerSecond / (slots * fair)
		}
		if i == 0 || s.OfMean > d.OfMean {
			d.Busiest, d.OfMean = s.Name, s.OfMean
		}
	}
	d.Mean = float64(d.Targets-d.Unowned) / float64(len(d.Shares))
}

// capacity returns the node's capacity, filled in.
func (s *Share) capacity() float64 { return cmp.Or(s.Capacity, 1) }
