package queries

import (
	"regexp"

	"github.com/prometheus/prometheus/promql/parser"
)

// A variation is the way in which the result of an expression can change while no series starts or ends.
type variation int

const (
	constant variation = iota
	varying            // the values change
	filtered           // the series of the result change too
)

// infoName matches the metrics that only carry labels, and always have the value 1: the info metrics
// of OpenMetrics, and those of Kubernetes that lack the suffix.
var infoName = regexp.MustCompile(`^(\w+_info|kube_\w+_(labels|annotations|owner)|kubelet_node_name)$`)

func (f *mixtureFinder) findVariation(node parser.Node) variation {
	if cached, ok := f.variations[node]; ok {
		return cached
	}
	f.variations[node] = filtered // for a recording rule that reads its own results

	v := constant
	for _, child := range parser.Children(node) {
		v = max(v, f.findVariation(child))
	}
	if s, ok := node.(*parser.VectorSelector); ok {
		v = f.findMetricVariation(s.Name)
	}

	f.variations[node] = applyVariation(node, v)
	return f.variations[node]
}

func (f *mixtureFinder) findMetricVariation(name string) (v variation) {
	switch {
	case f.recordings[name] != nil:
		for _, tree := range f.recordings[name] {
			v = max(v, f.findVariation(tree))
		}
		return v
	case name == "", hasVariable(name), isFromRule(name):
		return filtered
	case infoName.MatchString(name):
		return constant
	}
	return varying
}

// applyVariation returns the variation of a node, given the greatest of its children.
func applyVariation(node parser.Node, v variation) variation {
	choosesByValue := false
	counts := false // a number of series is a measurement like any other
	switch node := node.(type) {
	case *parser.BinaryExpr:
		choosesByValue = node.Op.IsComparisonOperator() && !node.ReturnBool
	case *parser.AggregateExpr:
		choosesByValue = selectsSeries(node) || node.Op == parser.COUNT_VALUES
		counts = isOperator(node, parser.SUM, parser.COUNT, parser.COUNT_VALUES)
	case *parser.Call:
		counts = !isCall(node, "label_replace", "label_join", "vector", "last_over_time", "max_over_time")
	}

	switch {
	case v == varying && choosesByValue:
		return filtered
	case v == varying && isOperator(node, parser.GROUP):
		return constant
	case counts, readsClock(node):
		return max(v, varying)
	}
	return v
}
