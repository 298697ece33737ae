package queries

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// An unreadText may contain queries, but is not understood.
type unreadText struct {
	text   string
	reason string

	patterns selector.Selector // each matches the names that one part with a variable or pattern may select

	wordsOnce sync.Once
	words     string // see findWords
}

var (
	word         = regexp.MustCompile(`[a-zA-Z_:][\w:]*`)
	namePattern  = regexp.MustCompile(`__name__\s*(?:=~\s*\\?"([\w:.*+?|()]+)\\?"\s*[,}]|=~|!~|!=)`)
	variableName = regexp.MustCompile(`([\w:]*` + placeholder + `[\w:]*)\s*[{[]`)
	nameless     = regexp.MustCompile(`(^|[(,+*/-]|\b(?:and|or|unless))\s*\{`)
	logPipeline  = regexp.MustCompile(`\}\s*\|`)

	anyName = labels.MustNewMatcher(labels.MatchRegexp, model.MetricNameLabel, ".*")
)

func newUnreadText(text, reason string) *unreadText {
	// UTF-16 without a byte order mark has a zero beside each ASCII character.
	t := &unreadText{text: strings.ReplaceAll(text, "\x00", ""), reason: reason}
	for _, m := range namePattern.FindAllStringSubmatch(t.text, maxPatterns+1) {
		pattern, err := labels.NewMatcher(labels.MatchRegexp, model.MetricNameLabel, m[1])
		if m[1] == "" || err != nil {
			pattern = anyName
		}
		t.addPattern(pattern)
	}
	return t
}

// maxPatterns bounds the regular expressions of a text. With more, it may read any metric.
const maxPatterns = 100

func (t *unreadText) addPattern(m *labels.Matcher) {
	if len(t.patterns) >= maxPatterns {
		m = anyName
	}
	t.patterns = append(t.patterns, m)
}

// newMissingText describes queries whose text is not available. They may read any metric.
func newMissingText(reason string) *unreadText {
	return &unreadText{reason: reason, patterns: selector.Selector{anyName}}
}

// newUnreadQuery describes a query that does not parse.
func newUnreadQuery(text string, at position, err error) *unreadText {
	_, cause, found := strings.Cut(err.Error(), "parse error: ")
	if !found {
		cause = err.Error()
	}
	t := newUnreadText(text, "does not parse: "+strings.ReplaceAll(cause, placeholder, "$variable"))

	t.addPatterns(markVariables(text))

	p := interpolation{at: at}
	for _, name := range listVariableNames(p.replaceVariables(text)) {
		t.addVariableName(name)
	}
	return t
}

var (
	stringOrComment = regexp.MustCompile(`"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\x60[^\x60]*\x60|#.*`)
	labelList       = regexp.MustCompile(`(?i)\{[^{}]*\}|\b(?:by|without|on|ignoring|group_left|group_right)\s*\([^()]*\)`)
	wordOrSymbol    = regexp.MustCompile(`[\w:]+|\S`)

	// operandPrefix matches the tokens that an operand may follow, also in MetricsQL.
	operandPrefix = regexp.MustCompile(
		`(?i)^(?:[-+*/%^<>=(,]|and|or|unless|bool|atan2|group_left|group_right|default|if|ifnot|` + placeholder + `)$`)
)

// listVariableNames returns the words with a placeholder that may be metric names in an invalid query.
func listVariableNames(marked string) (names []string) {
	if !hasVariable(marked) {
		return nil // avoids a regexp match for each token of a long query
	}

	marked = stringOrComment.ReplaceAllString(marked, " ")
	marked = labelList.ReplaceAllString(marked, " ")
	tokens := wordOrSymbol.FindAllString("("+marked+")", -1)

	for i, token := range tokens {
		if !hasVariable(token) || len(names) > maxPatterns {
			continue
		}

		isFunction := tokens[i+1] == "("
		isOperator := token == placeholder && !operandPrefix.MatchString(tokens[i-1])
		if !isFunction && !isOperator {
			names = append(names, token)
		}
	}
	return names
}

var (
	// templateQuery matches an action of a Go template up to a call of the function query.
	templateQuery = regexp.MustCompile(`\{\{(?:(?:"(?:\\.|[^"\\])*"|\x60[^\x60]*\x60|[^"\x60}])*[\s(|])?query\b`)
	printfVerb    = regexp.MustCompile(`%(\[\d+\])?[svd]`)
)

// newUnreadTemplate describes a template that runs queries, such as the annotation of an alert.
func newUnreadTemplate(text string) *unreadText {
	t := newUnreadText(text, "has a query in a template, which is not checked")

	// A selector may begin a string, but the braces of an action are not a selector.
	marked := strings.NewReplacer("{{", " ", "}}", " ", `"{`, "({", "`{", "({").Replace(text)
	t.addPatterns(printfVerb.ReplaceAllString(marked, placeholder))
	return t
}

// addPatterns adds the selectors that have no metric name, or the placeholder in it.
func (t *unreadText) addPatterns(marked string) {
	if nameless.MatchString(marked) && !logPipeline.MatchString(marked) {
		t.addPattern(anyName)
	}
	for _, m := range variableName.FindAllStringSubmatch(marked, maxPatterns+1) {
		t.addVariableName(m[1])
	}
}

func (t *unreadText) addVariableName(name string) {
	t.addPattern(widenName(labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, name)))
}

// hasName reports whether the text may refer to a metric.
func (t *unreadText) hasName(name string) bool {
	matches := func(m *labels.Matcher) bool { return m.Matches(name) }
	if slices.ContainsFunc(t.patterns, matches) {
		return true
	}

	if model.LegacyValidation.IsValidMetricName(name) {
		return strings.Contains(t.findWords(), name)
	}
	return strings.Contains(t.text, name)
}

// findWords returns the distinct words of the text. Thousands of names are searched in them much faster
// than in megabytes of manifests.
func (t *unreadText) findWords() string {
	t.wordsOnce.Do(func() {
		words := word.FindAllString(t.text, -1)
		slices.Sort(words)
		t.words = strings.Join(slices.Compact(words), " ")
	})
	return t.words
}

// hasMatchingName reports whether the text may refer to a metric that a selector selects.
func (t *unreadText) hasMatchingName(s selector.Selector) bool {
	if names, ok := listValues(s, model.MetricNameLabel); ok {
		return slices.ContainsFunc(names, t.hasName)
	}

	overlaps := func(m *labels.Matcher) bool { return mayOverlap(s, selector.Selector{m}) }
	isSelected := func(name string) bool { return allowsValue(s, model.MetricNameLabel, name) }
	return slices.ContainsFunc(t.patterns, overlaps) || slices.ContainsFunc(t.listWords(), isSelected)
}

// listWords returns the parts of the text that may be metric names.
func (t *unreadText) listWords() []string {
	unescaped := strings.NewReplacer(`\n`, " ", `\t`, " ", `\r`, " ", `\"`, `"`).Replace(t.text)
	return slices.Concat(word.FindAllString(unescaped, -1), strings.Split(unescaped, `"`))
}
