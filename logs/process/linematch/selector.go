package linematch

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// This file parses the log selectors of stage.match:
//
//	{job="shop", env=~"dev|test"} |= "error" != "timeout" |~ "user \\d+"
//
// A label expression matches the whole value, and a line expression any part of the line. A missing
// label equals an empty one.

// A Selector matches lines by labels and content. It is safe for concurrent use.
type Selector struct {
	labels []*labels.Matcher
	lines  []lineFilter
}

// A lineFilter is one condition for the line.
type lineFilter struct {
	text    []byte
	expr    *Regexp // nil: search for text
	negated bool
}

// Labels reports whether l satisfies all label matchers.
func (s *Selector) Labels(l telemetry.Labels) bool {
	for _, m := range s.labels {
		if !m.Matches(l.Get(m.Name)) {
			return false
		}
	}
	return true
}

// Line reports whether line satisfies all line filters.
func (s *Selector) Line(line []byte) bool {
	for i := range s.lines {
		f := &s.lines[i]
		found := false
		if f.expr != nil {
			found = f.expr.Match(line)
		} else {
			found = bytes.Contains(line, f.text)
		}
		if found == f.negated {
			return false
		}
	}
	return true
}

// Needs returns an expression that every selected line matches and that a linematch.Screen supports, or
// nil if there is none.
func (s *Selector) Needs() *Regexp {
	for _, f := range s.lines {
		expr := f.expr
		if expr == nil {
			expr, _ = Compile(regexp.QuoteMeta(string(f.text))) // nil if the text is not UTF-8
		}
		if expr != nil && !f.negated && expr.CanScreen() {
			return expr
		}
	}
	return nil
}

// ParseSelector reads a selector.
func ParseSelector(text string) (*Selector, error) {
	s := &Selector{}
	rest, ok := strings.CutPrefix(strings.TrimSpace(text), "{")
	if !ok {
		return nil, errors.New(`a selector begins with labels in braces, such as {job="shop"}`)
	}

	rest, err := s.parseMatchers(rest)
	for rest = strings.TrimSpace(rest); err == nil && rest != ""; rest = strings.TrimSpace(rest) {
		rest, err = s.parseLineFilter(rest)
	}
	return s, err
}

// parseMatchers parses the label matchers up to the closing brace.
func (s *Selector) parseMatchers(rest string) (string, error) {
	for {
		rest = strings.TrimSpace(rest)
		end := strings.IndexFunc(rest, func(r rune) bool { return !strings.ContainsRune(labelNameChars, r) })
		if end <= 0 || rest[0] <= '9' {
			if strings.HasPrefix(rest, "}") && len(s.labels) == 0 {
				return "", errors.New(`{} has no matcher: name a label, such as {job="shop"} or {job=~".+"}`)
			}
			return "", fmt.Errorf("%s is not a label: "+
				"a name has letters, digits and underscores, and no digit at its beginning", quoteExcerpt(rest))
		}

		m, after, err := parseMatcher(rest[:end], strings.TrimSpace(rest[end:]))
		if err != nil {
			return "", err
		}
		s.labels = append(s.labels, m)

		rest = strings.TrimSpace(after)
		if after, closed := strings.CutPrefix(rest, "}"); closed {
			return after, nil
		}
		after, more := strings.CutPrefix(rest, ",")
		if !more {
			return "", fmt.Errorf("after the value of %s there is %s: write a comma or close the brace",
				m.Name, quoteExcerpt(rest))
		}
		rest = after
	}
}

const labelNameChars = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz"

// parseMatcher parses the operator and the value that follow a label name.
func parseMatcher(name, rest string) (*labels.Matcher, string, error) {
	ops := []labels.MatchType{labels.MatchRegexp, labels.MatchNotRegexp, labels.MatchNotEqual, labels.MatchEqual}
	for _, op := range ops {
		after, found := strings.CutPrefix(rest, op.String())
		if !found {
			continue
		}

		value, after, err := parseString(after)
		if err != nil {
			return nil, "", fmt.Errorf("%s%s: %w", name, op, err)
		}
		m, err := labels.NewMatcher(op, name, value)
		if err != nil {
			return nil, "", fmt.Errorf("%s%s%q: %w", name, op, value, err)
		}
		return m, after, nil
	}
	return nil, "", fmt.Errorf("after %s there is %s: use =, !=, =~ or !~", name, quoteExcerpt(rest))
}

func (s *Selector) parseLineFilter(rest string) (string, error) {
	op := rest[:min(2, len(rest))]
	switch op {
	case "|=", "!=", "|~", "!~":
	default:
		return "", fmt.Errorf("%s does not filter lines: use |=, !=, |~ or !~", quoteExcerpt(rest))
	}

	value, rest, err := parseString(rest[2:])
	if err != nil {
		return "", fmt.Errorf("%s: %w", op, err)
	}

	f := lineFilter{text: []byte(value), negated: op[0] == '!'}
	if op[1] == '~' {
		if f.expr, err = Compile(value); err != nil {
			return "", fmt.Errorf("%s %q: %w", op, value, err)
		}
	}
	s.lines = append(s.lines, f)
	return rest, nil
}

// parseString parses a string in double quotes or backquotes.
func parseString(rest string) (value, after string, err error) {
	rest = strings.TrimSpace(rest)
	quoted, err := strconv.QuotedPrefix(rest)
	if err != nil || quoted[0] == '\'' {
		return "", "", fmt.Errorf("%s is not a string in double quotes", quoteExcerpt(rest))
	}

	if quoted[0] == '`' { // Unquote would remove carriage returns
		return quoted[1 : len(quoted)-1], rest[len(quoted):], nil
	}
	value, err = strconv.Unquote(quoted)
	return value, rest[len(quoted):], err
}

// quoteExcerpt quotes the start of rest for an error message.
func quoteExcerpt(rest string) string {
	if rest == "" {
		return "the end"
	}
	if len(rest) > 20 {
		return strconv.Quote(rest[:20]) + "…"
	}
	return strconv.Quote(rest)
}
