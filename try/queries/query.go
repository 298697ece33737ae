package queries

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// A query is a PromQL expression in a file, or text that is not understood.
type query struct {
	entry string // see part
	place string
	text  string
	uses  []use

	tree   parser.Expr
	record string // the name of a recording rule

	unread      *unreadText // set instead of uses
	acceptances []Acceptance
}

// A use is one selector of a query, with its context.
type use struct {
	node      parser.Node       // nil if the query does not spell it out
	matchers  selector.Selector // they select at least the series that any value of a variable selects
	filters   []string          // the labels that restrict the selection
	path      []parser.Node     // the enclosing nodes without parentheses, the innermost first
	templates string            // see position
	operand   *operand          // set if an expression of Grafana may read the result

	listed          string // the label whose values label_values returns
	hasVariableName bool
	hasOneName      bool
	hasExtension    bool // anchored or smoothed
	showsExemplars  bool
	hasAdHoc        bool // see dashboard
	ignoresValues   bool // a variable takes only labels from the result

	panelStep      time.Duration // the shortest "Min interval" of the panel, or 0
	sourceInterval time.Duration // the scrape interval of Grafana's data source; 0 if it is not known
}

// promParser accepts the experimental syntax too, because the server may have it enabled.
var promParser = parser.NewParser(parser.Options{
	EnableExperimentalFunctions:  true,
	ExperimentalDurationExpr:     true,
	EnableExtendedRangeSelectors: true,
	EnableBinopFillModifiers:     true,
})

// The functions of Grafana's variable queries.
var (
	labelValuesCall = regexp.MustCompile(`(?s)^\s*label_values\s*\((?:(.+),)?\s*([^,(){}]+?)\s*\)\s*$`)
	wrappingCall    = regexp.MustCompile(`(?s)^\s*(?:query_result|label_names)\s*\((.*\S.*)\)\s*$`)
	namesCall       = regexp.MustCompile(`(?s)^\s*label_names\s*\(\s*\)\s*$`)
	metricsCall     = regexp.MustCompile(`(?s)^\s*metrics\s*\((.*)\)\s*$`)
)

func parseQuery(text string, at position) *query {
	q := &query{entry: at.entry, place: at.place, text: text, record: at.record}

	if m := metricsCall.FindStringSubmatch(text); m != nil && at.isVariable {
		q.addListedMetrics(strings.TrimSpace(m[1]))
		return q
	}

	expression := text
	listed := ""
	if at.isVariable {
		expression, listed = unwrapVariableQuery(text)
	}
	if expression == "" {
		if listed != "" {
			q.uses = []use{{listed: listed}}
		}
		return q
	}

	tree, err := parseExpression(expression, at)
	if err != nil {
		q.unread = newUnreadQuery(expression, at, err)
		return q
	}

	q.tree = tree
	q.uses = listUses(tree)
	for i := range q.uses {
		u := &q.uses[i]
		u.filters = append(u.filters, at.dashboard.filters...)
		u.hasAdHoc = at.dashboard.hasAdHoc
		u.operand = at.operand
		u.templates = at.templates
		u.showsExemplars = at.showsExemplars
		u.ignoresValues = labelExtractor.MatchString(at.variableRegex)
		u.panelStep = at.findPanelStep()
		if len(u.path) == 0 {
			u.listed = listed
		}
	}
	return q
}

// addListedMetrics adds the use of metrics(pattern). Grafana does not anchor the pattern.
func (q *query) addListedMetrics(pattern string) {
	text := fmt.Sprintf(`{__name__=~%q, __name__!=""}`, ".*(?:"+markVariables(pattern)+").*")
	tree, err := parseBounded(text)
	if err != nil { // JavaScript has more syntax, such as lookahead
		q.unread = newMissingText("lists metrics by a pattern that is not understood")
		return
	}

	u := listUses(tree)[0]
	u.listed = model.MetricNameLabel

	// A list that includes arbitrary names depends on no metric in particular.
	if !u.allowsAnyName() {
		q.uses = []use{u}
	}
}

