package why

import (
	"context"
	"fmt"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/rules"
)

// forward follows an item from a component to each of its receivers.
func (s *search) forward(ctx context.Context, i item, from string) {
	receivers := s.components[from].ForwardTo
	if len(receivers) == 0 {
		s.end(explain.Dropped, i.with(s.at(explain.Processing, from), "it forwards to no component"))
	}

	for _, id := range receivers {
		s.visit(ctx, i, s.components[id])
	}
}

func (s *search) visit(ctx context.Context, i item, c plan.Component) {
	kind := s.Pipeline.FindKind(c.ID)
	at := s.at(explain.Processing, c.ID)
	skip := func(reason string) {
		i.isUncertain = true
		s.forward(ctx, i.withGap(at, "not tried, because %s", reason), c.ID)
	}

	switch {
	case kind.Traits.Has(component.StoresQueue):
		s.write(i, c)
	case kind.Traits.Has(component.ConvertsSamples | component.ConvertsLines):
		s.end(explain.Unknown, i.withGap(at, "it becomes OTLP, which cannot be followed; use divvy fleet top or tap"))
	case kind.Role == accounting.RoleWriter:
		s.end(explain.Dropped, i.with(at, "it only prints the data"))
	case i.isUncertain:
		skip("the labels are not known; use divvy try")
	case kind.Traits.Has(component.HasStages) && i.line == "":
		skip("no line is given (--line)")
	case kind.Data == live.Logs && kind.Traits.Has(component.RunsOffline):
		s.processLine(ctx, i, c.ID)
	case kind.Traits.Has(component.HasRules):
		if after, isKept := s.applyBlocks(i, c, 0, "rule"); isKept {
			s.forward(ctx, after.with(at, "passes"), c.ID)
		}
	case kind.Traits.Has(component.Defers):
		s.forward(ctx, s.aggregate(i, c), c.ID)
	default:
		skip("it adds labels from other data")
	}
}

// applyBlocks applies one of a component's lists of rules, whose blocks have the given name.
func (s *search) applyBlocks(i item, c plan.Component, list int, name string) (_ item, isKept bool) {
	var configs []*relabel.Config
	for _, rule := range c.Rules[list] {
		if s.compiled[rule] == nil {
			s.compiled[rule], _ = rule.Compile() // the component has accepted it
		}
		configs = append(configs, s.compiled[rule])
	}

	return s.applyRules(i, configs, func(n int) (explain.Step, string) {
		at := s.at(explain.Processing, c.ID, graph.BlockIndex{Name: "endpoint", Index: list}, graph.BlockIndex{Name: name, Index: n})
		return at, fmt.Sprintf("%s %d (%s)", name, n+1, c.Rules[list][n].Line())
	})
}

// applyRules adds a step for each rule that changes a label of the query. A rule that drops the series ends
// its trail. describe returns the place and the name of a rule.
func (s *search) applyRules(i item, list []*relabel.Config, describe func(n int) (explain.Step, string)) (_ item, isKept bool) {
	b := labels.NewBuilder(i.labels)
	for n, rule := range list {
		if !relabel.ProcessBuilder(b, rule) {
			at, name := describe(n)
			s.end(explain.Dropped, i.with(at, "%s drops the series", name))
			return i, false
		}

		for _, m := range s.wanted {
			if m.Matches(i.labels.Get(m.Name)) && !m.Matches(b.Get(m.Name)) {
				at, name := describe(n)
				i = i.with(at, "%s renames the series: it changes or removes %s", name, m.Name)
			}
		}

		i.labels = rules.ReadLabels(b)
		if i.labels.IsEmpty() && n == len(list)-1 {
			at, name := describe(n)
			s.end(explain.Dropped, i.with(at, "no label is left after %s, so the series is dropped", name))
			return i, false
		}
	}
	return i, true
}

// aggregate returns the item after a prometheus.aggregate.
func (s *search) aggregate(i item, c plan.Component) item {
	for n, a := range c.Aggregations {
		match, _ := selector.Parse(a.Match) // the component has accepted it
		rule := aggregation.Rule{Match: match, Without: a.Without, Function: a.Function}
		if !rule.Takes(i.labels, false) {
			continue
		}
		if a.Preview {
			break
		}

		i.Outcome = explain.Aggregated
		i.labels = labels.NewBuilder(i.labels).Del(a.Without...).Set(a.Without[0], "(aggregate)").Labels()
		at := s.at(explain.Processing, c.ID, graph.BlockIndex{Name: "rule", Index: n})
		return i.with(at, "rule %d aggregates the series without %s", n+1, humanize.List(a.Without))
	}
	return i.with(s.at(explain.Processing, c.ID), "passes")
}
