package queries

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"
)

// A signal is a metric, or the clock, on whose changing values an expression depends.
type signal struct {
	lag
	metric string // empty if it is not known
}

// A mixtureFinder finds the expressions whose operands show different moments after a change.
type mixtureFinder struct {
	rules      []*Aggregation
	assumesAll bool // all metrics have the lag of the first rule

	*index                              // of the whole set
	signals    map[parser.Node][]signal // caches listSignals
	variations map[parser.Node]variation
}

func newMixtureFinder(s *Set, effects []Effect) *mixtureFinder {
	f := &mixtureFinder{
		index:      s.findWhole().loadIndex(),
		signals:    map[parser.Node][]signal{},
		variations: map[parser.Node]variation{},
	}
	for _, e := range effects {
		if e.rule != nil {
			f.rules = append(f.rules, e.rule)
		}
	}
	return f
}

// judge checks that each operand which the query combines with a selector has the same lag.
func (f *mixtureFinder) judge(u use) outcome {
	child := u.node
	for _, node := range u.path {
		operands := f.listOperands(node)
		if !slices.Contains(operands, child) {
			return safe
		}

		// Each result of "or" comes from one side alone.
		combines := !isOperator(node, parser.LOR) && f.findVariation(node) != constant
		for _, other := range operands {
			if !combines || other == child {
				continue
			}
			if o := compareSignals(f.listPassed(node, child), f.listPassed(node, other)); o.verdict != Safe {
				return o
			}
		}
		child = node
	}
	return f.judgeOperand(u.operand)
}

func compareSignals(own, others []signal) outcome {
	for _, a := range own {
		for _, b := range others {
			if a.lag != b.lag && (a.isAggregated() || b.isAggregated()) {
				return explainMixture(a, b)
			}
		}
	}
	return safe
}

func explainMixture(a, b signal) outcome {
	if !a.isAggregated() || (b.isAggregated() && a.part != "") {
		a, b = b, a
	}
	longest := model.Duration(a.delay + a.interval)
	hasSameSettings := a.interval == b.interval && a.delay == b.delay

	var difference string
	switch {
	case b.isClock:
		return unknown("compares the value with the time, but aggregates lag by up to %s", longest)
	case hasSameSettings && a.part == b.part:
		return unknown("combines times that may not be a multiple of the interval, %s, apart", model.Duration(a.interval))
	case hasSameSettings:
		difference = "may be partly raw"
	case b.isAggregated():
		difference = "has another interval or delay"
	default:
		difference = "is not aggregated"
	}

	o := unknown("combines aggregates that lag by up to %s with %s, which %s",
		longest, cmp.Or(b.metric, "an operand"), difference)
	o.operand = b.metric
	return o
}

// listOperands returns the children of a node, without parentheses, whose timing affects its values.
func (f *mixtureFinder) listOperands(node parser.Node) []parser.Node {
	operands := parser.Children(node)
	for i := range operands {
		operands[i] = unwrapParentheses(operands[i])
	}

	b, ok := node.(*parser.BinaryExpr)
	if !ok || b.Op == parser.LOR {
		return operands
	}

	left, right := f.findVariation(b.LHS), f.findVariation(b.RHS)
	switch {
	case b.Op.IsSetOperator() && right != filtered, left != constant && right == constant:
		return operands[:1]
	case left == constant && right != constant:
		return operands[1:]
	}
	return operands
}

// listPassed returns the signals of an operand that matter to its parent. A condition on the time of
// day, such as "and on () hour() > 8", only hides results.
func (f *mixtureFinder) listPassed(parent, operand parser.Node) []signal {
	signals := f.listSignals(operand)
	if isCondition(parent, operand) {
		return slices.DeleteFunc(slices.Clone(signals), func(s signal) bool { return s.isClock })
	}
	return signals
}

// listSignals returns one signal for each lag in an expression.
func (f *mixtureFinder) listSignals(node parser.Node) (signals []signal) {
	if cached, ok := f.signals[node]; ok {
		return cached
	}
	f.signals[node] = []signal{{}} // for a recording rule that reads its own results

	var all []signal
	if s, ok := node.(*parser.VectorSelector); ok {
		all = f.listSelected(s)
	}
	if readsClock(node) {
		all = append(all, signal{isClock: true})
	}
	for _, operand := range f.listOperands(node) {
		all = append(all, f.listPassed(node, operand)...)
	}

	for _, s := range all {
		s.lag = s.shift(node)
		if !slices.ContainsFunc(signals, func(other signal) bool { return other.lag == s.lag }) {
			signals = append(signals, s)
		}
	}
	f.signals[node] = signals
	return signals
}

// listSelected returns the signals of the metrics of a selector, or of the rules that record them.
func (f *mixtureFinder) listSelected(node *parser.VectorSelector) (signals []signal) {
	u := f.uses[node]
	names, areKnown := listValues(u.matchers, model.MetricNameLabel)
	if !areKnown {
		names = append(f.listRecorded(u), "")
	}

	for _, name := range names {
		switch {
		case f.recordings[name] != nil:
			for _, tree := range f.recordings[name] {
				signals = append(signals, f.listSignals(tree)...)
			}
		case f.assumesAll:
			signals = append(signals, signal{lag{interval: f.rules[0].Interval, delay: f.rules[0].Delay}, name})
		default:
			signals = append(signals, signal{findLag(f.rules, *u, name), name})
		}
	}
	return signals
}

// listRecorded returns the names of the recording rules whose results u may select.
func (f *mixtureFinder) listRecorded(u *use) []string {
	isOther := func(name string) bool { return !allowsValue(u.matchers, model.MetricNameLabel, name) }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f.recordings)), isOther)
}

func readsClock(node parser.Node) bool {
	switch node := node.(type) {
	case *parser.NumberLiteral:
		return node.Val == dashboardTime
	case *parser.Call: // functions such as hour default to the time of the evaluation
		return isCall(node, "timestamp") || (len(node.Args) == 0 && !isCall(node, "pi", "step", "range"))
	}
	return false
}

func unwrapParentheses(node parser.Node) parser.Node {
	if p, ok := node.(*parser.ParenExpr); ok {
		return unwrapParentheses(p.Expr)
	}
	return node
}

// isOperator reports whether a node is one of some binary or aggregation operators.
func isOperator(node parser.Node, operators ...parser.ItemType) bool {
	switch node := node.(type) {
	case *parser.BinaryExpr:
		return slices.Contains(operators, node.Op)
	case *parser.AggregateExpr:
		return slices.Contains(operators, node.Op)
	}
	return false
}

// isCondition reports whether an operand is the right side of "and" or "unless", whose values are not read.
func isCondition(parent, operand parser.Node) bool {
	b, ok := parent.(*parser.BinaryExpr)
	return ok && isOperator(b, parser.LAND, parser.LUNLESS) && unwrapParentheses(b.RHS) == operand
}
