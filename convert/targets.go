package convert

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

// targets writes what finds the targets of a job, and returns the expression for them.
func (w *writer) targets(s *yaml.Node, label string) string {
	var lists []string
	if static := get(s, "static_configs"); static != nil {
		lists = append(lists, w.static(static))
	}
	for key, value := range pairs(s) {
		name, ok := strings.CutSuffix(key.Value, "_sd_configs")
		if !ok {
			continue
		}
		if kind := getDiscoveryKind(name); w.kinds[kind] == nil {
			w.unknown(key, w.discoveries(), "%s is left out: divvy has no %s", key.Value, kind)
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

// discoveries returns the settings for all ways to find targets.
func (w *writer) discoveries() (names []string) {
	for kind := range w.kinds {
		if name, ok := strings.CutPrefix(kind, "discovery."); ok {
			names = append(names, name+"_sd_configs")
		}
	}
	return names
}

// static returns the targets of static_configs as a list.
func (w *writer) static(groups *yaml.Node) string {
	var out strings.Builder
	out.WriteString("[\n")
	for _, g := range groups.Content {
		for _, t := range listOf(get(g, "targets")) {
			fmt.Fprintf(&out, "{\"__address__\" = %s", w.text(t))
			for key, value := range pairs(get(g, "labels")) {
				if key.Value != "__address__" { // the target overrides the labels of its group
					fmt.Fprintf(&out, ", %q = %s", key.Value, w.text(value))
				}
			}
			out.WriteString("},\n")
		}
	}
	return out.String() + "]"
}

// rules writes a block for each rule.
func (w *writer) rules(list *yaml.Node) {
	w.blocks(fieldsOf(w.kinds["prometheus.relabel"])["rule"], list)
}
