package plan

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/queries"
)

// An impact sorts the series that the fleet sends by the effects of the new configuration on them.
type impact struct {
	router    router
	isSampled bool

	targets       map[[2]string]telemetry.Labels // by job and instance
	changedLabels map[string][]string            // of relabelled targets, by job
	losesTargets  map[string]bool                // by job

	doubted   map[[3]string][]string // see listDoubted; by origin and writer
	isSent    map[string]bool        // by metric name
	uncertain map[shapeKey][]step
	lists     map[effectKey]*queries.SeriesList
}

// A shapeKey identifies the series that take the same paths and have the same shape.
type shapeKey struct {
	first *path // of the paths to an endpoint
	shape uint64
}

// An effectKey describes an effect. Without a label, a doubt or an interval, the series are dropped.
type effectKey struct {
	change  string
	isExact bool // it affects only the listed series, and not similar ones

	label  string // that changes
	doubt  string
	filter *relabel.Config // limits a doubt to the series that it may drop

	interval time.Duration // a longer scrape interval
}

func newImpact(p *Plan, isSampled bool) *impact {
	m := &impact{
		router:        p.router,
		isSampled:     isSampled,
		targets:       map[[2]string]telemetry.Labels{},
		changedLabels: map[string][]string{},
		losesTargets:  map[string]bool{},
		doubted:       map[[3]string][]string{},
		isSent:        map[string]bool{},
		uncertain:     map[shapeKey][]step{},
		lists:         map[effectKey]*queries.SeriesList{},
	}

	for _, c := range p.router.before {
		for _, t := range c.Targets {
			m.targets[identifyTarget(t)] = t
		}
	}
	for _, t := range p.Lost {
		m.losesTargets[t.Before.Get(model.JobLabel)] = true
	}

	for _, t := range p.Relabeled {
		job := t.Before.Get(model.JobLabel)
		t.Before.Range(func(l labels.Label) {
			if t.After.Get(l.Name) != l.Value && !slices.Contains(m.changedLabels[job], l.Name) {
				m.changedLabels[job] = append(m.changedLabels[job], l.Name)
			}
		})
	}

	for cause, list := range p.limited {
		for _, series := range list {
			m.add(effectKey{change: cause}, series)
		}
	}
	return m
}

func (m *impact) add(key effectKey, series telemetry.Labels) {
	if m.lists[key] == nil {
		m.lists[key] = &queries.SeriesList{IncludesSimilar: !key.isExact, DroppedBy: key.filter}
	}
	m.lists[key].Add(series)
}

func (m *impact) addSeries(writer string, series telemetry.Labels) {
	m.isSent[series.Get(model.MetricNameLabel)] = true

	cause := m.router.findCause(writer, series)
	if cause != "" {
		m.add(effectKey{change: cause, isExact: true}, series)
	}
	m.addTargetChanges(series)

	for _, paths := range m.router.listAlternatives(writer, series) {
		m.addFate(paths, series)
	}
	for _, d := range m.router.listDeliveries(writer, series) {
		m.addDelivery(d, series)
	}

	for _, o := range m.router.listOrigins(series) {
		for _, id := range m.listDoubted(o, writer) {
			m.add(effectKey{change: id, doubt: "may read series for which the effect is not computed"}, series)
		}
	}
}

// addDelivery adds the effects of other tenants, external labels and intervals.
func (m *impact) addDelivery(d delivery, series telemetry.Labels) {
	if cause := d.describeMove(series); cause != "" {
		m.add(effectKey{change: cause, isExact: !m.isSampled}, series)
	}

	changed, _ := d.listExternalChanges(series)
	for _, label := range changed {
		m.add(effectKey{change: d.nameExternalLabels(), label: label}, series)
	}

	old, source := d.before.source, d.after.source
	isEdited := slices.ContainsFunc(source.edits, func(e edit) bool { return e.isIn("scrape_interval") })
	if isEdited && source.scrapeInterval > old.scrapeInterval {
		m.add(effectKey{change: "scrape_interval of " + source.ID, interval: source.scrapeInterval}, series)
	}
}

