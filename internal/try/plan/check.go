package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/report/selector"
	"github.com/divvy-collector/divvy/internal/telemetry/volume"
	"github.com/divvy-collector/divvy/internal/try/queries"
	"github.com/divvy-collector/divvy/web/ui/rules"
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

// silenceNote begins the note about a silent node, which is all that older versions send and read.
const silenceNote = "The series of node "

// SetSilent records the nodes that have not responded.
func (s *State) SetSilent(nodes []report.Silent) {
	s.Silent = append([]report.Silent{}, nodes...)
	s.Notes = append(s.Notes, s.describeSilent()...)
}

// describeSilent returns a sentence for each node that has not responded.
func (s State) describeSilent() (reasons []string) {
	if s.Silent == nil {
		return slices.DeleteFunc(slices.Clone(s.Notes), func(note string) bool { return !strings.HasPrefix(note, silenceNote) })
	}

	for _, n := range s.Silent {
		reasons = append(reasons, silenceNote+n.Name+" are missing: "+n.Reason+".")
	}
	return reasons
}

// IsSampled reports whether the state has only some of the series, so that CheckQueries needs shapes.
func (s State) IsSampled() bool {
	return slices.ContainsFunc(s.Series, func(sample volume.Sample) bool { return len(sample.Series) < sample.Total })
}

// CheckQueries sets p.Queries. running is the state that p was computed from.
func (p *Plan) CheckQueries(set *queries.Set, running State, shapes report.Shapes) {
	impact := newImpact(p, running.IsSampled())
	for _, s := range slices.Concat(running.Series, shapes.Samples) {
		for _, series := range s.Series {
			impact.addSeries(s.Component, series)
		}
	}

	effects := impact.listEffects()
	newRules := p.router.listNewRules()
	for _, rule := range newRules {
		effects.addUnsent(rule, impact.isSent)
		effects.addHiddenInputs(rule, p.router)
	}
	isPreview := p.addAggregations(effects)

	p.Queries = &QueryReport{Files: set.Files, Checks: []QueryCheck{}}
	for _, change := range slices.Sorted(maps.Keys(effects)) {
		p.Queries.Checks = append(p.Queries.Checks, QueryCheck{change, isPreview[change], set.Check(effects[change]...)})
	}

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
func listMissingSeries(running State, shapes report.Shapes) (reasons []string) {
	reasons = running.describeSilent()
	if running.IsSampled() && !shapes.IsComplete {
		reasons = append(reasons, "The sample of series may lack some metrics: "+
			"a node has not listed all of them, or runs an older version.")
	}
	return reasons
}

// An effectIndex has the effects of each change.
type effectIndex map[string][]queries.Effect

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

// addAggregations adds the effects of the new aggregation rules and of all previews. It returns the
// names of the previews.
func (p *Plan) addAggregations(effects effectIndex) (isPreview map[string]bool) {
	isPreview = map[string]bool{}
	for id, list := range p.router.aggregations {
		var context queries.Aggregation
		for _, a := range list {
			context.Rule = a.Rule
			context.Interval = a.interval
			if a.isNew || a.Preview {
				isPreview[a.name] = a.Preview
				effects[a.name] = append(effects[a.name], queries.Aggregate(context))
				effects[a.name] = append(effects[a.name], p.router.after.listInterferences(id, a)...)
			}

			context.Earlier = append(context.Earlier, a.Rule)
		}
	}
	return isPreview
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
