package queries

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A dashboard has the definitions that apply to all queries of a Grafana dashboard.
type dashboard struct {
	variables map[string]variable
	filters   []string          // the labels that Grafana adds to the matchers or groupings of each query
	plugins   map[string]string // see File

	hasAdHoc bool   // viewers can add filters
	key      string // equal for dashboards with the same variables and filters
}

// A variable is the definition of a dashboard variable.
type variable struct {
	plugin   string   // of a variable that selects a data source
	values   []string // the options that the file lists
	constant string   // the value of a constant that needs no escaping
	isResult bool     // its values come from query_result
}

// variableKinds are the types of Grafana's variables.
var variableKinds = []string{
	"query", "custom", "interval", "constant", "text", "textbox", "datasource", "adhoc", "groupby", "switch",
}

func isVariableList(key string) bool { return key == "list" || key == "variables" }

// splitVariable returns the type and the fields of a variable in either schema. The type of any
// other node is empty.
func splitVariable(node any) (kind string, spec object) {
	kind = lookup[string](node, "type")
	spec = lookup[object](node)
	if name, ok := strings.CutSuffix(lookup[string](node, "kind"), "Variable"); ok {
		kind = strings.ToLower(name)
		spec = lookup[object](node, "spec")
	}

	if !slices.Contains(variableKinds, kind) {
		return "", nil
	}
	return kind, spec
}

// addVariables returns d with the variables that an object defines.
func (d dashboard) addVariables(o object) dashboard {
	list := slices.Concat(lookup[[]any](o, "templating", "list"), lookup[[]any](o, "variables"))
	inputs := lookup[[]any](o, "__inputs")
	if len(list)+len(inputs) == 0 {
		return d
	}

	next := d
	next.filters = slices.Clone(d.filters)
	next.variables = map[string]variable{}
	maps.Copy(next.variables, d.variables)
	for _, input := range inputs {
		next.variables[lookup[string](input, "name")] = variable{plugin: lookup[string](input, "pluginId")}
	}

	for _, node := range list {
		kind, spec := splitVariable(node)
		next.variables[lookup[string](spec, "name")] = newVariable(kind, spec)
		next.filters = append(next.filters, listAddedLabels(kind, spec)...)
		next.hasAdHoc = next.hasAdHoc || kind == "adhoc"
	}

	next.key = fmt.Sprint(next.variables, next.filters, next.hasAdHoc)
	return next
}

// listAddedLabels returns the labels that an ad hoc or group by variable adds to queries.
func listAddedLabels(kind string, spec object) (names []string) {
	for _, filter := range slices.Concat(lookup[[]any](spec, "filters"), lookup[[]any](spec, "baseFilters")) {
		names = append(names, lookup[string](filter, "key"))
	}
	if kind != "groupby" {
		return names
	}

	for _, field := range []string{"current", "defaultValue"} {
		if name := lookup[string](spec, field, "value"); name != "" {
			names = append(names, name)
		}
		for _, name := range lookup[[]any](spec, field, "value") {
			names = append(names, lookup[string](name))
		}
	}
	return append(names, placeholder) // viewers can choose others
}

// adHocCondition does not change the verdict, because one ad hoc variable would block all labels.
const adHocCondition = "Dashboards with ad hoc filters are safe only if viewers do not filter by a removed or changed label."

// plainValue matches text that means the same in a string and in a regular expression.
var plainValue = regexp.MustCompile(`^[\w/:-]+$`)

func newVariable(kind string, spec object) (v variable) {
	query := lookup[string](spec, "query")
	if kind == "constant" && plainValue.MatchString(query) {
		v.constant = query
	}

	switch kind {
	case "datasource":
		v.plugin = cmp.Or(lookup[string](spec, "pluginId"), query)
	case "query":
		v.isResult = strings.Contains(fmt.Sprint(spec["query"]), "query_result(")
		if current := lookup[string](spec, "current", "value"); current != "" {
			v.values = []string{current}
		}
	default:
		for option := range strings.SplitSeq(query, ",") {
			if _, value, hasText := strings.Cut(option, " : "); hasText {
				option = value
			}
			v.values = append(v.values, strings.TrimSpace(option))
		}
		if lookup[bool](spec, "auto") {
			v.values = append(v.values, "auto")
		}
	}
	return v
}

// A dataSource tells whether a query goes to Prometheus. If a panel and its query disagree, the
// greater value counts, so that no PromQL is left out.
type dataSource int

const (
	unknownSource dataSource = iota
	otherSource
	lokiSource // never runs PromQL
	prometheusSource
)

// findSource returns the data source within an object, the value of key.
func (d dashboard) findSource(o object, key string, outer dataSource) dataSource {
	plugin := strings.ToLower(d.findPlugin(o, key))
	isMixed := plugin == "datasource" || plugin == "mixed"

	switch {
	case RunsPromQL(plugin):
		return prometheusSource
	case plugin == "loki":
		return max(outer, lokiSource)
	case plugin != "" && !isMixed && markVariables(plugin) == plugin:
		return max(outer, otherSource)
	}
	return outer
}

// findPlugin returns the ID of the plugin that an object names as its data source, or "".
func (d dashboard) findPlugin(o object, key string) string {
	name := findSourceName(o)
	actual := d.resolvePlugin(name)
	declared := lookup[string](o, "datasource", "type")
	if key == "query" && o["kind"] != nil { // the v2 schema
		declared = cmp.Or(lookup[string](o, "group"), lookup[string](o, "kind"))
	}

	switch {
	case RunsPromQL(actual): // Grafana selects by the UID, so the declared type may be outdated
		return actual
	case strings.EqualFold(name, "loki"): // its queries look like PromQL; but "loki-metrics" may be a Prometheus
		return cmp.Or(declared, actual, name)
	}
	return cmp.Or(declared, actual)
}

// resolvePlugin returns the ID of the plugin for a result of findSourceName, or "".
func (d dashboard) resolvePlugin(name string) string {
	if name == "" {
		return ""
	}
	if reference, length := cutReference(name); length > 0 {
		return d.variables[reference].plugin
	}
	return d.plugins[name]
}
