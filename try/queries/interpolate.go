package queries

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

// These values replace variables, so that the check recognises them in the syntax tree.
const (
	placeholder  = "__divvy_variable__"
	unknownRange = 987654321 * time.Millisecond
	rateInterval = 987654322 * time.Millisecond // $__rate_interval, if it depends on the data source
	stepInterval = 987654323 * time.Millisecond // $__interval, likewise

	dashboardTime = 987654324 // $__from and $__to
)

// reference matches the forms $name, [[name:format]] and ${name.field:format}.
var reference = regexp.MustCompile(`^(?:\$(\w+)|\[\[(\w+)(?::\w+)?\]\]|\$\{(\w+)(?:[.:][^}]*)?\})`)

// cutReference returns the name of the variable at the start of text, and the length of the
// reference, or 0.
func cutReference(text string) (name string, length int) {
	if !strings.HasPrefix(text, "$") && !strings.HasPrefix(text, "[[") {
		return "", 0
	}

	// Without a limit, each unclosed brace would cause a search to the end of the text.
	const maxReferenceBytes = 256
	m := reference.FindStringSubmatch(text[:min(len(text), maxReferenceBytes)])
	if m == nil {
		return "", 0
	}
	return cmp.Or(m[1:]...), len(m[0])
}

// builtinNumbers has the lowest usual values of Grafana's numeric variables.
var builtinNumbers = map[string]string{
	"__range_s": "300", "__range_ms": "300000", "__interval_ms": "1", "__rate_interval_ms": "1",
	"__from": strconv.Itoa(dashboardTime), "__to": strconv.Itoa(dashboardTime),
}

// An interpolation replaces the variables of a query by text that is valid at their places.
type interpolation struct {
	at      position
	numbers uint // bit i is set if the i-th ambiguous variable is a number, and not a name

	out       []byte
	ambiguous int // counts the variables that may be names or numbers

	quote     byte // of the open string
	isEscaped bool
	inComment bool
	inRange   bool
	inBraces  bool
}

func (p *interpolation) replaceVariables(text string) string {
	for text != "" {
		name, length := cutReference(text)
		if length == 0 || p.inComment {
			p.copyByte(text[0])
			text = text[1:]
			continue
		}

		replacement, rest := p.replaceVariable(name, text[length:])
		p.out = append(p.out, replacement...)
		p.isEscaped = false
		text = rest
	}
	return string(p.out)
}

// copyByte copies a byte, and follows the strings, comments and brackets.
func (p *interpolation) copyByte(c byte) {
	p.out = append(p.out, c)

	switch {
	case p.inComment:
		p.inComment = c != '\n'
	case p.isEscaped:
		p.isEscaped = false
	case p.quote != 0:
		p.isEscaped = c == '\\' && p.quote != '`'
		if c == p.quote {
			p.quote = 0
		}
	case c == '"', c == '\'', c == '`':
		p.quote = c
	case c == '#':
		p.inComment = true
	case c == '[', c == ']':
		p.inRange = c == '['
	case c == '{', c == '}':
		p.inBraces = c == '{'
	}
}

// replaceVariable returns the text for a variable, and the remainder of the text after it.
func (p *interpolation) replaceVariable(name, after string) (replacement, rest string) {
	before := string(p.out[max(0, len(p.out)-32):])
	next := strings.TrimSpace(after)
	isOffset := strings.HasSuffix(strings.ToLower(strings.TrimRight(before, " \t\r\n-")), "offset")
	continuesName := before != "" && isNameByte(before[len(before)-1])
	startsName := after != "" && isNameByte(after[0])

	switch {
	case p.quote != 0:
		return cmp.Or(p.at.dashboard.variables[name].constant, placeholder), after
	case isOffset && !continuesName: // its shortest value says nothing about the others
		return model.Duration(unknownRange).String(), strings.TrimLeft(after, "smhdwy")
	case p.inRange:
		rest = strings.TrimLeft(after, "smhdwy")
		return model.Duration(p.findDuration(name, after[:len(after)-len(rest)])).String(), rest
	case continuesName, startsName:
		return placeholder, after
	case p.inBraces && (strings.HasPrefix(next, "=") || strings.HasPrefix(next, "!")):
		return placeholder, after
	case p.inBraces: // whole matchers
		return placeholder + `=""`, after
	}

	if number, ok := p.findNumber(name); ok {
		return number, after
	}

	isNumber := p.numbers>>p.ambiguous&1 == 1
	p.ambiguous++
	if isNumber {
		return anyNumber, after
	}
	return placeholder, after
}

