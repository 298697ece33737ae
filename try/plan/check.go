package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/queries"
	"github.com/divvy-collector/divvy/try/rules"
)

// A QueryReport describes how a new configuration affects users' queries.
type QueryReport struct {
	Files  []*queries.File `json:"files"`
	Checks []QueryCheck    `json:"checks"`
}

// A QueryCheck is the verdict on one rule, or on another reason why series change.
type QueryCheck struct {
	Change  string `json:"change"`
	Preview bool   `json:"preview,omitempty"` // the verdict applies once preview is off
	queries.Result
}

// Passes reports whether the results of all queries are known to stay the same.
func (r QueryReport) Passes() bool {
	return !slices.ContainsFunc(r.Checks, func(c QueryCheck) bool { return !c.Preview && !c.Verdict.Passes() })
}

// SetSilent records the nodes that have not responded.
func (s *State) SetSilent(nodes []fleet.Silent) {
	s.Silent = append([]fleet.Silent{}, nodes...)
	s.Notes = append(s.Notes, s.describeSilent()...)
}

// describeSilent returns a sentence for each node that has not responded.
func (s State) describeSilent() (reasons []string) {
	for _, n := range s.Silent {
		reasons = append(reasons, "The series of node "+n.Name+" are missing: "+n.Reason+".")
	}
	return reasons
}

// IsSampled reports whether the state has only some of the series, so that CheckQueries needs shapes.
func (s State) IsSampled() bool {
	return slices.ContainsFunc(s.Series, func(sample volume.Sample) bool { return len(sample.Series) < sample.Total })
}

// CheckQueries sets p.Queries. running is the state that p was computed from.
func (p *Plan) CheckQueries(set *queries.Set, running State, shapes traffic.Shapes) {
	impact := newImpact(p, running.IsSampled())
	inputs := inputIndex{
		router:    p.router,
		isSampled: running.IsSampled(),
		timed:     running.TimedTargets,
		byName:    map[string][]labels.Labels{},
	}
	for _, s := range slices.Concat(running.Series, shapes.Samples) {
		for _, series := range s.Series {
			impact.addSeries(s.Component, series)
			inputs.add(series)
		}
	}

	effects := impact.listEffects()
	newRules := p.router.listNewRules()
	for _, rule := range newRules {
		effects.addUnsent(rule, impact.isSent)
		effects.addHiddenInputs(rule, p.router)
	}
	effects.addEndedAggregations(p.router)
	previews, unchanged := effects.addAggregations(inputs)

	// A preview leaves the raw series, so no other rule may rely on its lag.
	checks := effects.check(set, unchanged)
	if len(previews) > 0 {
		others := slices.Concat(unchanged, slices.Concat(effects.listGroups()...))
		for _, c := range previews.check(set, others) {
			c.Preview = true
			checks = append(checks, c)
		}
	}

	slices.SortFunc(checks, func(a, b QueryCheck) int { return strings.Compare(a.Change, b.Change) })
	p.Queries = &QueryReport{Files: set.Files, Checks: checks}

	gaps := p.gaps
	if len(newRules)+len(p.Lost)+len(p.Relabeled)+len(p.Dropped)+len(p.Destinations) > 0 || len(impact.lists) > 0 {
		gaps = slices.Concat(gaps, listMissingSeries(running, shapes))
	}
	for _, gap := range gaps {
		finding := queries.Finding{Verdict: queries.Unknown, Reason: gap}
		result := queries.Result{Verdict: queries.Unknown, Findings: []queries.Finding{finding}}
		p.Queries.Checks = append(p.Queries.Checks, QueryCheck{Change: "effects that are not computed", Result: result})
	}
}

// listMissingSeries returns the reasons why new rules may affect series that are not known.
func listMissingSeries(running State, shapes traffic.Shapes) (reasons []string) {
	reasons = running.describeSilent()
	if running.IsSampled() && !shapes.IsComplete {
		reasons = append(reasons, "The sample of series may lack some metrics: a node has not listed all of them.")
	}
	return reasons
}

// An effectIndex has the effects of each change.
type effectIndex map[string][]queries.Effect

// listGroups returns the effects of each change, in the order of the names.
func (e effectIndex) listGroups() (groups [][]queries.Effect) {
	for _, change := range slices.Sorted(maps.Keys(e)) {
		groups = append(groups, e[change])
	}
	return groups
}

// check returns the verdict on each change, given that all of them and some other effects apply.
func (e effectIndex) check(set *queries.Set, others []queries.Effect) []QueryCheck {
	results := set.CheckGroups(append(e.listGroups(), others)...)

	checks := []QueryCheck{}
	for i, change := range slices.Sorted(maps.Keys(e)) {
		checks = append(checks, QueryCheck{Change: change, Result: results[i]})
	}
	return checks
}

// A newRule is a relabelling rule that is not running yet.
type newRule struct {
	*relabel.Config
	component, name string
}

func (r router) listNewRules() (found []newRule) {
	for id, c := range r.after {
		for _, list := range c.Rules {
			for i, rule := range list {
				if compiled, err := rule.Compile(); err == nil && !r.hasRun(c, rule) {
					found = append(found, newRule{compiled, id, nameRule(id, i)})
				}
			}
		}
	}
	return found
}

