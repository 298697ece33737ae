package queries

import (
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
)

// A combination has the queries of a panel or rule with expressions of Grafana. All count as operands,
// so that the check needs no parser for math, conditions and SQL.
type combination struct{ operands []*operand }

// An operand is a query of a combination.
type operand struct {
	combination *combination
	trees       []parser.Expr // none if it is not PromQL
	offset      time.Duration // of the end of its time range
}

// enterCombination returns the position within an object, which may be a combination or an operand.
func (p position) enterCombination(o object) position {
	targets := slices.Concat(lookup[[]any](o, "targets"), lookup[[]any](o, "data"))
	for _, q := range lookup[[]any](o, "data", "spec", "queries") { // the v2 schema
		targets = append(targets, lookup[any](q, "spec"))
	}

	hasConditions := len(lookup[[]any](o, "alert", "conditions")) > 1 // the older type of alerts
	isTarget := p.combination != nil && p.operand == nil && o["refId"] != nil

	switch {
	case hasConditions, slices.ContainsFunc(targets, isExpression):
		p.combination = &combination{}
	case isTarget && (isExpression(o) || o["expr"] == ""):
		p.combination = nil
	case isTarget:
		offset := parseAge(fmt.Sprint(lookup[any](o, "relativeTimeRange", "to"), "s"))
		p.operand = &operand{combination: p.combination, offset: offset}
		p.combination.operands = append(p.combination.operands, p.operand)
	}
	return p
}

// isExpression reports whether Grafana computes a query from the results of others.
func isExpression(target any) bool {
	const id, oldUID = "__expr__", "-100"

	parts := []object{lookup[object](target), lookup[object](target, "model"), lookup[object](target, "query")}
	return slices.ContainsFunc(parts, func(o object) bool {
		name := findSourceName(o)
		plugins := []string{lookup[string](o, "datasource", "type"), lookup[string](o, "group"), lookup[string](o, "kind")}
		return name == id || name == oldUID || slices.Contains(plugins, id)
	})
}

// judgeOperand checks that the other queries of a combination have the same lag. own may be nil.
func (f *mixtureFinder) judgeOperand(own *operand) outcome {
	if own == nil {
		return safe
	}

	signals := f.listOperandSignals(own)
	for _, other := range own.combination.operands {
		if other == own {
			continue
		}
		if o := compareSignals(signals, f.listOperandSignals(other)); o.verdict != Safe {
			o.reason = "may be read by a Grafana expression that " + o.reason
			return o
		}
	}
	return safe
}

func (f *mixtureFinder) listOperandSignals(o *operand) (signals []signal) {
	if len(o.trees) == 0 {
		return []signal{{}} // other data does not lag
	}

	for _, tree := range o.trees {
		if f.findVariation(tree) == constant {
			continue
		}
		for _, s := range f.listSignals(tree) {
			s.lag = s.shift(&parser.VectorSelector{OriginalOffset: o.offset})
			signals = append(signals, s)
		}
	}
	return signals
}
