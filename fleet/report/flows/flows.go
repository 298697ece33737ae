// Package flows implements the rule for volume: the input or the output of a component, summed over
// the fleet, has collapsed or multiplied. The status applies it to the usual rates of the nodes, and
// the gate to the rates of a baseline.
package flows

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/humanize"
)

// A Subject is the items of one unit in one component.
type Subject struct {
	Component string
	Role      accounting.Role
	Unit      accounting.Unit
}

// A Shift is a rate at two times, in items per second, or a number of targets.
type Shift struct{ Before, After float64 }

// HasCollapsed reports whether the rate has fallen far enough to be reported.
func (s Shift) HasCollapsed() bool { return accounting.HasCollapsed(s.Before, s.After) }

func (s Shift) hasMultiplied() bool { return accounting.HasMultiplied(s.Before, s.After) }

// A Sum has the rates of a Subject on all nodes.
type Sum struct {
	Subject
	In, Out, Lost Shift
}

// A Table has a Sum for each Subject.
type Table map[Subject]*Sum

// Open returns the Sum to which a flow belongs, and creates it if necessary.
func (t Table) Open(f accounting.Flow) *Sum {
	s := Subject{f.Component, f.Role, f.Unit}
	if t[s] == nil {
		t[s] = &Sum{Subject: s}
	}
	return t[s]
}

// A Change is a rate that has collapsed or multiplied.
type Change struct {
	Subject
	Shift
	IsOutput bool
	Since    time.Time // zero: not known
}

// ListChanges returns the changes by component, without those that only follow from another.
func (t Table) ListChanges() (list []Change) {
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

	slices.SortFunc(list, func(a, b Change) int {
		return cmp.Or(cmp.Compare(a.Component, b.Component), cmp.Compare(a.Unit, b.Unit))
	})
	return slices.DeleteFunc(list, func(c Change) bool { return !c.isCause() && isExplained[c.Unit.Signal()] })
}

func (s *Sum) findChange() (_ Change, ok bool) {
	input := Change{Subject: s.Subject, Shift: s.In}
	output := Change{Subject: s.Subject, Shift: s.Out, IsOutput: true}

	switch {
	case !s.Unit.IsData():
		return Change{}, false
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
func (c Change) isCause() bool { return c.IsOutput || c.Role.IsSource() }

// Describe returns the change as a phrase without its component.
func (c Change) Describe() string {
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

// FindUnusual returns the changes of the current rates from the usual ones, given the flows of all
// nodes. mayHaveMoved reports whether work may have moved at a time between these nodes and another.
func FindUnusual(all []accounting.Flow, mayHaveMoved func(Change) bool) (list []Change) {
	t := Table{}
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
func (s *Shift) addLevel(l accounting.Level) {
	s.Before += cmp.Or(l.Usual, l.Rate)
	s.After += l.Rate
}

// listStarts returns the start of the change on each node that has noticed it.
func (c Change) listStarts(all []accounting.Flow) (starts []time.Time) {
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
