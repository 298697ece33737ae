package simulate

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A Division is the distribution of work in a stable cluster.
type Division struct {
	Shares  []Share `json:"shares"`  // by name
	Targets int     `json:"targets"` // total number
	Unowned int     `json:"unowned"` // targets that no node serves

	// Statistics of the number of targets per node.
	Min  int     `json:"min"`
	Mean float64 `json:"mean"`
	Max  int     `json:"max"`

	Busiest string  `json:"busiest"` // the node with the greatest OfMean
	OfMean  float64 `json:"ofMean"`  // of the busiest

	Balanced Balanced `json:"balanced"` // the result of load balancing
}

// Balanced is the distribution of work after load balancing.
type Balanced struct {
	OfMean float64 `json:"ofMean"` // of the busiest node; each target is capped at a fair share
	Plans  int     `json:"plans"`  // one a minute
	Moved  int     `json:"moved"`  // total number of target moves
}

// An Outlook predicts the effects of load balancing and of failure for one node.
type Outlook struct {
	Death         Death   `json:"death"`         // effect of its failure before balancing
	Balanced      float64 `json:"balanced"`      // its OfMean after balancing
	BalancedDeath Death   `json:"balancedDeath"` // effect of its failure after balancing
}

// A Death is the predicted effect of a node's failure.
type Death struct {
	Busiest string  `json:"busiest"` // the busiest surviving node; "": there is none
	OfMean  float64 `json:"ofMean"`  // of that node
}

// simulateBalancing sets d.Balanced and the Outlook of each share. d.Shares and nodes must both be
// sorted by name.
func (d *Division) simulateBalancing(view owner.View, nodes []Node, targets []Target) {
	names := make([]string, len(nodes))
	capacities := map[string]float64{}
	for i, n := range nodes {
		names[i] = n.Name
		capacities[n.Name] = n.Capacity
	}

	costs := make([]balance.Cost, len(targets))
	for i, t := range targets {
		samples := cmp.Or(t.Samples, 1)
		load := balance.Load{samples, samples / t.Interval.Seconds()}
		costs[i] = balance.Cost{Key: t.locator().Key, Place: t.Place, Load: load}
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

	// OfMean is the node's load as a multiple of its fair share. Load is samples per second, or
	// slots per second if samples are not known.
	OfMean float64 `json:"ofMean"`

	Outlook
}

// newDivision returns the distribution of the targets over the nodes.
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

// computeStatistics sets the fields that are derived from d.Shares, which must not be empty.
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
		d.Min = min(d.Min, s.Targets)
		d.Max = max(d.Max, s.Targets)

		fair := s.capacity() / capacity
		switch {
		case samples > 0:
			s.OfMean = s.SamplesPerSecond / (samples * fair)
		case slots > 0:
			s.OfMean = s.SlotsPerSecond / (slots * fair)
		}

		if i == 0 || s.OfMean > d.OfMean {
			d.Busiest = s.Name
			d.OfMean = s.OfMean
		}
	}
	d.Mean = float64(d.Targets-d.Unowned) / float64(len(d.Shares))
}

// capacity returns the node's capacity, which defaults to 1.
func (s *Share) capacity() float64 { return cmp.Or(s.Capacity, 1) }
