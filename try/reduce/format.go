package reduce

import (
	"fmt"
	"path"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// Heading is the comment at the beginning of a file of rules.
const Heading = "Written by divvy fleet volume --rules, which replaces this file."

// NameReceiver returns the receiver to which the sources must forward in place of the writers.
func (r Result) NameReceiver() string { return "prometheus.relabel." + r.layout.label + ".receiver" }

// FormatValues returns the rules as values for the chart.
func (r Result) FormatValues() string {
	var text strings.Builder
	fmt.Fprintf(&text, "# %s\n", Heading)

	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	values := map[string]map[string]blocks{"metrics": {"reduce": r.layout.buildBlocks(r.Rules)}}
	if err := encoder.Encode(values); err != nil {
		panic("BUG: encode values: " + err.Error())
	}
	return text.String()
}

// FormatComponents returns the rules in the configuration language. The first component exists even
// without rules, because the sources refer to it.
func (r Result) FormatComponents() string {
	l := r.layout
	b := l.buildBlocks(r.Rules)
	receivers := l.listReceivers(b)

	var text strings.Builder
	fmt.Fprintf(&text, "// %s\nprometheus.relabel %q {\n\tforward_to = [%s]\n", Heading, l.label, receivers[0])
	if len(b.Drop) > 0 {
		writeIndented(&text, formatDroppedNames(b.Drop))
	}
	for _, rule := range b.Rules {
		writeIndented(&text, rule.format())
	}
	text.WriteString("}\n")

	for i, a := range b.Aggregations {
		fmt.Fprintf(&text, "\nprometheus.aggregate %q {\n", l.label+"_"+a.Interval)
		fmt.Fprintf(&text, "\tforward_to = [%s]\n\tinterval   = %q\n", receivers[i+1], a.Interval)
		for _, rule := range a.Rules {
			writeIndented(&text, rule.format())
		}
		text.WriteString("}\n")
	}
	return text.String()
}

// listReceivers returns the content of forward_to for each component.
func (l layout) listReceivers(b blocks) (receivers []string) {
	for _, a := range b.Aggregations {
		receivers = append(receivers, "prometheus.aggregate."+l.label+"_"+a.Interval+".receiver")
	}

	var writers []string
	for _, id := range l.writers {
		writers = append(writers, path.Base(id)+".receiver") // its name in its own module
	}
	return append(receivers, strings.Join(writers, ", "))
}

// FormatRule returns the block of one rule.
func (r Result) FormatRule(rule Rule) string {
	if rule.Action == Aggregate {
		return r.layout.buildAggregation(rule).format()
	}
	return r.layout.buildDrop([]string{rule.Metric}, rule.Buckets).format()
}

func writeIndented(text *strings.Builder, block string) {
	text.WriteString("\n")
	for line := range strings.Lines(block) {
		text.WriteString("\t" + line)
	}
}

// formatDroppedNames gives each name a line, so that a review shows which names have changed.
func formatDroppedNames(patterns []string) string {
	var text strings.Builder
	text.WriteString("rule {\n\tsource_labels = [\"__name__\"]\n\taction        = \"drop\"\n\tregex         = string.join([\n")
	for _, pattern := range patterns {
		fmt.Fprintf(&text, "\t\t%q,\n", pattern)
	}
	return text.String() + "\t], \"|\")\n}\n"
}

func (b dropBlock) format() string {
	return fmt.Sprintf("rule {\n\tsource_labels = %s\n\tregex         = %q\n\taction        = %q\n}\n",
		volume.FormatList(b.SourceLabels), b.Regex, b.Action)
}

func (b ruleBlock) format() string {
	f := volume.Family{Match: b.Match, NeedsFunction: b.Function != ""}
	return f.FormatRule(b.Without, aggregation.Function(b.Function))
}
