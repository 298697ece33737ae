package queries

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// allowsValue reports whether a value satisfies all matchers of its label.
func allowsValue(s selector.Selector, label, value string) bool {
	return !slices.ContainsFunc(s, func(m *labels.Matcher) bool { return m.Name == label && !m.Matches(value) })
}

// listValues returns the values that a selector allows for a label, if it enumerates them.
func listValues(s selector.Selector, label string) (values []string, ok bool) {
	for _, m := range s {
		if m.Name == label && m.Type == labels.MatchEqual {
			values = []string{m.Value}
		}
	}
	for _, m := range s {
		if values == nil && m.Name == label && m.Type == labels.MatchRegexp {
			values = slices.Clone(m.SetMatches())
		}
	}
	for _, m := range s { // last, because it is the slowest
		if values == nil && m.Name == label && m.Type == labels.MatchRegexp {
			values = listLiterals(m.Value)
		}
	}

	ok = len(values) > 0
	return slices.DeleteFunc(values, func(v string) bool { return !allowsValue(s, label, v) }), ok
}

// mayOverlap reports whether a series may match both selectors. It errs towards true.
func mayOverlap(a, b selector.Selector) bool {
	both := slices.Concat(a, b)
	for _, x := range a {
		if values, ok := listValues(both, x.Name); ok {
			if len(values) == 0 {
				return false
			}
			continue
		}

		if slices.ContainsFunc(b, func(y *labels.Matcher) bool { return x.Name == y.Name && areDisjoint(x, y) }) {
			return false
		}
	}
	return true
}

func areDisjoint(x, y *labels.Matcher) bool {
	if x.Type == labels.MatchRegexp && y.Type == labels.MatchRegexp {
		return !mayIntersect(x.Value, y.Value)
	}

	inverse, err := x.Inverse()
	return err == nil && inverse.Type == y.Type && inverse.Value == y.Value
}

// implies reports whether all series that a selector selects satisfy m. It errs towards false.
func implies(s selector.Selector, m *labels.Matcher) bool {
	if requiresAnyValue(m) {
		return !allowsValue(s, m.Name, "")
	}
	if values, ok := listValues(s, m.Name); ok {
		return !slices.ContainsFunc(values, func(v string) bool { return !m.Matches(v) })
	}
	return slices.ContainsFunc(s, func(other *labels.Matcher) bool { return other.String() == m.String() })
}

func matchesAll(m *labels.Matcher) bool { return m.Type == labels.MatchRegexp && m.Value == ".*" }

// requiresAnyValue reports whether m only requires that its label exists.
func requiresAnyValue(m *labels.Matcher) bool {
	return (m.Type == labels.MatchNotEqual && m.Value == "") || (m.Type == labels.MatchRegexp && m.Value == ".+")
}

// MayMatch reports whether the regular expression of a relabelling rule may match the source labels
// of a series that s selects. It errs towards true.
func MayMatch(rule *relabel.Config, s selector.Selector) bool {
	if sources := listSources(rule, s); sources != nil {
		return slices.ContainsFunc(sources, rule.Regex.MatchString)
	}
	if literals := listLiterals(rule.Regex.String()); literals != nil && rule.Separator != "" {
		return slices.ContainsFunc(literals, func(source string) bool { return allowsSource(rule, s, source) })
	}

	var parts []string
	for _, label := range rule.SourceLabels {
		parts = append(parts, "(?:"+describeValues(s, string(label))+")")
	}
	return mayIntersect(strings.Join(parts, regexp.QuoteMeta(rule.Separator)), rule.Regex.String())
}

// listSources returns the strings to which a rule may apply its regular expression, or nil if s does
// not enumerate them.
func listSources(rule *relabel.Config, s selector.Selector) []string {
	sources := []string{""}
	for i, label := range rule.SourceLabels {
		if i > 0 {
			sources = joinAll(sources, []string{rule.Separator})
		}
		values, _ := listValues(s, string(label))
		sources = joinAll(sources, values)
	}
	return sources
}

