package queries

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// judgePath checks that the query combines the series as the rule does, before it does anything
// else that depends on single series:
//
//	counter:  selector ─► rate or increase ─► constant factors ─► sum
//	gauge:    selector ─────────────────────► constant factors ─► the rule's function
func (a Aggregation) judgePath(u use) outcome {
	var o outcome
	if isForCounters(a.Function) {
		o = a.judgeCounter(u)
	} else {
		o = a.judgeCombination(u.node, u.path, string(a.Function))
	}

	switch {
	case o.verdict == Breaks:
		return a.explainBreak(u, o)
	case o.verdict == Safe && a.splitsBuckets(u):
		return unknown("reads a histogram of which only some buckets would lag")
	case o.verdict == Safe && u.hasExtension:
		return unknown("uses anchored or smoothed")
	case o.verdict == Safe && !u.hasOneName && !a.keepsNamesApart(u):
		return unknown("may select several metrics, whose aggregates differ only in their names")
	}
	return o
}

// keepsNamesApart reports whether several metrics are combined before a function drops their names.
func (a Aggregation) keepsNamesApart(u use) bool {
	_, isDirect := u.path[0].(*parser.AggregateExpr)
	return isDirect && a.Function != aggregation.Avg
}

func (a Aggregation) judgeCounter(u use) outcome {
	var matrix *parser.MatrixSelector
	if len(u.path) > 1 {
		matrix, _ = u.path[0].(*parser.MatrixSelector)
	}
	if matrix == nil {
		return breaks("reads the counter without rate or increase")
	}
	if isCall(u.path[1], "irate") && !a.keepsSamples() {
		return breaks("applies irate, which is not the same on aggregates; use rate, or the scrape interval as interval")
	}
	if !isCall(u.path[1], "rate", "increase", "irate") {
		return breaks("%s", describeStep(u.path[1]))
	}

	return pickWorse(a.judgeCombination(u.path[1], u.path[2:], "sum"), a.judgeRange(u, matrix))
}

// judgeCombination checks that aggregations with the given operator remove all labels of the rule.
// The path begins above child.
func (a Aggregation) judgeCombination(child parser.Node, path []parser.Node, operator string) outcome {
	kept := a.Without
	failure := breaks("keeps %s", kept[0])
	for _, node := range path {
		isLinear := operator == "sum" && isJoin(node, child, kept)
		child = node

		grouping, ok := node.(*parser.AggregateExpr)
		switch {
		case isLinear, !ok && commutes(node, operator):
			continue
		case !ok && failure.verdict == Unknown:
			return failure
		case !ok:
			return breaks("%s", describeStep(node))
		case grouping.Op.String() != operator:
			return breaks("applies %s, but the rule applies %s", grouping.Op, operator)
		case grouping.Op == parser.AVG && !a.hasGroupsOf(grouping):
			return breaks("would take an average of averages")
		}

		kept = listKept(grouping, kept)
		switch {
		case len(kept) == 0:
			return safe
		case !grouping.Without && slices.ContainsFunc(grouping.Grouping, hasVariable):
			failure = unknown("groups by a variable")
		default:
			failure = breaks("keeps %s", kept[0])
		}
	}
	return failure
}

// hasGroupsOf reports whether each group of an aggregation has exactly the inputs of one aggregate.
func (a Aggregation) hasGroupsOf(grouping *parser.AggregateExpr) bool {
	splitsGroups := func(rule aggregation.Rule) bool {
		return slices.ContainsFunc(rule.Match, func(m *labels.Matcher) bool { return slices.Contains(a.Without, m.Name) })
	}
	if splitsGroups(a.Rule) || slices.ContainsFunc(a.Earlier, splitsGroups) {
		return false
	}

	differences := slices.Concat(subtract(grouping.Grouping, a.Without), subtract(a.Without, grouping.Grouping))
	return grouping.Without && len(differences) == 0
}

// commutes reports whether a node has the same result before and after an aggregation.
func commutes(node parser.Node, operator string) bool {
	if isCall(node, "histogram_count", "histogram_sum") {
		return operator == "sum"
	}

	factor, ok := findFactor(node)
	if !ok || factor == 0 || math.IsNaN(factor) || math.IsInf(factor, 0) {
		return false
	}
	return factor > 0 || operator == "sum" || operator == "avg"
}

// isJoin reports whether a node multiplies or filters the series of an operand, and treats those
// alike that differ only in the removed labels.
func isJoin(node, operand parser.Node, removed []string) bool {
	b, ok := node.(*parser.BinaryExpr)
	if !ok || b.VectorMatching == nil || judgeReading(b, removed).verdict != Safe {
		return false
	}

	isLeft := unwrapParentheses(b.LHS) == operand
	if isOperator(b, parser.LAND, parser.LUNLESS) {
		return isLeft
	}

	m := b.VectorMatching
	isManySide := (isLeft && m.Card == parser.CardManyToOne) || (!isLeft && m.Card == parser.CardOneToMany)
	return b.Op == parser.MUL && isManySide
}

// findFactor returns the constant by which a node multiplies its vector, if that is all it does.
func findFactor(node parser.Node) (factor float64, ok bool) {
	switch node := node.(type) {
	case *parser.UnaryExpr:
		return findSign(node), true
	case *parser.BinaryExpr:
		right, isRightConstant := evaluateConstant(node.RHS)
		switch {
		case node.Op == parser.MUL && isRightConstant:
			return right, true
		case node.Op == parser.MUL:
			return evaluateConstant(node.LHS)
		case node.Op == parser.DIV:
			return 1 / right, isRightConstant
		}
	}
	return 0, false
}

func findSign(u *parser.UnaryExpr) float64 {
	if u.Op == parser.SUB {
		return -1
	}
	return 1
}

// evaluateConstant returns the value of a product, quotient or power of numbers.
func evaluateConstant(expr parser.Expr) (value float64, ok bool) {
	switch expr := expr.(type) {
	case *parser.NumberLiteral:
		return expr.Val, true
	case *parser.ParenExpr:
		return evaluateConstant(expr.Expr)
	case *parser.UnaryExpr:
		value, ok = evaluateConstant(expr.Expr)
		return findSign(expr) * value, ok
	case *parser.BinaryExpr:
		left, isLeftConstant := evaluateConstant(expr.LHS)
		right, isRightConstant := evaluateConstant(expr.RHS)
		results := map[parser.ItemType]float64{
			parser.MUL: left * right,
			parser.DIV: left / right,
			parser.POW: math.Pow(left, right),
		}
		value, ok = results[expr.Op]
		return value, ok && isLeftConstant && isRightConstant
	}
	return 0, false
}

// describeStep describes a node that depends on single series.
func describeStep(node parser.Node) string {
	if factor, ok := findFactor(node); ok && factor < 0 {
		return "applies a negative factor to single series"
	}

	switch node := node.(type) {
	case *parser.Call:
		return "applies " + node.Func.Name + " to single series"
	case *parser.BinaryExpr:
		return "applies " + node.Op.String() + " to single series"
	}
	return "reads the samples of single series"
}

// explainBreak prefers a reason that names a removed label, because no other change of the query
// would help.
func (a Aggregation) explainBreak(u use, o outcome) outcome {
	for _, node := range u.path {
		if discardsLabels(node) {
			return breaks("%s", describeStep(node))
		}

		grouping, ok := node.(*parser.AggregateExpr)
		if !ok {
			continue
		}
		if label, ok := findCommon(grouping.Grouping, a.Without); ok && !grouping.Without {
			return breaks("groups by %s", label)
		}
		return o
	}
	return u.explainKept(a.Without)
}