// listDoubted returns the components with effects that are not computed, between an origin and a writer.
func (m *impact) listDoubted(o seriesOrigin, writer string) []string {
	key := [3]string{o.before, o.after, writer}
	ids, isCached := m.doubted[key]
	rt := m.router.findRoute(o.before, writer)
	if isCached || rt == nil {
		return ids
	}

	before, after := m.router.before, m.router.after
	for _, u := range m.router.plan.Uncomputed {
		id := u.Component
		if id == "" || !slices.Contains(u.Units, Series) {
			continue
		}

		mayAffectAll := before[id] == nil && after[id] == nil
		affectsNew := rt.successor != nil && after.affectsRoute(id, o.after, rt.successor.ID)
		if mayAffectAll || affectsNew || before.affectsRoute(id, o.before, writer) {
			ids = append(ids, id)
		}
	}

	m.doubted[key] = ids
	return ids
}

// affectsRoute reports whether a component, or a user of its exports, is between a source and a writer.
func (g graph) affectsRoute(id, source, writer string) bool {
	isOnRoute := func(user string) bool { return g.reaches(source, user) && g.reaches(user, writer) }
	return g[id] != nil && slices.ContainsFunc(g.listUsers(g[id]), isOnRoute)
}

func (m *impact) addTargetChanges(series telemetry.Labels) {
	job := series.Get(model.JobLabel)
	if job == "" {
		return
	}

	for _, label := range m.changedLabels[job] {
		m.add(effectKey{change: "relabeled targets", label: label}, series)
	}

	// Neither a sample nor an aggregate shows the series of each target.
	if m.losesTargets[job] && (m.isSampled || aggregation.IsOutput(series)) {
		m.add(effectKey{change: "lost targets", doubt: "may read series of a lost target"}, series)
	}
}

// addFate adds the effects of the paths to one endpoint on a series, and on those of its shape.
func (m *impact) addFate(paths []path, series telemetry.Labels) {
	if !slices.ContainsFunc(paths, func(p path) bool { return len(p) > 0 }) {
		return
	}
	f := followAll(paths, series)
	dependsOnValues := m.addUncertain(paths, series)

	if f.droppedBy != "" {
		m.add(effectKey{change: f.droppedBy, isExact: dependsOnValues}, series)
	}
	for label, rule := range f.changedBy {
		m.addLabelChange(rule, label, series)
	}
	if f.takenBy != nil && f.arrivesRaw {
		m.add(effectKey{change: f.takenBy.name, doubt: "reads series that also arrive without passing the rule"}, series)
	}
}

// addUncertain adds the possible effects on other series of the same shape, and reports whether
// there are any.
func (m *impact) addUncertain(paths []path, series telemetry.Labels) bool {
	key := shapeKey{&paths[0], volume.HashShape(series)}
	if steps, ok := m.uncertain[key]; ok {
		return len(steps) > 0
	}

	var steps []step
	for _, p := range paths {
		steps = append(steps, p.listUncertain(series)...)
	}
	m.uncertain[key] = steps

	for _, s := range steps {
		if isFilter(s.rule) {
			m.add(effectKey{change: s.name, doubt: "may read series that the rule drops", filter: s.rule}, series)
		} else {
			m.addLabelChange(s.name, s.rule.TargetLabel, series)
		}
	}
	return len(steps) > 0
}

func (m *impact) addLabelChange(rule, label string, series telemetry.Labels) {
	if label == model.MetricNameLabel {
		m.add(effectKey{change: rule}, series)
		return
	}
	m.add(effectKey{change: rule, label: label}, series)

	// A sample does not show all collisions. Job and instance keep the series of targets apart, though.
	isIdentity := label == model.JobLabel || label == model.InstanceLabel
	isTargetLabel := m.targets[identifyTarget(series)].Get(label) == series.Get(label)
	if m.isSampled && (isIdentity || !isTargetLabel) {
		m.add(effectKey{change: rule, doubt: "may read series that differ only in " + label}, series)
	}
}

// listEffects returns the effects in an order that does not vary.
func (m *impact) listEffects() effectIndex {
	effects := effectIndex{}
	for _, key := range sortKeys(m.lists) {
		list := m.lists[key]
		effect := queries.Drop(list)
		switch {
		case key.doubt != "":
			effect = queries.Doubt(list, key.doubt)
		case key.interval > 0:
			effect = queries.RaiseInterval(list, key.interval)
		case key.label != "":
			effect = queries.ChangeLabels(list, []string{key.label})
		}
		effects[key.change] = append(effects[key.change], effect)
	}
	return effects
}

func sortKeys(lists map[effectKey]*queries.SeriesList) []effectKey {
	return slices.SortedFunc(maps.Keys(lists), func(a, b effectKey) int {
		return cmp.Or(cmp.Compare(a.label, b.label), cmp.Compare(a.doubt, b.doubt))
	})
}
