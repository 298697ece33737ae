package ui

import (
	"fmt"
	"hash/fnv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A relabelTrace is how one target went through the rules of one component.
type relabelTrace struct {
	Component string
	Before    []labelPair
	Steps     []relabelStep
	Dropped   bool
	By        relabelStep // that dropped it, if one did
}

// A relabelStep is one rule on a way.
type relabelStep struct {
	Number  int // from 1
	Rule    string
	Kept    bool
	Changes []labelChange // what the rule did; none: nothing
	After   []labelPair
}

// A labelPair is a label.
type labelPair struct{ Name, Value string }

// A labelChange is what became of a label. Kind is added, removed, changed or same;
// a label that was added has no Old, one that was removed no New.
type labelChange struct{ Name, Kind, Old, New string }

// newRelabelTrace returns r with what each rule changed.
func newRelabelTrace(r status.Relabelling) relabelTrace {
	trace := relabelTrace{Component: r.Component, Before: labelPairs(r.Before)}
	before := r.Before
	for i, rule := range r.Steps {
		s := relabelStep{Number: i + 1, Rule: rule.Rule, Kept: rule.Kept}
		if rule.Kept {
			s.Changes, s.After = changedLabels(before, rule.Labels), labelPairs(rule.Labels)
			before = rule.Labels
		} else {
			trace.Dropped, trace.By = true, s
		}
		trace.Steps = append(trace.Steps, s)
	}
	return trace
}

// Name is the instance that the target is called, its address, or whatever else it has
// that tells it apart.
func (w relabelTrace) Name() string {
	for _, name := range []string{"instance", "__address__"} {
		for _, l := range w.Before {
			if l.Name == name {
				return l.Value
			}
		}
	}
	var text []string
	for _, l := range w.Before {
		text = append(text, l.Value)
	}
	return strings.Join(text, " ")
}

// ID is the way's own among those of a component.
func (w relabelTrace) ID() string {
	sum := fnv.New64a()
	for _, l := range w.Before {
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

// diffLabels returns what became of each label, by name.
func diffLabels(before, after telemetry.Labels) []labelChange {
	// Both are sorted by name: walk along them side by side.
	was, is := labelPairs(before), labelPairs(after)
	var list []labelChange
	for len(was) > 0 || len(is) > 0 {
		switch {
		case len(is) == 0 || len(was) > 0 && was[0].Name < is[0].Name:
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

// changedLabels returns what compare does, without labels that stayed as they were.
func changedLabels(before, after telemetry.Labels) []labelChange {
	var list []labelChange
	for _, c := range diffLabels(before, after) {
		if c.Kind != "same" {
			list = append(list, c)
		}
	}
	return list
}
