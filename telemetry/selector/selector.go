// Package selector parses PromQL label selectors. It also accepts the forms that users type or
// paste: without braces, with spaces for commas, and with typographic quotes.
//
// Invariant: unrecognised input is an error. It is never parsed as a different selector that
// silently has no matches.
package selector

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// A Selector is a list of label matchers. An empty Selector matches all label sets.
type Selector []*labels.Matcher

// Matches reports whether the selector selects a set of labels.
func (s Selector) Matches(set labels.Labels) bool {
	for _, m := range s {
		if !m.Matches(set.Get(m.Name)) {
			return false
		}
	}
	return true
}

// String returns the selector in braces, or "" if it is empty. It writes a metric name as a matcher
// of __name__.
func (s Selector) String() string {
	if len(s) == 0 {
		return ""
	}

	matchers := make([]string, len(s))
	for i, m := range s {
		matchers[i] = m.String()
	}
	return "{" + strings.Join(matchers, ", ") + "}"
}

// operators lists each operator before any that is a prefix of it.
var operators = []struct {
	text string
	kind labels.MatchType
}{
	{"=~", labels.MatchRegexp}, {"!~", labels.MatchNotRegexp}, {"!=", labels.MatchNotEqual},
	{"==", labels.MatchEqual}, {"=", labels.MatchEqual},
}

// Parse parses a selector such as {job="a",env=~"p.*"}, up or up{job="a"}.
//
// The braces, and the quotes of a value without special characters, may be omitted. A space, "and"
// or && may replace the comma, == may replace =, and typographic quotes may replace ASCII ones. An
// empty selector matches all label sets.
func Parse(text string) (Selector, error) {
	plain := normalizeSpace(text)
	list, err := parse(plain)
	if err == nil {
		return list, nil
	}

	if match := trailingText.FindStringSubmatch(plain); match != nil {
		err = fmt.Errorf("remove %s after the closing brace; only labels can be selected", match[1])
	}
	return nil, fmt.Errorf("selector %s: %w", strings.TrimSpace(text), err)
}

// trailingText matches a selector in braces that is followed by more, such as a line filter or a range.
var trailingText = regexp.MustCompile(`^[\w: ]*\{(?:[^{}"]|"(?:[^"\\]|\\.)*")*\} *([^} ].*)$`)

// Like reports whether text looks like a selector rather than like text to search
// for: it begins with a brace, with a metric name and a brace, or with a name and an operator.
func Like(text string) bool {
	text = normalizeSpace(text)
	if _, rest := cutMetricName(text); strings.HasPrefix(rest, "{") {
		return true
	}

	name, rest, err := parseName(text)
	if err != nil || name == "" {
		return false
	}
	_, _, ok := parseOperator(rest)
	return ok
}

// normalizeSpace replaces white space with plain spaces, and removes the zero-width characters that
// pasted text often contains.
func normalizeSpace(text string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Cf, r) && r != '\u200c' && r != '\u200d': // the joiner and non-joiner are part of words
			return -1
		case unicode.IsSpace(r):
			return ' '
		}
		return r
	}, text))
}

// parse parses the result of normalizeSpace.
func parse(text string) (list Selector, err error) {
	name, rest := cutMetricName(text)
	if name != "" {
		list = Selector{matchMetric(name)}
	}

	if inner, ok := strings.CutPrefix(rest, "{"); ok {
		if inner, ok = strings.CutSuffix(inner, "}"); !ok {
			return nil, fmt.Errorf("the closing brace is missing")
		}
		rest = strings.TrimSpace(inner)
	}

	for rest != "" {
		m, after, err := parseMatcher(rest)
		if err != nil {
			return nil, err
		}
		list = append(list, m)

		if rest, err = parseSeparator(after); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// cutMetricName returns the metric name that stands alone or before the braces, and the remaining
// text. Without one, the name is empty.
func cutMetricName(text string) (name, rest string) {
	name, _, _ = strings.Cut(text, "{")
	rest = text[len(name):]

	name = strings.TrimSpace(name)
	if !model.LegacyValidation.IsValidMetricName(name) {
		return "", text
	}
	return name, rest
}

func matchMetric(name string) *labels.Matcher {
	return labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, name)
}

// parseSeparator skips the separator between two matchers. Only a comma may follow the last
// matcher.
func parseSeparator(text string) (rest string, err error) {
	trimmed := strings.TrimSpace(text)
	if rest, ok := strings.CutPrefix(trimmed, ","); ok {
		return strings.TrimSpace(rest), nil
	}

	for _, word := range []string{"&&", "and ", "AND "} {
		if rest, ok := strings.CutPrefix(trimmed, word); ok && strings.TrimSpace(rest) != "" {
			return strings.TrimSpace(rest), nil
		}
	}

	if trimmed != "" && trimmed == text {
		return "", fmt.Errorf("there is no comma before %s", text)
	}
	return trimmed, nil
}

// parseMatcher parses one matcher, and returns the remaining text.
func parseMatcher(text string) (m *labels.Matcher, rest string, err error) {
	name, after, err := parseName(text)
	if err != nil {
		return nil, "", err
	}

	// PromQL writes a metric name with special characters as a string among the matchers.
	isString := name != "" && !strings.HasPrefix(text, name)
	following := strings.TrimSpace(after)
	if isString && (following == "" || following[0] == ',') {
		return matchMetric(name), after, nil
	}

	kind, afterOperator, ok := parseOperator(after)
	switch {
	case !ok && strings.HasPrefix(strings.TrimSpace(after), "!"):
		return nil, "", fmt.Errorf("condition on %s has none of =, !=, =~ and !~", name)
	case !ok:
		return nil, "", fmt.Errorf(`%q is not a condition: write it like job="a"`, text)
	case name == "":
		return nil, "", fmt.Errorf("%q does not begin with the name of a label", text)
	}

	value, rest, err := parseValue(afterOperator, kind)
	if err != nil {
		return nil, "", fmt.Errorf("condition on %s: %w", name, err)
	}
	if m, err = labels.NewMatcher(kind, name, value); err != nil {
		return nil, "", fmt.Errorf("condition on %s: %w", name, err)
	}
	return m, rest, nil
}

// parseName parses a quoted or unquoted label name, and returns the remaining text.
func parseName(text string) (name, rest string, err error) {
	if first, _ := utf8.DecodeRuneInString(text); toASCIIQuote(first) != 0 {
		return parseQuoted(text)
	}

	end := strings.IndexFunc(text, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_.-/:", r)
	})
	if end < 0 {
		end = len(text)
	}
	return text[:end], text[end:], nil
}

