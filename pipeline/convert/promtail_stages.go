package convert

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// stageNames are stages that have another name in the language.
var stageNames = map[string]string{"labeldrop": "label_drop", "labelallow": "label_keep"}

// valuesOnlyStages lists the stages whose whole configuration becomes the values argument.
var valuesOnlyStages = map[string]bool{
	"labels":              true,
	"label_drop":          true,
	"label_keep":          true,
	"static_labels":       true,
	"structured_metadata": true,
}

// writeStages writes a block for each stage of a list.
func (p *promtailConverter) writeStages(list *yaml.Node) {
	known := fieldsOf(fieldsOf(p.kinds["loki.process"])["stage"].t)
	for _, item := range list.Content {
		for key, value := range mappingPairs(item) {
			name := key.Value
			if other := stageNames[name]; other != "" {
				name = other
			}

			f, ok := known[name]
			if !ok {
				names := slices.Concat(slices.Collect(maps.Keys(known)), slices.Collect(maps.Keys(stageNames)))
				p.reportUnknown(key, names, "stage %s has no counterpart and is left out", key.Value)
				continue
			}

			fmt.Fprintf(&p.out, "%sstage.%s {\n", p.markOrigin(key), name)
			switch {
			case valuesOnlyStages[name]:
				fmt.Fprintf(&p.out, "values = %s\n", p.formatValue(value, fieldsOf(f.t)["values"].t))
			case name == "match":
				p.writeBody(withoutKeys(withoutZero(value, "action", "drop_counter_reason"), "stages"), f.t)
				if inner := get(value, "stages"); inner != nil {
					p.writeStages(inner)
				}
			case name == "metrics":
				p.writeMetricsStage(value)
			case name == "drop":
				p.writeDropStage(value, f)
			case name == "cri":
				p.writeBody(withByteCount(withoutZero(value, "max_partial_lines"), "max_partial_line_size", ""), f.t)
			case name == "pack" && get(value, "labels") == nil:
				p.out.WriteString("labels = []\n")
				p.writeBody(value, f.t)
			case name == "limit":
				p.writeBody(withoutZero(value, "max_distinct_labels"), f.t)
			case name == "template" && get(value, "template") == nil:
				p.writeBody(withSetting(value, "template", newScalar("", key)), f.t)
			case name == "sampling" && get(value, "rate") == nil:
				p.writeBody(withSetting(value, "rate", newScalar("0", key)), f.t)
			case name == "timestamp" && get(value, "action_on_duplicate_timestamp") == nil:
				// Promtail does not change equal timestamps.
				p.out.WriteString("action_on_duplicate_timestamp = \"keep\"\n")
				p.writeBody(value, f.t)
			default:
				p.writeBody(value, f.t)
			}
			p.out.WriteString("}\n")
		}
	}
}

// writeDropStage writes a stage that drops lines. Its source may be a list of names.
func (p *promtailConverter) writeDropStage(n *yaml.Node, f field) {
	if source := get(n, "source"); source != nil && source.Kind == yaml.SequenceNode {
		var names []string
		for _, name := range source.Content {
			names = append(names, name.Value)
		}
		fmt.Fprintf(&p.out, "source = %s\n", p.quote(strings.Join(names, ",")))
		n = withoutKeys(n, "source")
	}

	if value := get(n, "value"); value != nil && value.Value == "" && get(n, "expression") == nil {
		// An empty argument is unset, and the stage would drop the lines with any value.
		n = withSetting(withoutKeys(n, "value"), "expression", newScalar("^$", value))
	}
	p.writeBody(withByteCount(n, "longer_than", "B"), f.t)
}

// byteSize matches a size in Promtail's syntax, in which units are powers of 1024 in any case.
var byteSize = regexp.MustCompile(`^(\d{1,9}) *([kmg]?)b?$`)

// withByteCount returns n with the size in the setting name as a number of bytes and a suffix.
func withByteCount(n *yaml.Node, name, suffix string) *yaml.Node {
	m := byteSize.FindStringSubmatch(strings.ToLower(getText(n, name, "")))
	if m == nil {
		return n
	}

	count, _ := strconv.ParseInt(m[1], 10, 64)
	count <<= map[string]int{"k": 10, "m": 20, "g": 30}[m[2]]
	return withSetting(n, name, newScalar(strconv.FormatInt(count, 10)+suffix, get(n, name)))
}

// defaultBuckets are the buckets that Prometheus' client library gives a histogram without any.
const defaultBuckets = "[0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]"

// writeMetricsStage writes a block for each metric, by its type.
func (p *promtailConverter) writeMetricsStage(n *yaml.Node) {
	blocks := fieldsOf(fieldsOf(fieldsOf(p.kinds["loki.process"])["stage"].t)["metrics"].t)
	for name, metric := range mappingPairs(n) {
		kind := ""
		if t := get(metric, "type"); t != nil {
			kind = "metric." + strings.ToLower(t.Value)
		}

		f, ok := blocks[kind]
		if !ok {
			p.addError(cmp.Or(get(metric, "type"), name),
				"the type of metric %s must be Counter, Gauge or Histogram", name.Value)
			continue
		}

		fmt.Fprintf(&p.out, "%s%s {\nname = %s\n", p.markOrigin(name), kind, p.quote(name.Value))
		if getText(metric, "prefix", "") == "" {
			metric = withoutKeys(metric, "prefix")
			p.out.WriteString("prefix = \"promtail_custom_\"\n")
		}

		t := f.t
		p.writeBody(withoutKeys(metric, "type", "config"), t)
		if kind == "metric.histogram" && len(listOf(get(get(metric, "config"), "buckets"))) == 0 {
			p.out.WriteString("buckets = " + defaultBuckets + "\n")
			if config := get(metric, "config"); config != nil {
				metric = withSetting(metric, "config", withoutKeys(config, "buckets"))
			}
		}

		if config := get(metric, "config"); config != nil {
			if action := get(config, "action"); action != nil && !hasVariable(action.Value) {
				action.Value = strings.ToLower(action.Value)
			}
			p.writeBody(config, t)
		}
		p.out.WriteString("}\n")
	}
}
