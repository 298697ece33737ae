package coverage

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/base/humanize"
)

// Text describes the fault and its fix. isVolatile is true if the differing label has new values in
// each comparison.
func (p *place) Text(isVolatile bool) string {
	switch {
	case len(p.unclusteredOn) > 0:
		return fmt.Sprintf("%s %s all targets of this component, which other nodes share out: "+
			"give it the same clustering block on every node",
			humanize.List(p.unclusteredOn), humanize.Verb(len(p.unclusteredOn), "scrapes", "scrape"))
	case len(p.Labels) > 0 && isVolatile:
		return fmt.Sprintf("%s has a fresh value each time: %s; %s", describeLabel(p.Labels[0]), p.describeEffect(),
			suggestFixForVolatile(p.Labels[0]))
	case len(p.Labels) > 0 && p.hasAgreedOwner():
		return fmt.Sprintf("%s differs: %s; %s; this is expected while a change is rolled out; if it lasts, %s",
			describeLabel(p.Labels[0]), formatValues(p.Values), p.describeEffect(), suggestFix(p.Labels))
	case len(p.Labels) > 0:
		return fmt.Sprintf("%s differs: %s; %s; "+
			"if a change is being rolled out, this ends when the last node has it; otherwise %s",
			describeLabel(p.Labels[0]), formatValues(p.Values), p.describeEffect(), suggestFix(p.Labels))
	case len(p.missingOn) > 0:
		return fmt.Sprintf("%s %s not find it: %s; compare the discovered targets of these nodes", humanize.List(p.missingOn),
			humanize.Verb(len(p.missingOn), "does", "do"), p.describeServers())
	}
	return fmt.Sprintf("%s: nodes do not agree on who is in the cluster", p.describeServers())
}

// describeLabel names a label for users. A __param_ label is shown as a URL parameter.
func describeLabel(label string) string {
	if parameter, ok := strings.CutPrefix(label, model.ParamLabelPrefix); ok {
		return fmt.Sprintf("URL parameter `%s`", parameter)
	}
	return fmt.Sprintf("label `%s`", label)
}

// formatValues lists the values by node, for the first few nodes.
func formatValues(values map[string][]string) string {
	const maxListed = 4
	nodes := slices.Sorted(maps.Keys(values))

	var parts []string
	for _, node := range nodes[:min(len(nodes), maxListed)] {
		parts = append(parts, fmt.Sprintf("%q on node %s", strings.Join(values[node], ", "), node))
	}
	if len(nodes) > maxListed {
		parts = append(parts, fmt.Sprintf("others on %d more", len(nodes)-maxListed))
	}
	return strings.Join(parts, ", ")
}

// hasAgreedOwner reports whether the nodes agree on one owner although their labels differ.
func (p *place) hasAgreedOwner() bool {
	isScrapedOnce := p.Unowned+p.Multiple == 0 && len(p.Servers) > 0
	return p.ByURL && isScrapedOnce && !slices.ContainsFunc(p.Labels, isParameter)
}

// describeEffect describes the effect of labels that differ between nodes.
func (p *place) describeEffect() string {
	if p.hasAgreedOwner() {
		return fmt.Sprintf("%s %s it in every interval, but its series change when it moves",
			humanize.List(p.Servers), humanize.Verb(len(p.Servers), "scrapes", "scrape"))
	}
	return "each node takes it for a target of its own, and " + p.describeServers()
}

// describeServers describes which nodes scrape the targets at the URL.
func (p *place) describeServers() string {
	switch {
	case len(p.Servers) == 0:
		return "nobody scrapes it"
	case p.Multiple > 0:
		return fmt.Sprintf("%s %s it, more than once in all",
			humanize.List(p.Servers), humanize.Verb(len(p.Servers), "scrapes", "scrape"))
	case p.Unowned > 0:
		return fmt.Sprintf("some of its series are scraped by no node, the others by %s", humanize.List(p.Servers))
	}
	return fmt.Sprintf("only %s scrapes it now, but other nodes may start to", humanize.List(p.Servers))
}

// suggestFix describes how to make the labels equal on all nodes.
func suggestFix(labels []string) string {
	if !slices.ContainsFunc(labels, func(name string) bool { return !isParameter(name) }) {
		return "give it one value, or, for a signed URL, " + suggestExclusion(labels)
	}

	var others string
	if len(labels) > 1 {
		others = fmt.Sprintf(" (%s, too)", humanize.List(labels[1:]))
	}
	return "remove node-specific values, such as constants.hostname or sys.env, " +
		"from the rule or the target that sets it" + others
}

// suggestFixForVolatile describes what to do about a label that always has a new value.
func suggestFixForVolatile(label string) string {
	if isParameter(label) {
		return "if the target needs it, as in a signed URL, " + suggestExclusion([]string{label})
	}
	return "leave it out of the target, or give it a value that lasts"
}

func suggestExclusion(labels []string) string {
	return fmt.Sprintf(`add excluded_labels = ["%s"] to the clustering block`, strings.Join(labels, `", "`))
}

func isParameter(label string) bool { return strings.HasPrefix(label, model.ParamLabelPrefix) }