// parseOperator reads an operator and the space around it.
func parseOperator(text string) (kind labels.MatchType, rest string, ok bool) {
	text = strings.TrimSpace(text)
	for _, op := range operators {
		if after, ok := strings.CutPrefix(text, op.text); ok {
			return op.kind, strings.TrimSpace(after), true
		}
	}
	return 0, "", false
}

// parseValue parses a quoted or unquoted value, and returns the remaining text. An unquoted value
// ends at a space or a comma, and is rejected if it looks like a typing error.
func parseValue(text string, kind labels.MatchType) (value, rest string, err error) {
	if first, _ := utf8.DecodeRuneInString(text); toASCIIQuote(first) != 0 {
		return parseQuoted(text)
	}

	end := strings.IndexAny(text, ", ")
	if end < 0 {
		end = len(text)
	}
	value, rest = text[:end], text[end:]

	exact := kind == labels.MatchEqual || kind == labels.MatchNotEqual
	switch {
	case needsQuotes(value):
		return "", "", fmt.Errorf(`value %s needs quotes around it: "…"`, value)
	case strings.ContainsAny(value, "‐‑‒–—−"):
		return "", "", fmt.Errorf(
			`value %s has a dash that is not the plain one, -: type that, or put the value in quotes`, value)
	case exact && strings.ContainsAny(value, "*|{}"):
		return "", "", fmt.Errorf(
			`value %s looks like a pattern: write =~ for one, such as =~"a.*|b", or put it in quotes`, value)
	}
	return value, rest, nil
}

// needsQuotes reports whether an unquoted value contains a quote or part of the selector's syntax.
func needsQuotes(value string) bool {
	hasQuote := strings.ContainsFunc(value, func(r rune) bool { return toASCIIQuote(r) != 0 })
	startsWithOperator := strings.ContainsAny(value[:min(1, len(value))], "=!~")
	hasSeparator := strings.HasSuffix(value, ";") || strings.Contains(value, "&&")
	return hasQuote || startsWithOperator || hasSeparator
}

// Kinds of quotes. The opening and closing quotes must be of the same kind.
const (
	doubleQuotes = "\"“”„‟«»″＂"
	singleQuotes = "'‘’‚‛‹›′´"
	rawQuotes    = "`"
)

// toASCIIQuote returns the ASCII equivalent of the quote r, or 0 if r is not a quote.
func toASCIIQuote(r rune) byte {
	for _, kind := range []string{doubleQuotes, singleQuotes, rawQuotes} {
		if strings.ContainsRune(kind, r) {
			return kind[0]
		}
	}
	return 0
}

// parseQuoted parses the quoted string at the start of text, and returns the remaining text. ASCII
// quotes are literal between typographic ones, and vice versa.
func parseQuoted(text string) (value, rest string, err error) {
	first, size := utf8.DecodeRuneInString(text)
	end, after := findClosingQuote(text, first, size)
	if end < 0 {
		return "", "", fmt.Errorf("value %s has no closing quote", text)
	}
	inner, rest := text[size:end], text[after:]

	switch toASCIIQuote(first) {
	case '`':
		return inner, rest, nil
	case '\'':
		inner = strings.ReplaceAll(inner, `\'`, `'`)
	}

	// Escape the double quotes, at which strconv.Unquote would end the string.
	plain := strings.ReplaceAll(strings.ReplaceAll(inner, `\"`, `"`), `"`, `\"`)
	if value, err = strconv.Unquote(`"` + plain + `"`); err != nil {
		return "", "", fmt.Errorf("value %s has a wrong escape", text[:after])
	}
	return value, rest, nil
}

// findClosingQuote returns the start and end offsets of the quote that closes the first one in
// text, or -1. An ASCII quote is closed by the same character, and a typographic quote by any
// typographic quote of its kind.
func findClosingQuote(text string, first rune, size int) (at, after int) {
	escaped := false
	for i, r := range text[size:] {
		switch {
		case escaped:
			escaped = false
		case r == '\\' && first != '`':
			escaped = true
		case r == first, first > unicode.MaxASCII && r > unicode.MaxASCII && toASCIIQuote(r) == toASCIIQuote(first):
			return size + i, size + i + utf8.RuneLen(r)
		}
	}
	return -1, -1
}