// allowsSource reports whether the joined source labels of a series that s selects may be a given string.
func allowsSource(rule *relabel.Config, s selector.Selector, source string) bool {
	values := strings.Split(source, rule.Separator)
	if len(values) != len(rule.SourceLabels) {
		return len(values) > len(rule.SourceLabels) // a value may contain the separator
	}

	for i, label := range rule.SourceLabels {
		if !allowsValue(s, string(label), values[i]) {
			return false
		}
	}
	return true
}

// mayDrop reports whether a relabelling rule may drop a series that s selects. It errs towards true.
func mayDrop(rule *relabel.Config, s selector.Selector) bool {
	if rule.Action == relabel.Drop {
		return MayMatch(rule, s)
	}
	if rule.Action != relabel.Keep || len(rule.SourceLabels) != 1 {
		return true
	}

	values, ok := listValues(s, string(rule.SourceLabels[0]))
	return !ok || slices.ContainsFunc(values, func(v string) bool { return !rule.Regex.MatchString(v) })
}

// describeValues returns a regular expression for at least the values that s allows for a label.
func describeValues(s selector.Selector, label string) string {
	if values, ok := listValues(s, label); ok {
		for i, v := range values {
			values[i] = regexp.QuoteMeta(v)
		}
		return strings.Join(values, "|")
	}

	for _, m := range s {
		if m.Name == label && m.Type == labels.MatchRegexp {
			return m.Value
		}
	}
	return ".*"
}

// mayIntersect reports whether some string matches two anchored regular expressions. It searches
// the product of their automata, and errs towards true by ignoring assertions such as \b.
func mayIntersect(a, b string) bool {
	x, y := compileProgram(a), compileProgram(b)
	if x == nil || y == nil {
		return true
	}

	seen := map[[2]uint32]bool{}
	pending := [][2]uint32{{uint32(x.Start), uint32(y.Start)}}
	for len(pending) > 0 {
		state := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		if seen[state] {
			continue
		}
		seen[state] = true

		i, j := &x.Inst[state[0]], &y.Inst[state[1]]
		if i.Op == syntax.InstMatch && j.Op == syntax.InstMatch {
			return true
		}
		pending = appendSuccessors(pending, state, i, j)
	}
	return false
}

func compileProgram(pattern string) *syntax.Prog {
	parsed, err := syntax.Parse(pattern, syntax.Perl|syntax.DotNL)
	if err != nil {
		return nil
	}

	program, _ := syntax.Compile(parsed.Simplify())
	return program
}

// appendSuccessors appends the states that follow the one with the instructions i and j.
func appendSuccessors(states [][2]uint32, state [2]uint32, i, j *syntax.Inst) [][2]uint32 {
	if branches := listBranches(i); branches != nil {
		for _, next := range branches {
			states = append(states, [2]uint32{next, state[1]})
		}
		return states
	}

	for _, next := range listBranches(j) {
		states = append(states, [2]uint32{state[0], next})
	}
	if haveCommonRune(listRanges(i), listRanges(j)) {
		states = append(states, [2]uint32{i.Out, j.Out})
	}
	return states
}

// listBranches returns the instructions that follow one without reading a character.
func listBranches(inst *syntax.Inst) []uint32 {
	switch inst.Op {
	case syntax.InstAlt, syntax.InstAltMatch:
		return []uint32{inst.Out, inst.Arg}
	case syntax.InstCapture, syntax.InstEmptyWidth, syntax.InstNop:
		return []uint32{inst.Out}
	}
	return nil
}

// listRanges returns the first and last character of each range that an instruction reads.
func listRanges(inst *syntax.Inst) []rune {
	if len(inst.Rune) != 1 {
		return inst.Rune
	}

	first := inst.Rune[0]
	ranges := []rune{first, first}
	if syntax.Flags(inst.Arg)&syntax.FoldCase != 0 {
		for r := unicode.SimpleFold(first); r != first; r = unicode.SimpleFold(r) {
			ranges = append(ranges, r, r)
		}
	}
	return ranges
}

func haveCommonRune(a, b []rune) bool {
	for x := range slices.Chunk(a, 2) {
		for y := range slices.Chunk(b, 2) {
			if x[0] <= y[1] && y[0] <= x[1] {
				return true
			}
		}
	}
	return false
}