func isNameByte(c byte) bool {
	return c == '_' || c == ':' || ('0' <= c && c <= '9') || ('a' <= c|0x20 && c|0x20 <= 'z')
}

// anyNumber replaces a number that is not known. It is negative, because fewer queries are safe
// with a negative factor.
const anyNumber = "-1"

// findNumber returns the lowest value of a variable whose values are numbers.
func (p *interpolation) findNumber(name string) (number string, ok bool) {
	if number, ok := builtinNumbers[name]; ok {
		return number, true
	}

	v := p.at.dashboard.variables[name]
	if len(v.values) == 0 {
		return anyNumber, v.isResult
	}

	var numbers []float64
	for _, value := range v.values {
		n, err := strconv.ParseFloat(value, 64)
		if err != nil {
			return "", false
		}
		numbers = append(numbers, n)
	}
	return strconv.FormatFloat(slices.Min(numbers), 'f', -1, 64), true
}

// findDuration returns the shortest duration that a variable and the unit after it stand for.
func (p *interpolation) findDuration(name, unit string) time.Duration {
	switch name {
	case "__rate_interval":
		return p.findRateInterval()
	case "__interval":
		if step := cmp.Or(p.at.queryStep, p.at.panelStep); step != "" {
			return p.at.findStep(step)
		}
		return stepInterval
	case "__range":
		return p.findRange()
	case "__range_s":
		return p.countRange(time.Second, unit)
	case "__range_ms":
		return p.countRange(time.Millisecond, unit)
	}
	return findShortest(p.at.dashboard.variables[name].values, unit)
}

// findRange returns the shortest time range that the file sets or that Grafana's menu offers.
func (p *interpolation) findRange() time.Duration {
	if p.at.timeRange == unknownRange {
		return unknownRange
	}
	return min(cmp.Or(p.at.timeRange, shortestMenuRange), shortestMenuRange)
}

// countRange returns the duration that the number of steps in the time range has with a unit.
func (p *interpolation) countRange(step time.Duration, unit string) time.Duration {
	d := p.findRange()
	if d == unknownRange {
		return unknownRange
	}
	return findShortest([]string{strconv.FormatInt(int64(d/step), 10)}, unit)
}

// findRateInterval follows Grafana, which takes at least four times the query's "Min step", or else
// four times the scrape interval of the data source.
func (p *interpolation) findRateInterval() time.Duration {
	if p.at.queryStep == "" {
		return rateInterval
	}
	if step := p.at.findStep(p.at.queryStep); step != unknownRange {
		return 4 * step
	}
	return unknownRange
}

// findStep returns the shortest value of a "Min step" or "Min interval".
func (p position) findStep(step string) time.Duration {
	if name, length := cutReference(step); length > 0 {
		return findShortest(p.dashboard.variables[name].values, step[length:])
	}
	return findShortest([]string{strings.TrimPrefix(step, ">")}, "")
}

// findPanelStep returns the shortest "Min interval" of the panel, or 0 if it is not known.
func (p position) findPanelStep() time.Duration {
	if step := p.findStep(p.panelStep); step != unknownRange {
		return step
	}
	return 0
}

// findShortest returns the shortest of some durations, or unknownRange if one is invalid.
func findShortest(values []string, unit string) time.Duration {
	var durations []time.Duration
	for _, value := range values {
		d, err := model.ParseDuration(value + unit)
		if err != nil || d <= 0 {
			return unknownRange
		}
		durations = append(durations, time.Duration(d))
	}

	if len(durations) == 0 {
		return unknownRange
	}
	return slices.Min(durations)
}
