package queries

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

// defaultSourceInterval is Grafana's scrape interval for a data source that sets none.
const defaultSourceInterval = 15 * time.Second

// A sourceDefinition has the settings of a Prometheus data source of Grafana.
type sourceDefinition struct {
	uid, name string
	isDefault bool
	interval  time.Duration
}

// addDataSource records an object, the value of key, if it defines a Prometheus data source.
func (f *File) addDataSource(o object, key string) {
	plugin := lookup[string](o, "type")
	if f.isFetched && key == "datasources" {
		f.plugins[lookup[string](o, "name")] = plugin
		f.plugins[lookup[string](o, "uid")] = plugin
	}

	if lookup[string](o, "jsonData", "serviceMap", "datasourceUid") != "" {
		f.addServiceGraph(fmt.Sprintf("data source %q", lookup[string](o, "name")))
	}

	isDefinition := key == "datasources" || o["jsonData"] != nil
	if !isDefinition || !RunsPromQL(plugin) {
		return
	}

	interval, _ := model.ParseDuration(strings.TrimPrefix(lookup[string](o, "jsonData", "timeInterval"), ">"))
	f.dataSources = append(f.dataSources, sourceDefinition{
		uid:       lookup[string](o, "uid"),
		name:      lookup[string](o, "name"),
		isDefault: lookup[bool](o, "isDefault"),
		interval:  cmp.Or(time.Duration(interval), defaultSourceInterval),
	})
}

// addServiceGraph stands for the queries that are built into Grafana's service graph and its table of spans.
func (f *File) addServiceGraph(place string) {
	f.addQuery(`{__name__=~"traces_(service_graph|span_?metrics)_.+"}`, position{place: joinPlaces(place, "service graph")})
}

// RunsPromQL reports whether the queries of a plugin of Grafana are PromQL.
func RunsPromQL(plugin string) bool {
	isVictoriaMetrics := strings.Contains(plugin, "victoriametrics") && !strings.Contains(plugin, "logs")
	return strings.Contains(plugin, "prometheus") || isVictoriaMetrics
}

// findSourceName returns the UID, name or variable by which an object refers to its data source, or "".
func findSourceName(o object) string {
	return cmp.Or(lookup[string](o, "datasource"), lookup[string](o, "datasource", "uid"),
		lookup[string](o, "datasource", "name"), lookup[string](o, "datasourceUid"))
}

// setSourceIntervals gives each query the scrape interval of its data source.
func setSourceIntervals(files []*File) {
	var all []sourceDefinition
	bySource := map[string][]sourceDefinition{}
	for _, f := range files {
		all = append(all, f.dataSources...)
		bySource[f.Source] = append(bySource[f.Source], f.dataSources...)
	}

	for _, f := range files {
		// A file may be meant for any Grafana.
		sources := all
		if f.isFetched {
			sources = bySource[f.Source]
		}

		for key, q := range f.seen {
			interval := key.options.findSourceInterval(sources)
			for i := range q.uses {
				q.uses[i].sourceInterval = interval
			}
		}
	}
}

// findSourceInterval returns the shortest scrape interval of the data sources that may run a query,
// or 0 if they are not among the given ones.
func (o queryOptions) findSourceInterval(sources []sourceDefinition) time.Duration {
	interval := findShortestInterval(selectSources(sources, cmp.Or(o.querySource, o.panelSource)))

	// If a panel and its query disagree, either may count.
	if o.panelSource != "" && o.panelSource != "-- Mixed --" {
		ofPanel := findShortestInterval(selectSources(sources, o.panelSource))
		interval = min(interval, cmp.Or(ofPanel, interval))
	}
	return interval
}

// selectSources returns the data sources that a result of findSourceName may stand for.
func selectSources(sources []sourceDefinition, name string) []sourceDefinition {
	if markVariables(name) != name {
		return sources
	}

	meansDefault := name == "" || name == "default"
	selected := slices.DeleteFunc(slices.Clone(sources), func(s sourceDefinition) bool {
		if meansDefault {
			return !s.isDefault
		}
		return s.uid != name && s.name != name
	})

	switch {
	case len(selected) > 0:
		return selected
	case meansDefault:
		return sources
	}
	return nil
}

func findShortestInterval(sources []sourceDefinition) (shortest time.Duration) {
	for _, s := range sources {
		shortest = min(cmp.Or(shortest, s.interval), s.interval)
	}
	return shortest
}
