package adapter

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// These are the prefixes of the labels that only the rules of a target, or of a source of logs, can read.
var (
	targetPrefixes = []string{
		"__meta_", "__address__", "__scheme__", "__metrics_path__", "__param_", "__scrape_", "__path__", "__pod_",
	}
	sourcePrefixes = []string{"__journal_", "__syslog_", "__gelf_", "__aws_", "__heroku_", "__azure_", "__meta_kafka_"}
)

// LintRemovedLabels returns a Kind.LintUsage that finds rules which read a label after the source has
// removed it. items names the data, and listRules returns the lists of rules in the arguments. keepers
// are the arguments and component types that can pass such labels on; if one is used, no rule is reported.
func LintRemovedLabels[A any](
	items string, listRules func(A) [][]*args.Rule, keepers ...string,
) func(any, string, func(string) bool) []component.ArgumentError {
	return func(a any, id string, isMentioned func(string) bool) (found []component.ArgumentError) {
		isExported := isMentioned(id + ".rules") // a source applies them before it removes labels
		if isExported || slices.ContainsFunc(keepers, isMentioned) {
			return nil
		}

		for _, rules := range listRules(a.(A)) {
			if name, remedy := findRemovedLabel(rules); name != "" {
				text := fmt.Sprintf("%s have no label %q, because their source removes it; %s", items, name, remedy)
				found = append(found, component.ArgumentError{Text: text})
			}
		}
		return found
	}
}

// findRemovedLabel returns the first such label or pattern that no earlier rule sets, or "".
func findRemovedLabel(rules []*args.Rule) (name, remedy string) {
	var written []string
	for _, r := range rules {
		for _, name := range listReadLabels(r) {
			hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
			switch {
			case slices.Contains(written, name):
			case slices.ContainsFunc(sourcePrefixes, hasPrefix):
				return name, "pass these rules to relabel_rules of the source"
			case slices.ContainsFunc(targetPrefixes, hasPrefix):
				return name, "to read the labels of targets, use discovery.relabel"
			}
		}
		written = append(written, r.TargetLabel)
	}
	return "", ""
}

// listReadLabels returns the names of the labels that r reads, or their pattern.
func listReadLabels(r *args.Rule) []string {
	switch relabel.Action(r.Action) {
	case relabel.LabelMap:
		return []string{strings.TrimLeft(string(r.Regex), "^(")}
	case relabel.KeepEqual, relabel.DropEqual:
		return append(slices.Clone(r.SourceLabels), r.TargetLabel)
	}
	return r.SourceLabels
}
