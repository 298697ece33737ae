package convert

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

// writeTargets writes the discovery components of a job, and returns the expression for its
// targets.
func (w *writer) writeTargets(s *yaml.Node, label string) string {
	var lists []string
	if static := get(s, "static_configs"); static != nil {
		lists = append(lists, w.formatStaticTargets(static))
	}

	for key, value := range mappingPairs(s) {
		name, ok := strings.CutSuffix(key.Value, "_sd_configs")
		if !ok {
			continue
		}
		if kind := getDiscoveryKind(name); w.kinds[kind] == nil {
			w.reportUnknown(key, w.listDiscoverySettings(), "%s is left out: divvy has no %s", key.Value, kind)
			continue
		}

		for _, item := range value.Content {
			lists = append(lists, w.writeDiscovery(name, label, item))
		}
	}

	switch len(lists) {
	case 0:
		return "[]"
	case 1:
		return lists[0]
	}
	return "concat(" + strings.Join(lists, ", ") + ")"
}

// listDiscoverySettings returns the *_sd_configs name for each discovery component.
func (w *writer) listDiscoverySettings() (names []string) {
	for kind := range w.kinds {
		if name, ok := strings.CutPrefix(kind, "discovery."); ok {
			names = append(names, name+"_sd_configs")
		}
	}
	return names
}

// formatStaticTargets returns the targets of static_configs as a list.
func (w *writer) formatStaticTargets(groups *yaml.Node) string {
	var out strings.Builder
	out.WriteString("[\n")
	for _, g := range groups.Content {
		for _, t := range listOf(get(g, "targets")) {
			fmt.Fprintf(&out, "{\"__address__\" = %s", w.formatString(t))
			for key, value := range mappingPairs(get(g, "labels")) {
				if key.Value != "__address__" { // the target overrides the labels of its group
					fmt.Fprintf(&out, ", %q = %s", key.Value, w.formatString(value))
				}
			}
			out.WriteString("},\n")
		}
	}
	return out.String() + "]"
}

// writeRules writes a block for each rule.
func (w *writer) writeRules(list *yaml.Node) {
	w.writeFieldBlocks(fieldsOf(w.kinds["prometheus.relabel"])["rule"], list)
}
