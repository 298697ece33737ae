package plan

import (
	"cmp"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/queries"
	"github.com/divvy-collector/divvy/try/rules"
)

// A path has the new relabelling rules and all aggregation rules on one way from a source to an
// endpoint.
type path []step

// A step is a relabelling rule, or else the rules of one prometheus.aggregate.
type step struct {
	name         string
	rule         *relabel.Config
	aggregations []placedAggregation
}

// listAlternatives returns the paths of a series, for each possible origin and each endpoint.
func (r router) listAlternatives(writer string, series telemetry.Labels) (alternatives [][]path) {
	for _, o := range r.listOrigins(series) {
		rt := r.findRoute(o.before, writer)
		if rt == nil || o.after == "" {
			continue
		}

		key := [3]string{o.before, o.after, writer}
		if _, ok := r.paths[key]; !ok {
			r.paths[key] = r.listPaths(rt, o.after)
		}
		alternatives = append(alternatives, r.paths[key]...)
	}
	return alternatives
}

// listPaths returns the paths from a component to each endpoint of the route's writer.
func (r router) listPaths(rt *route, id string) (byEndpoint [][]path) {
	c := r.after[id]
	if c == nil {
		return nil
	}

	if rt.isWriter(c) {
		for endpoint, list := range c.Rules {
			isNew := func(rule *rules.Rule) bool { return !rt.applied[rule.Line()] || isCopied(rule, c, endpoint) }
			byEndpoint = append(byEndpoint, []path{rt.listSteps(c, list, isNew)})
		}
		return byEndpoint
	}

	isNew := func(rule *rules.Rule) bool { return !rt.applied[rule.Line()] }
	for _, next := range c.ForwardTo {
		for endpoint, tails := range r.listPaths(rt, next) {
			head := rt.listSteps(c, slices.Concat(c.Rules...), isNew)
			if list := r.aggregations[id]; list != nil {
				head = append(head, step{aggregations: list})
			}

			if endpoint == len(byEndpoint) {
				byEndpoint = append(byEndpoint, nil)
			}
			for _, tail := range tails {
				byEndpoint[endpoint] = append(byEndpoint[endpoint], slices.Concat(head, tail))
			}
		}
	}
	return byEndpoint
}

// isCopied reports whether only other endpoints of the running writer have a rule.
func isCopied(rule *rules.Rule, writer *Component, endpoint int) bool {
	running := cmp.Or(writer.predecessor, writer)
	endpoint = findFormerEndpoint(running, writer, endpoint)
	if endpoint < 0 {
		return false
	}

	isSame := func(other *rules.Rule) bool { return other.Line() == rule.Line() }
	return !slices.ContainsFunc(running.Rules[endpoint], isSame) &&
		slices.ContainsFunc(slices.Concat(running.Rules...), isSame)
}

func (r route) listSteps(c *Component, list []*rules.Rule, isNew func(*rules.Rule) bool) (steps path) {
	for i, rule := range list {
		if !isNew(rule) {
			continue
		}
		if compiled := r.compileNew(c, list, i); compiled != nil {
			steps = append(steps, step{name: nameRule(c.ID, i), rule: compiled})
		}
	}
	return steps
}

// A fate is the result of sending a series along some paths.
type fate struct {
	droppedBy  string             // the rule, if the series does not arrive
	changedBy  map[string]string  // the rule that removes or changes each label
	extendedBy string             // the first rule that adds a label
	takenBy    *placedAggregation // a new rule
	arrivesRaw bool               // without passing a new aggregation rule that takes it
}

func (p path) follow(series telemetry.Labels) (f fate) {
	b := labels.NewBuilder(series)
	f.changedBy = map[string]string{}
	for _, s := range p {
		if s.rule == nil {
			if taker := findTaker(s.aggregations, b.Labels()); taker != nil && taker.isNew {
				f.takenBy = cmp.Or(f.takenBy, taker)
			}
			continue
		}

		if !relabel.ProcessBuilder(b, s.rule) {
			return fate{droppedBy: s.name}
		}
		series.Range(func(l labels.Label) {
			if b.Get(l.Name) == l.Value {
				delete(f.changedBy, l.Name)
			} else {
				f.changedBy[l.Name] = cmp.Or(f.changedBy[l.Name], s.name)
			}
		})
		if f.extendedBy == "" && hasAddedLabel(b, series) {
			f.extendedBy = s.name
		}
	}

	if !hasAddedLabel(b, series) {
		f.extendedBy = ""
	}
	f.arrivesRaw = f.takenBy == nil
	return f
}

// hasAddedLabel reports whether b has a label that series lacks, and that is sent.
func hasAddedLabel(b *labels.Builder, series telemetry.Labels) (isAdded bool) {
	b.Range(func(l labels.Label) { isAdded = isAdded || (!series.Has(l.Name) && l.Name != telemetry.TenantLabel) })
	return isAdded
}

// followAll returns the fate of a series that takes all the paths to one endpoint.
func followAll(paths []path, series telemetry.Labels) (all fate) {
	for i, p := range paths {
		f := p.follow(series)
		switch {
		case i == 0, all.droppedBy != "" && f.droppedBy == "":
			all = f
		case f.droppedBy == "":
			all.takenBy = cmp.Or(all.takenBy, f.takenBy)
			all.arrivesRaw = all.arrivesRaw || f.arrivesRaw
		}
	}
	return all
}

// listUncertain returns the rules that may drop or change some series with the shape of the given
// one, depending on the values of their labels.
func (p path) listUncertain(series telemetry.Labels) (uncertain []step) {
	varies := map[string]bool{}
	series.Range(func(l labels.Label) { varies[l.Name] = !volume.IsInShape(l.Name) })

	b := labels.NewBuilder(series)
	for _, s := range p {
		if s.rule == nil {
			continue
		}

		fixed, readsVarying := describeSources(s.rule, b, varies)
		if !readsVarying {
			if !relabel.ProcessBuilder(b, s.rule) {
				break
			}
			if s.rule.Action == relabel.LabelMap {
				b.Range(func(l labels.Label) { varies[l.Name] = !volume.IsInShape(l.Name) })
			}
			continue
		}

		needsMatch := s.rule.Action == relabel.Drop || s.rule.Action == relabel.Replace
		if needsMatch && !queries.MayMatch(s.rule, fixed) {
			continue
		}
		if isFilter(s.rule) || series.Has(s.rule.TargetLabel) {
			uncertain = append(uncertain, s)
		}
		varies[s.rule.TargetLabel] = true
	}
	return uncertain
}

// describeSources returns matchers for the source labels of a rule that do not vary.
func describeSources(
	rule *relabel.Config, b *labels.Builder, varies map[string]bool,
) (fixed selector.Selector, readsVarying bool) {
	readsVarying = isFilter(rule) && varies[rule.TargetLabel] // keepequal and dropequal read it
	for _, source := range rule.SourceLabels {
		if name := string(source); varies[name] {
			readsVarying = true
		} else {
			fixed = append(fixed, labels.MustNewMatcher(labels.MatchEqual, name, b.Get(name)))
		}
	}
	return fixed, readsVarying
}

// isFilter reports whether a rule drops series.
func isFilter(rule *relabel.Config) bool {
	return slices.Contains([]relabel.Action{relabel.Drop, relabel.Keep, relabel.DropEqual, relabel.KeepEqual}, rule.Action)
}