// addUnsent adds the effect of a rule that drops metrics by name on those that have no series now,
// such as a counter of rare errors.
func (e effectIndex) addUnsent(rule newRule, isSent map[string]bool) {
	if !isFilter(rule.Config) || !slices.Contains(rule.SourceLabels, model.MetricNameLabel) {
		return
	}

	scope := queries.Unsent{IsSent: isSent, DroppedBy: rule.Config}
	doubt := queries.Doubt(scope, "may read a metric that has no series now, and that the rule would drop")
	e[rule.name] = append(e[rule.name], doubt)
}

// addHiddenInputs adds the effects of a rule on the inputs of running aggregations. The series that
// are sent do not show them if the rule depends on a removed label.
func (e effectIndex) addHiddenInputs(rule newRule, r router) {
	for id, c := range r.before {
		mayPrecede := r.after[id] == nil || r.after.reaches(rule.component, id)
		if !mayPrecede {
			continue
		}

		for _, a := range c.Aggregations {
			running := placedAggregation{Rule: a.compile()}
			ofNames := selectNames(running.Match)
			if !a.Preview && running.conflictsWith(rule.Config, ofNames) {
				doubt := queries.Doubt(queries.Matching(ofNames), "may read aggregates of series that the rule drops or changes")
				e[rule.name] = append(e[rule.name], doubt)
			}
		}
	}
}

// hasRun reports whether the running version of c, or a component that c may replace, has a rule.
func (r router) hasRun(c *Component, rule *rules.Rule) bool {
	isSame := func(other *rules.Rule) bool { return other.Line() == rule.Line() }
	for id, running := range r.before {
		isReplaced := r.after[id] == nil && r.before[c.ID] == nil
		if (id == c.ID || isReplaced) && slices.ContainsFunc(slices.Concat(running.Rules...), isSame) {
			return true
		}
	}
	return false
}

// addAggregations adds the effects of the new aggregation rules. It returns those of all previews, and
// of the rules that are running already.
func (e effectIndex) addAggregations(inputs inputIndex) (previews effectIndex, unchanged []queries.Effect) {
	r := inputs.router
	previews = effectIndex{}
	for _, id := range slices.Sorted(maps.Keys(r.aggregations)) {
		var earlier []aggregation.Rule
		for _, a := range r.aggregations[id] {
			described, isRescheduled := inputs.describeInputs(id, a)
			described.Earlier = earlier
			earlier = append(earlier, a.Rule)

			effect := queries.Aggregate(described)
			if !a.isNew && !a.Preview && !isRescheduled {
				unchanged = append(unchanged, effect)
				continue
			}

			e[a.name] = append(e[a.name], effect)
			e[a.name] = append(e[a.name], r.after.listInterferences(id, a)...)
			if a.Preview {
				previews[a.name] = e[a.name]
				delete(e, a.name)
			}
		}
	}
	return previews, unchanged
}

// addEndedAggregations adds the effects of the rules whose series become raw while others keep lagging.
func (e effectIndex) addEndedAggregations(r router) {
	const change = "aggregation rules that end"

	remaining := r.after.listApplied()
	for _, a := range r.before.listApplied() {
		if len(remaining) > 0 && !slices.ContainsFunc(remaining, a.takesSame) {
			e[change] = append(e[change], queries.Restore(a.findScope()))
		}
	}
}

// listApplied returns the aggregation rules without preview.
func (g graph) listApplied() (list []Aggregation) {
	for _, id := range slices.Sorted(maps.Keys(g)) {
		list = append(list, g[id].Aggregations...)
	}
	return slices.DeleteFunc(list, func(a Aggregation) bool { return a.Preview })
}

// listInterferences returns a doubt for each rule after a component that reads a label which the
// aggregation removes, or changes one that the check depends on.
func (g graph) listInterferences(id string, a placedAggregation) (doubts []queries.Effect) {
	ofNames := selectNames(a.Match)
	for _, next := range slices.Sorted(maps.Keys(g)) {
		if !g.reaches(id, next) {
			continue
		}

		for _, list := range g[next].Rules {
			for i, rule := range list {
				compiled, err := rule.Compile()
				if err != nil || !a.conflictsWith(compiled, ofNames) {
					continue
				}

				scope := queries.Matching(ofNames)
				if compiled.TargetLabel == model.MetricNameLabel {
					scope = nil
				}
				doubts = append(doubts, queries.Doubt(scope, "may read aggregates that "+nameRule(next, i)+" changes"))
			}
		}
	}
	return doubts
}

func (a placedAggregation) conflictsWith(rule *relabel.Config, ofNames selector.Selector) bool {
	needsMatch := rule.Action == relabel.Replace || rule.Action == relabel.Drop
	if needsMatch && !queries.MayMatch(rule, ofNames) {
		return false
	}

	switch rule.Action {
	case relabel.LabelDrop, relabel.LabelKeep: // the first label keeps the runs of a counter apart
		return rule.Regex.MatchString(a.Without[0]) == (rule.Action == relabel.LabelDrop)
	case relabel.LabelMap:
		return slices.ContainsFunc(a.Without, rule.Regex.MatchString)
	}

	for _, source := range rule.SourceLabels {
		if slices.Contains(a.Without, string(source)) {
			return true
		}
	}
	isTarget := func(m *labels.Matcher) bool { return m.Name == rule.TargetLabel }
	return rule.TargetLabel == model.MetricNameLabel || slices.Contains(a.Without, rule.TargetLabel) ||
		slices.ContainsFunc(a.Match, isTarget)
}