// unwrapVariableQuery returns the PromQL in the query of a variable, and the label whose values it
// lists. Either may be empty.
func unwrapVariableQuery(text string) (expression, listed string) {
	if m := wrappingCall.FindStringSubmatch(text); m != nil {
		return m[1], ""
	}
	if namesCall.MatchString(text) {
		return "", ""
	}

	// The braces of ${name} would end the label.
	marked := markVariables(text)
	m := labelValuesCall.FindStringSubmatch(marked)
	if m == nil {
		return text, ""
	}
	return strings.ReplaceAll(m[1], placeholder, "${variable}"), strings.Trim(m[2], `"`)
}

// markVariables replaces each variable by the placeholder, wherever it stands.
func markVariables(text string) string {
	var b strings.Builder
	for text != "" {
		_, length := cutReference(text)
		if length > 0 {
			b.WriteString(placeholder)
		} else {
			b.WriteByte(text[0])
		}
		text = text[max(length, 1):]
	}
	return b.String()
}

const (
	maxQueryBytes = 64 << 10
	maxAmbiguous  = 5 // variables that are tried both as names and as numbers
)

// parseExpression parses PromQL with variables. A variable is a number only if it cannot be a name.
func parseExpression(text string, at position) (parser.Expr, error) {
	if len(text) > maxQueryBytes {
		return nil, errors.New("longer than 64 KiB")
	}

	first := interpolation{at: at}
	tree, err := parseBounded(first.replaceVariables(text))
	if err == nil {
		return tree, nil
	}

	for numbers := uint(1); numbers < 1<<min(first.ambiguous, maxAmbiguous); numbers++ {
		attempt := interpolation{at: at, numbers: numbers}
		if tree, err := parseBounded(attempt.replaceVariables(text)); err == nil {
			return tree, nil
		}
	}
	return nil, err
}

func listUses(tree parser.Expr) (uses []use) {
	parser.Inspect(tree, func(node parser.Node, ancestors []parser.Node) error {
		switch node := node.(type) {
		case *parser.VectorSelector:
			uses = append(uses, newUse(node, ancestors))
		case *parser.Call:
			if node.Func.Name == "info" { // it reads target_info without naming it
				name := labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, "target_info")
				uses = append(uses, use{matchers: selector.Selector{name}, path: []parser.Node{node}})
			}
		}
		return nil
	})
	return uses
}

func newUse(node *parser.VectorSelector, ancestors []parser.Node) use {
	u := use{node: node, hasExtension: node.Anchored || node.Smoothed}
	for _, ancestor := range slices.Backward(ancestors) {
		if _, ok := ancestor.(*parser.ParenExpr); !ok {
			u.path = append(u.path, ancestor)
		}
	}

	for _, m := range node.LabelMatchers {
		u.addMatcher(m)
	}
	return u
}

func (u *use) addMatcher(m *labels.Matcher) {
	isName := m.Name == model.MetricNameLabel
	hasVariable := strings.Contains(m.Name+m.Value, placeholder)
	if !matchesAll(m) {
		u.filters = append(u.filters, m.Name)
	}
	if isName && m.Type == labels.MatchEqual {
		u.hasOneName = true
	}

	switch {
	case !hasVariable:
		u.matchers = append(u.matchers, m)
	case isName:
		u.hasVariableName = true
		u.matchers = append(u.matchers, widenName(m))
	}
}

// widenName returns a matcher for the names that m matches with any values of its variables.
func widenName(m *labels.Matcher) *labels.Matcher {
	pattern := ".*"
	switch m.Type {
	case labels.MatchEqual:
		pattern = regexp.QuoteMeta(m.Value)
	case labels.MatchRegexp:
		pattern = m.Value
	}

	wide, err := labels.NewMatcher(labels.MatchRegexp, m.Name, strings.ReplaceAll(pattern, placeholder, "(?:.*)"))
	if err != nil {
		return labels.MustNewMatcher(labels.MatchRegexp, m.Name, ".*")
	}
	return wide
}
