package queries

import (
	"regexp"

	"github.com/prometheus/prometheus/promql/parser"
)

// needsOnlyExistence reports whether the result depends only on which combinations of the other
// labels exist, and neither on the removed labels, nor on the values or the number of the series.
func (u use) needsOnlyExistence(removed []string) bool {
	child := u.node
	for _, node := range u.path {
		switch node := node.(type) {
		case *parser.AggregateExpr:
			if selectsSeries(node) || node.Op == parser.COUNT_VALUES {
				return false
			}

			countsGroups := node.Op == parser.COUNT && len(removed) == 0
			removed = listKept(node, removed)
			if countsGroups || (node.Op == parser.GROUP && len(removed) == 0) {
				return true
			}
		case *parser.BinaryExpr:
			if !node.Op.IsSetOperator() || judgeReading(node, removed).verdict != Safe {
				return false
			}
			if isCondition(node, child) {
				return true
			}
		default:
			return isCall(node, "absent")
		}
		child = node
	}
	return len(removed) == 0 && u.ignoresValues
}

// labelExtractor matches the regular expressions of Grafana's variables that take only the values of
// labels from a line of query_result, such as /.*job="([^"]*).*/. The line ends with the sample, so a
// group must end before a quote.
var labelExtractor = regexp.MustCompile(`^/?\^?` + anyText + `(?:\w+=\\?"` + labelGroup + anyText + `)+(?:/[gi]*)?$`)

const (
	anyText    = `(?:\.[*+]\??)?`
	labelGroup = `\((?:\?<\w+>)?(?:\[\^\\?"\][*+]\)(?:\\?")?|\.[*+]\??\)\\?")`
)
