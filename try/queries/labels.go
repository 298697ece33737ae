package queries

import (
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"
)

// ChangeLabels returns the Effect of removing labels or changing their values, provided that the
// series remain distinct.
func ChangeLabels(scope Scope, changed []string) Effect {
	judge := func(u use) outcome {
		if u.listed != "" {
			return pickWorse(u.judgeFilters(changed), u.judgeListing(changed))
		}
		return pickWorse(u.judgeFilters(changed), u.judgeLabels(changed))
	}
	return Effect{scope: scope, judge: judge, labels: changed}
}

// judgeFilters checks that the selection does not depend on the changed labels.
func (u use) judgeFilters(changed []string) outcome {
	if label, ok := findCommon(u.filters, changed); ok {
		return breaks("filters by %s", label)
	}
	if slices.ContainsFunc(u.filters, hasVariable) {
		return unknown("filters by a label that a variable names")
	}
	return safe
}

// judgeListing checks a call of label_values.
func (u use) judgeListing(changed []string) outcome {
	switch {
	case slices.Contains(changed, u.listed):
		return breaks("lists the values of %s", u.listed)
	case hasVariable(u.listed):
		return unknown("lists the values of a label that a variable names")
	}
	return safe
}

// judgeLabels checks that aggregations remove the changed labels before anything reads them.
func (u use) judgeLabels(changed []string) outcome {
	for _, node := range u.path {
		if o := judgeReading(node, changed); o.verdict != Safe {
			return o
		}

		if a, ok := node.(*parser.AggregateExpr); ok && !selectsSeries(a) {
			changed = listKept(a, changed)
		}
		if len(changed) == 0 || discardsLabels(node) {
			return safe
		}
	}
	return u.explainKept(changed)
}

// judgeReading checks that a node does not read the changed labels.
func judgeReading(node parser.Node, changed []string) outcome {
	var read []string
	verb := "groups by"
	switch node := node.(type) {
	case *parser.AggregateExpr:
		read = listKept(node, changed)
		if node.Op == parser.LIMITK || node.Op == parser.LIMIT_RATIO { // they choose by all labels
			read = changed
		}
		if !node.Without && slices.ContainsFunc(node.Grouping, hasVariable) {
			read = node.Grouping
		}
	case *parser.BinaryExpr:
		verb = "matches series by"
		read = listMatched(node, changed)
	case *parser.Call:
		verb = "applies " + node.Func.Name + " to"
		read = listArguments(node, changed)
	}

	if label, ok := findCommon(read, changed); ok {
		return breaks("%s %s", verb, label)
	}
	if slices.ContainsFunc(read, hasVariable) {
		return unknown("%s a variable", verb)
	}
	return safe
}

// listMatched returns the labels that a binary operator may compare or copy.
func listMatched(b *parser.BinaryExpr, changed []string) []string {
	m := b.VectorMatching
	switch {
	case b.LHS.Type() != parser.ValueTypeVector || b.RHS.Type() != parser.ValueTypeVector:
		return nil
	case m == nil:
		return changed
	case m.On:
		return slices.Concat(m.MatchingLabels, m.Include)
	}
	return slices.Concat(subtract(changed, m.MatchingLabels), m.Include)
}

// listArguments returns the labels that a function may read.
func listArguments(c *parser.Call, changed []string) (read []string) {
	switch c.Func.Name {
	case "info", "histogram_quantile", "histogram_quantiles", "histogram_fraction":
		return append([]string{model.BucketLabel}, changed...) // they combine series by their labels
	}

	for _, argument := range c.Args {
		parser.Inspect(argument, func(node parser.Node, _ []parser.Node) error {
			if s, ok := node.(*parser.StringLiteral); ok && argument.Type() == parser.ValueTypeString {
				read = append(read, s.Val)
			}
			return nil
		})
	}

	if c.Func.Name == "label_replace" && len(read) == 4 { // the other strings are not labels
		return []string{read[0], read[2]}
	}
	return read
}

// selectsSeries reports whether an aggregation returns some of its inputs with all their labels.
func selectsSeries(a *parser.AggregateExpr) bool {
	return slices.Contains([]parser.ItemType{parser.TOPK, parser.BOTTOMK, parser.LIMITK, parser.LIMIT_RATIO}, a.Op)
}

// discardsLabels reports whether a node is a function whose result has no label of its input.
func discardsLabels(node parser.Node) bool {
	return isCall(node, "absent", "absent_over_time", "scalar")
}

func isCall(node parser.Node, names ...string) bool {
	c, ok := node.(*parser.Call)
	return ok && slices.Contains(names, c.Func.Name)
}

// listKept returns those of the labels by which an aggregation may group.
func listKept(a *parser.AggregateExpr, names []string) []string {
	switch {
	case a.Without:
		return subtract(names, a.Grouping)
	case slices.ContainsFunc(a.Grouping, hasVariable):
		return names
	}
	return subtract(names, subtract(names, a.Grouping))
}

// explainKept returns the outcome of a query whose result has some changed labels.
func (u use) explainKept(kept []string) outcome {
	for _, label := range kept {
		shown := regexp.MustCompile(`(\{\{\s*|[lL]abels\.)` + regexp.QuoteMeta(strings.ToValidUTF8(label, "")) + `\b`)
		if shown.MatchString(u.templates) {
			return breaks("shows %s in its legend or annotations", label)
		}
	}
	return breaks("has a result for each %s", kept[0])
}

func hasVariable(text string) bool { return strings.Contains(text, placeholder) }

// findCommon returns the first name of a that is in b.
func findCommon(a, b []string) (name string, ok bool) {
	i := slices.IndexFunc(a, func(name string) bool { return slices.Contains(b, name) })
	if i < 0 {
		return "", false
	}
	return a[i], true
}

// subtract returns the names of a that are not in b.
func subtract(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(name string) bool { return slices.Contains(b, name) })
}
