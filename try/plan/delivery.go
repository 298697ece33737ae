package plan

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/try/rules"
)

// A delivery is the way from a source to an endpoint that exists in both configurations.
type delivery struct {
	before, after leg
	paths         []path

	external  []string // the names of the external labels that differ
	isPerNode bool     // the running external labels may differ between nodes
}

// A leg is one version of a delivery.
type leg struct {
	source, writer *Component
	endpoint       int
	upstream, own  []placedRule // the rules before the writer, and those of the endpoint
	setsTenant     bool         // one of them may set the tenant
}

// A placedRule is a relabelling rule with its position.
type placedRule struct {
	*relabel.Config
	component, name, line string
}

func placeRules(id string, list []*rules.Rule) (placed []placedRule) {
	for i, rule := range list {
		if compiled, err := rule.Compile(); err == nil {
			placed = append(placed, placedRule{compiled, id, nameRule(id, i), rule.Line()})
		}
	}
	return placed
}

func (g graph) newLeg(source string, writer *Component, endpoint int) leg {
	l := leg{source: g[source], writer: writer, endpoint: endpoint, own: placeRules(writer.ID, writer.Rules[endpoint])}

	visited := map[string]bool{writer.ID: true}
	for queue := []string{source}; len(queue) > 0; queue = queue[1:] {
		id := queue[0]
		if !visited[id] && g.reaches(id, writer.ID) {
			visited[id] = true
			l.upstream = append(l.upstream, placeRules(id, slices.Concat(g[id].Rules...))...)
			queue = append(queue, g[id].ForwardTo...)
		}
	}

	l.setsTenant = slices.ContainsFunc(l.listRules(), func(r placedRule) bool {
		return r.Action == relabel.LabelMap || r.writes(telemetry.TenantLabel)
	})
	return l
}

func (l leg) listRules() []placedRule { return slices.Concat(l.upstream, l.own) }

// findTenant returns the tenant of a series. Nodes do not report it, so the rules derive it again.
func (l leg) findTenant(series telemetry.Labels) string {
	tenant := l.source.targetSettings[identifyTarget(series)].Get(telemetry.TenantLabel)
	if !l.setsTenant {
		return cmp.Or(tenant, l.writer.findTenant(l.endpoint))
	}

	apply := func(list []placedRule) {
		for _, rule := range list {
			b := labels.NewBuilder(series).Set(telemetry.TenantLabel, tenant)
			relabel.ProcessBuilder(b, rule.Config)
			tenant = b.Get(telemetry.TenantLabel)
		}
	}
	apply(l.upstream)
	tenant = cmp.Or(tenant, l.writer.External[telemetry.TenantLabel])
	apply(l.own)

	if tenant == "" && l.endpoint < len(l.writer.Tenants) {
		return l.writer.Tenants[l.endpoint]
	}
	return tenant
}

// receives reports whether a running endpoint gets a series of its writer.
func (l leg) receives(series telemetry.Labels) bool {
	if len(l.writer.Rules) == 1 {
		return true
	}

	// The labels that a filter has seen are not known if another rule changes them.
	return !slices.ContainsFunc(l.own, func(rule placedRule) bool {
		return isFilter(rule.Config) && !relabel.ProcessBuilder(labels.NewBuilder(series), rule.Config) &&
			!slices.ContainsFunc(l.own, rule.dependsOn)
	})
}

// listDeliveries returns the deliveries that a series may take.
func (r router) listDeliveries(writer string, series telemetry.Labels) (list []delivery) {
	for _, o := range r.listOrigins(series) {
		key := [3]string{o.before, o.after, writer}
		if _, ok := r.deliveries[key]; !ok {
			r.deliveries[key] = r.buildDeliveries(o, writer)
		}

		for _, d := range r.deliveries[key] {
			if d.before.receives(series) {
				list = append(list, d)
			}
		}
	}
	return list
}

