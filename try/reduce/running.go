package reduce

import (
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/queries"
)

// running has the parts of the running configuration that new rules depend on.
type running struct {
	own        map[string]map[Action]Rule // the rules of an earlier result, by metric
	unreadable []string                   // the names of other rules in its components
	others     []usersRule

	writerLabels   []string // that the rules of the writers read or set
	externalLabels []string
	renamings      []*relabel.Config // the rules of the writers that set the name
}

// A usersRule is a running rule that Propose did not write.
type usersRule struct {
	name   string
	effect queries.Effect
}

func readRunning(f Fleet, l layout) running {
	r := running{own: map[string]map[Action]Rule{}}
	for _, c := range f.Running.Components {
		if slices.Contains(l.writers, c.ID) {
			r.addWriter(c)
		}

		switch {
		case l.owns(c.ID):
			r.addOwn(c, l)
		case slices.ContainsFunc(l.writers, func(writer string) bool { return f.Running.Reaches(c.ID, writer) }):
			r.addUsersDrops(c, f)
			r.addUsersAggregations(c, f)
		}
	}
	return r
}

func nameRule(c plan.Component, index int) string { return fmt.Sprintf("%s, rule %d", c.ID, index+1) }

func (r *running) addWriter(c plan.Component) {
	r.externalLabels = slices.AppendSeq(r.externalLabels, maps.Keys(c.External))
	for _, rule := range slices.Concat(c.Rules...) {
		r.writerLabels = append(r.writerLabels, rule.SourceLabels...)
		r.writerLabels = append(r.writerLabels, rule.TargetLabel)

		if compiled, err := rule.Compile(); err == nil && rule.TargetLabel == model.MetricNameLabel {
			r.renamings = append(r.renamings, compiled)
		}
	}
}

// mayRename reports whether a writer may send a metric under a name for which its rules are not checked.
func (r *running) mayRename(name string) bool {
	series := Rule{Metric: name}.selectSeries(nil)
	return slices.ContainsFunc(r.renamings, func(rule *relabel.Config) bool { return queries.MayMatch(rule, series) })
}

func (r *running) addOwn(c plan.Component, l layout) {
	var parsed [][]Rule
	for _, rule := range slices.Concat(c.Rules...) {
		parsed = append(parsed, l.parseDrop(rule))
	}
	for _, a := range c.Aggregations {
		parsed = append(parsed, l.parseAggregation(a))
	}

	for i, rules := range parsed {
		if len(rules) == 0 || slices.ContainsFunc(rules, func(rule Rule) bool { return isProtected(rule.Metric) }) {
			r.unreadable = append(r.unreadable, nameRule(c, i))
			continue
		}

		for _, rule := range rules {
			if r.own[rule.Metric] == nil {
				r.own[rule.Metric] = map[Action]Rule{}
			}
			r.own[rule.Metric][rule.Action] = rule
		}
	}
}

// addUsersDrops adds the rules that drop metrics by name. Such a rule may apply to only some sources, so
// a metric that is still sent does not count as dropped. With a selector, that is not known.
func (r *running) addUsersDrops(c plan.Component, f Fleet) {
	for i, rule := range slices.Concat(c.Rules...) {
		compiled, err := rule.Compile()
		readsName := slices.Equal(rule.SourceLabels, []string{model.MetricNameLabel})
		if err != nil || compiled.Action != relabel.Drop || !readsName || len(f.Selector) > 0 {
			continue
		}

		scope := queries.Unsent{IsSent: map[string]bool{}, DroppedBy: compiled}
		for name := range f.Survey.Metrics {
			scope.IsSent[name] = true
		}
		r.others = append(r.others, usersRule{nameRule(c, i), queries.Drop(scope)})
	}
}

func (r *running) addUsersAggregations(c plan.Component, f Fleet) {
	var context queries.Aggregation
	for i, a := range c.Aggregations {
		match, _ := selector.Parse(a.Match) // the component has validated it
		context.Rule = aggregation.Rule{Match: match, Without: a.Without, Function: a.Function}
		context.Interval = a.Interval
		context.Delay = a.Delay
		context.ScrapeIntervals = f.Running.ListScrapeIntervals(listJobs(f.Survey, match))
		if !a.Preview {
			r.others = append(r.others, usersRule{nameRule(c, i), queries.Aggregate(context)})
		}

		context.Earlier = append(context.Earlier, context.Rule)
	}
}

// listJobs returns the jobs of the aggregated metrics that a selector names.
func listJobs(survey volume.Survey, match selector.Selector) (jobs []string) {
	ofNames, _ := volume.SplitSelector(match)
	for name, m := range survey.Metrics {
		if m.HasOutputs && ofNames.Matches(labels.FromStrings(model.MetricNameLabel, name)) {
			jobs = append(jobs, m.Jobs...)
		}
	}
	return jobs
}

// A Conflict is a running rule that changes the results of some queries.
type Conflict struct {
	Rule       string            `json:"rule"`
	IsResolved bool              `json:"resolved"` // by the new rules; otherwise the user has written it
	Findings   []queries.Finding `json:"findings"`
}

func (p *proposer) listConflicts() []Conflict {
	var own []Rule
	var all []Conflict
	for _, name := range slices.Sorted(maps.Keys(p.running.own)) {
		for _, action := range []Action{Drop, DropBuckets, Aggregate} {
			if r, ok := p.running.own[name][action]; ok {
				own = append(own, r)
				all = append(all, Conflict{Rule: name + ", " + r.Describe(), IsResolved: true})
			}
		}
	}
	for _, r := range p.running.others {
		all = append(all, Conflict{Rule: r.name})
	}

	conflicts := []Conflict{}
	for i, result := range p.checkTogether(own) {
		if !result.Verdict.Passes() {
			all[i].Findings = result.Findings
			conflicts = append(conflicts, all[i])
		}
	}
	return conflicts
}
