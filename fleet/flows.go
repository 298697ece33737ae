package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/humanize"
)

// This file has the rule for volume: the input or the output of a component, summed over the fleet,
// has collapsed or multiplied. The status applies it to the usual rates of the nodes, and package
// statusdiff to the rates of a baseline.

// A FlowSubject is the items of one unit in one component.
type FlowSubject struct {
	Component string
	Role      accounting.Role
	Unit      accounting.Unit
}

// A FlowShift is a rate at two times, in items per second, or a number of targets.
type FlowShift struct{ Before, After float64 }

// HasCollapsed reports whether the rate has fallen far enough to be reported.
func (s FlowShift) HasCollapsed() bool { return accounting.HasCollapsed(s.Before, s.After) }

func (s FlowShift) hasMultiplied() bool { return accounting.HasMultiplied(s.Before, s.After) }

// A FlowSum has the rates of a FlowSubject on all nodes.
type FlowSum struct {
	FlowSubject
	In, Out, Lost FlowShift
}

// A FlowTable has a FlowSum for each FlowSubject.
type FlowTable map[FlowSubject]*FlowSum

// Open returns the FlowSum to which a flow belongs, and creates it if necessary.
func (t FlowTable) Open(f accounting.Flow) *FlowSum {
	s := FlowSubject{f.Component, f.Role, f.Unit}
	if t[s] == nil {
		t[s] = &FlowSum{FlowSubject: s}
	}
	return t[s]
}

// A FlowChange is a rate that has collapsed or multiplied.
type FlowChange struct {
	FlowSubject
	FlowShift
	IsOutput bool
	Since    time.Time // zero: not known
}

// ListChanges returns the changes by component, without those that only follow from another.
func (t FlowTable) ListChanges() (list []FlowChange) {
	isExplained := map[accounting.Unit]bool{}
	for _, s := range t {
		c, ok := s.findChange()
		if !ok {
			continue
		}

		list = append(list, c)
		if c.isCause() && c.HasCollapsed() {
			isExplained[c.Unit.Signal()] = true
		}
	}

	slices.SortFunc(list, func(a, b FlowChange) int {
		return cmp.Or(cmp.Compare(a.Component, b.Component), cmp.Compare(a.Unit, b.Unit))
	})
	return slices.DeleteFunc(list, func(c FlowChange) bool { return !c.isCause() && isExplained[c.Unit.Signal()] })
}

func (s *FlowSum) findChange() (_ FlowChange, ok bool) {
	input := FlowChange{FlowSubject: s.FlowSubject, FlowShift: s.In}
	output := FlowChange{FlowSubject: s.FlowSubject, FlowShift: s.Out, IsOutput: true}

	switch {
	case !s.Unit.IsData():
		return FlowChange{}, false
	case s.In.HasCollapsed():
		return input, true
	case s.Out.HasCollapsed():
		return output, true
	case s.In.hasMultiplied():
		return input, s.Role.IsSource() // further components get more with each new source
	}
	return output, s.Out.hasMultiplied()
}

// isCause reports whether the change arises in its component, and not in one that forwards to it.
func (c FlowChange) isCause() bool { return c.IsOutput || c.Role.IsSource() }

// Describe returns the change as a phrase without its component.
func (c FlowChange) Describe() string {
	switch c.Unit {
	case accounting.Scrapes:
		return "all its scrapes fail"
	case accounting.Targets:
		return fmt.Sprintf("its targets have fallen from %s to %s", formatRate(c.Before), formatRate(c.After))
	}

	side := "input"
	if c.IsOutput {
		side = "output"
	}

	verb := "risen"
	if c.HasCollapsed() {
		verb = "fallen"
	}
	return fmt.Sprintf("its %s has %s from %s to %s %s/s", side, verb, formatRate(c.Before), formatRate(c.After), c.Unit)
}

func formatRate(rate float64) string {
	if rate < 10 {
		return fmt.Sprintf("%.2g", rate)
	}
	return humanize.Number(int(rate + 0.5))
}

// findUnusualFlows returns the changes of the current rates from the usual ones, given the flows of all
// nodes. mayHaveMoved reports whether work may have moved at a time between these nodes and another.
func findUnusualFlows(all []accounting.Flow, mayHaveMoved func(FlowChange) bool) (list []FlowChange) {
	t := FlowTable{}
	for _, f := range all {
		s := t.Open(f)
		s.In.addLevel(f.In)
		s.Out.addLevel(f.Out)
	}

	for _, c := range t.ListChanges() {
		// Only a node knows whether a change has lasted, or is one burst.
		starts := c.listStarts(all)
		if len(starts) == 0 {
			continue
		}

		c.Since = slices.MinFunc(starts, time.Time.Compare)
		if len(starts) > 1 || !mayHaveMoved(c) {
			list = append(list, c)
		}
	}
	return list
}

// addLevel adds the part of a node. One without a usual rate counts as unchanged.
func (s *FlowShift) addLevel(l accounting.Level) {
	s.Before += cmp.Or(l.Usual, l.Rate)
	s.After += l.Rate
}

// listStarts returns the start of the change on each node that has noticed it.
func (c FlowChange) listStarts(all []accounting.Flow) (starts []time.Time) {
	for _, f := range all {
		level := f.In
		if c.IsOutput {
			level = f.Out
		}
		if f.Component == c.Component && f.Unit == c.Unit && !level.Since.IsZero() {
			starts = append(starts, level.Since)
		}
	}
	return starts
}
