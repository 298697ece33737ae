package ui

import (
	"fmt"
	"hash/fnv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A relabelTrace shows the effect of each rule of one component on a target or series.
type relabelTrace struct {
	Component string
	Before    []labelPair
	Steps     []relabelStep
	Dropped   bool
	By        relabelStep // the step that dropped it, if any
}

// A relabelStep is the result of one rule.
type relabelStep struct {
	Number  int // from 1
	Rule    string
	Kept    bool
	Miss    string        // why the regex does not match
	Changes []labelChange // empty if the rule had no effect
	After   []labelPair
}

type labelPair struct{ Name, Value string }

// A labelChange compares a label before and after relabelling. Kind is added, removed, changed or
// same. An added label has no Old, and a removed one no New.
type labelChange struct{ Name, Kind, Old, New string }

// newRelabelTrace computes the changes that each rule of r made.
func newRelabelTrace(r status.Relabelling) relabelTrace {
	trace := relabelTrace{Component: r.Component, Before: labelPairs(r.Before)}
	before := r.Before
	for i, rule := range r.Steps {
		s := relabelStep{Number: i + 1, Rule: rule.Rule, Kept: rule.Kept, Miss: rule.Miss}
		if rule.Kept {
			s.Changes = changedLabels(before, rule.Labels)
			s.After = labelPairs(rule.Labels)
			before = rule.Labels
		} else {
			trace.Dropped = true
			trace.By = s
		}
		trace.Steps = append(trace.Steps, s)
	}
	return trace
}

// Name returns the target's instance label, its address, or else all its label values.
func (t relabelTrace) Name() string {
	for _, name := range []string{"instance", "__address__"} {
		for _, l := range t.Before {
			if l.Name == name {
				return l.Value
			}
		}
	}

	var text []string
	for _, l := range t.Before {
		text = append(text, l.Value)
	}
	return strings.Join(text, " ")
}

// ID returns an element ID that is unique among the traces of a component.
func (t relabelTrace) ID() string {
	sum := fnv.New64a()
	for _, l := range t.Before {
		fmt.Fprintf(sum, "%q%q", l.Name, l.Value)
	}
	return fmt.Sprintf("way-%x", sum.Sum64())
}

// labelPairs returns labels in the order of their names.
func labelPairs(ls telemetry.Labels) []labelPair {
	var list []labelPair
	ls.Range(func(l labels.Label) { list = append(list, labelPair{l.Name, l.Value}) })
	return list
}

// diffLabels returns a labelChange for every label, sorted by name.
func diffLabels(before, after telemetry.Labels) []labelChange {
	// Merge the two lists, which are sorted by name.
	was, is := labelPairs(before), labelPairs(after)
	var list []labelChange
	for len(was) > 0 || len(is) > 0 {
		switch {
		case len(is) == 0, len(was) > 0 && was[0].Name < is[0].Name:
			list = append(list, labelChange{was[0].Name, "removed", was[0].Value, ""})
			was = was[1:]
		case len(was) == 0 || is[0].Name < was[0].Name:
			list = append(list, labelChange{is[0].Name, "added", "", is[0].Value})
			is = is[1:]
		default:
			kind := "changed"
			if was[0].Value == is[0].Value {
				kind = "same"
			}
			list = append(list, labelChange{is[0].Name, kind, was[0].Value, is[0].Value})
			was, is = was[1:], is[1:]
		}
	}
	return list
}

// changedLabels is like diffLabels, but omits unchanged labels.
func changedLabels(before, after telemetry.Labels) []labelChange {
	var list []labelChange
	for _, c := range diffLabels(before, after) {
		if c.Kind != "same" {
			list = append(list, c)
		}
	}
	return list
}