func (r router) buildDeliveries(o seriesOrigin, writer string) (list []delivery) {
	rt := r.findRoute(o.before, writer)
	if rt == nil || rt.successor == nil {
		return nil
	}

	old, c := r.before[writer], rt.successor
	external := slices.DeleteFunc(listKeys(old.External, c.External), func(name string) bool {
		return old.External[name] == c.External[name] || name == telemetry.TenantLabel
	})

	for endpoint, paths := range r.listPaths(rt, o.after) {
		former := findFormerEndpoint(old, c, endpoint)
		if former < 0 {
			continue
		}

		d := delivery{
			before:    r.before.newLeg(o.before, old, former),
			after:     r.after.newLeg(o.after, c, endpoint),
			paths:     paths,
			external:  external,
			isPerNode: usesHostValue(old, "external_labels"),
		}
		r.plan.checkRules(d)
		list = append(list, d)
	}
	return list
}

// describeMove returns the cause if a series would go to another tenant, or else "".
func (d delivery) describeMove(series telemetry.Labels) string {
	if d.before.findTenant(series) == d.after.findTenant(series) {
		return ""
	}
	return "another tenant at " + d.after.writer.ID
}

// listExternalChanges returns the labels of a series that other external labels would replace or
// remove, and those that they would add.
func (d delivery) listExternalChanges(series telemetry.Labels) (changed, added []string) {
	for _, name := range d.external {
		old, value := d.before.writer.External[name], series.Get(name)
		switch {
		case value == "" && old == "":
			added = append(added, name)
		case value != "" && value == old, value != "" && old != "" && d.isPerNode:
			changed = append(changed, name)
		}
	}
	return changed, added
}

func (d delivery) nameExternalLabels() string { return "external_labels of " + d.after.writer.ID }

// A seriesChange has the first cause of each kind of change of a series, at any endpoint.
type seriesChange struct {
	droppedBy  string
	renamedBy  string // a label is removed or gets another value, or the tenant does
	extendedBy string // a label is added
}

// findChange returns the changes of a series that still reaches its writer.
func (r router) findChange(writer string, series telemetry.Labels) seriesChange {
	c := r.relabeled[identifyTarget(series)]
	for _, d := range r.listDeliveries(writer, series) {
		f := followAll(d.paths, series)
		if len(d.after.writer.Rules) > 1 { // findCause covers a single endpoint
			c.droppedBy = cmp.Or(c.droppedBy, f.droppedBy)
		}

		c.renamedBy = cmp.Or(c.renamedBy, d.describeMove(series))
		for _, name := range slices.Sorted(maps.Keys(f.changedBy)) {
			c.renamedBy = cmp.Or(c.renamedBy, f.changedBy[name]+" ("+name+")")
		}
		c.extendedBy = cmp.Or(c.extendedBy, f.extendedBy)

		changed, added := d.listExternalChanges(series)
		if len(changed) > 0 {
			c.renamedBy = cmp.Or(c.renamedBy, d.nameExternalLabels()+" ("+changed[0]+")")
		}
		if len(added) > 0 {
			c.extendedBy = cmp.Or(c.extendedBy, d.nameExternalLabels())
		}
	}
	return c
}

// indexRelabeled returns the changes of the series of relabelled targets, by job and instance.
func (p *Plan) indexRelabeled(after graph) map[[2]string]seriesChange {
	index := map[[2]string]seriesChange{}
	for _, t := range p.Relabeled {
		if after[t.Component].Kind != "prometheus.scrape" {
			continue
		}

		cause := "relabeled targets of " + t.Component
		c := seriesChange{extendedBy: cause}
		t.Before.Range(func(l labels.Label) {
			if t.After.Get(l.Name) != l.Value {
				c.renamedBy = cmp.Or(c.renamedBy, cause+" ("+l.Name+")")
			}
		})
		index[identifyTarget(t.Before)] = c
	}
	return index
}
