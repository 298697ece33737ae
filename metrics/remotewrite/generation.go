package remotewrite

import (
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// A generation is one version of the rules, with the series resolved under it. A rule change starts
// a new generation. The old one is kept while any of its handles is held, because staleness markers
// must have the same labels as the earlier samples.
type generation struct {
	id              telemetry.SinkID
	external        labels.Labels
	variants        [][]*relabel.Config // distinct lists of rules
	variant         map[string]int      // rulesKey -> index into variants
	endpointVariant map[*endpoint]int   // index into variants
	table           *wire.Table
}

// newGeneration returns an empty generation for the current settings of endpoints.
func newGeneration(external labels.Labels, endpoints []*endpoint) *generation {
	g := &generation{
		id:              telemetry.NewSinkID(),
		external:        external,
		variant:         map[string]int{},
		endpointVariant: map[*endpoint]int{},
	}

	for _, e := range endpoints {
		rules := e.config.Load().Rules
		key := rulesKey(rules)
		v, known := g.variant[key]
		if !known {
			v = len(g.variants)
			g.variant[key] = v
			g.variants = append(g.variants, rules)
		}
		g.endpointVariant[e] = v
	}

	g.table = wire.NewTable(len(g.variants))
	return g
}

// matchesConfig reports whether g has the given external labels, the given endpoints and their
// current rules.
func (g *generation) matchesConfig(external labels.Labels, endpoints []*endpoint) bool {
	if !labels.Equal(g.external, external) || len(g.endpointVariant) != len(endpoints) {
		return false
	}

	for _, e := range endpoints {
		v, known := g.endpointVariant[e]
		if !known || rulesKey(g.variants[v]) != rulesKey(e.config.Load().Rules) {
			return false
		}
	}
	return true
}

// applyRules returns the labels of a series for each variant. They are empty if the variant's rules
// drop the series.
func (g *generation) applyRules(lset telemetry.Labels) []telemetry.Labels {
	out := make([]telemetry.Labels, len(g.variants))
	base := AddExternalLabels(lset, g.external)
	for i, rules := range g.variants {
		out[i] = base
		if len(rules) == 0 {
			continue
		}

		b := labels.NewBuilder(base)
		if !relabel.ProcessBuilder(b, rules...) {
			out[i] = labels.EmptyLabels()
			continue
		}
		out[i] = b.Labels()
	}
	return out
}

// AddExternalLabels adds the labels that lset lacks.
func AddExternalLabels(lset, external labels.Labels) labels.Labels {
	if external.IsEmpty() {
		return lset
	}

	b := labels.NewBuilder(lset)
	external.Range(func(l labels.Label) {
		if lset.Get(l.Name) == "" {
			b.Set(l.Name, l.Value)
		}
	})
	return b.Labels()
}

// resolveSeries returns the handle of a series, and whether it is a new one.
func (g *generation) resolveSeries(lset telemetry.Labels, md *telemetry.Metadata, births *writer.BirthLog) (h telemetry.Handle, created bool) {
	variants := g.applyRules(lset)
	tenants := removeTenantLabels(variants)

	n, created, ok := g.table.ResolveForTenants(variants, tenants, md)
	if !ok {
		return telemetry.Dropped, false
	}

	if created {
		g.observeNewSeries(variants, tenants, births)
	}
	return g.id.Handle(n), created
}

// observeNewSeries records a series for the search of rejected requests, and for separateReplicas.
func (g *generation) observeNewSeries(variants []telemetry.Labels, tenants []string, births *writer.BirthLog) {
	now := time.Now()
	for v, lset := range variants {
		key := wire.HashLabels(lset)
		if tenants != nil {
			key ^= hashTenant(tenants[v])
		}
		births.Add(key, now)
	}

	for e, v := range g.endpointVariant {
		e.replicas.observe(variants[v], e.config.Load())
	}
}

// removeTenantLabels removes the tenant's label from each variant, and returns its values. The
// result is nil if no variant has a tenant.
func removeTenantLabels(variants []telemetry.Labels) (tenants []string) {
	for i, lset := range variants {
		name := lset.Get(telemetry.TenantLabel)
		if name == "" {
			continue
		}

		variants[i] = labels.NewBuilder(lset).Del(telemetry.TenantLabel).Labels()
		if variants[i].IsEmpty() {
			continue
		}

		if tenants == nil {
			tenants = make([]string, len(variants))
		}
		tenants[i] = name
	}
	return tenants
}
