package sandbox

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	spaces     = " \t\n\f\r" // \s in the patterns; strings.TrimSpace removes more
	quotedText = `"(?:[^"\\]|\\.)*"`
	labelSet   = `\{((?:[^"}]|` + quotedText + `)*)\}`
)

var (
	// A line, a target or a profile: an optional time, labels, optional metadata, and any text.
	labelledItem = regexp.MustCompile(`^\s*(?:(\d{4}-\S+Z)\s+)?` + labelSet + `(?:\s+metadata=` + labelSet + `)?(.*)$`)
	sampleItem   = regexp.MustCompile(`^\s*([a-zA-Z_:][\w:]*)\s*(?:` + labelSet + `\s*|\s)(\S.*)$`)
	targetItem   = regexp.MustCompile(`^` + labelSet + `$`)
	otlpItem     = regexp.MustCompile(`^\s*(span|log|metric)\s+([^{\s].*=.*)$`)

	labelPair = regexp.MustCompile(`^\s*(` + quotedText + `|[^\s=,"{]+)\s*(?:=\s*(` + quotedText + `)\s*)?(?:,\s*|$)`)
	otlpField = regexp.MustCompile(`^\s*([^={\s][^=]*?)\s*=\s*(` + quotedText + `|[^"\s]\S*)`)

	needlessQuotes = regexp.MustCompile(`^"([a-zA-Z_:][\w:]*)"$`)
)

// normaliseOutput returns lines in the form that Run prints, so that the order and spacing of labels
// and attributes do not matter, nor do the spelling of numbers and times, empty labels of samples,
// and the order of samples, data points and targets.
func normaliseOutput(lines []string) []string {
	var ordered, unordered, failures []string
	for _, line := range trimLines(lines) {
		if strings.HasPrefix(line, errorPrefix) {
			failures = append(failures, line)
			continue
		}

		item, isSample := normaliseItem(line)
		if isSample {
			unordered = append(unordered, item)
		} else {
			ordered = append(ordered, item)
		}
	}

	hasOtherItems := slices.ContainsFunc(ordered, func(item string) bool { return !targetItem.MatchString(item) })
	if !hasOtherItems {
		slices.Sort(ordered)
	}

	slices.Sort(unordered)
	return slices.Concat(ordered, unordered, failures)
}

// normaliseItem leaves the text of a log line, and anything that it cannot parse, unchanged.
func normaliseItem(line string) (_ string, isSample bool) {
	if m := otlpItem.FindStringSubmatch(line); m != nil {
		return m[1] + " " + normaliseFields(m[2]), m[1] == "metric"
	}

	if m := sampleItem.FindStringSubmatch(line); m != nil {
		return formatSample(`"`+m[1]+`",`+m[2], m[3])
	}

	m := labelledItem.FindStringSubmatch(line)
	if m == nil {
		return line, false
	}

	pairs, _ := splitPairs(labelPair, m[2])
	_, err := strconv.ParseFloat(strings.Trim(m[4], spaces), 64)
	hasOnlyNumber := err == nil && m[1] == "" && m[3] == ""
	hasNameLabel := slices.ContainsFunc(pairs, pair.isNameLabel)
	if slices.ContainsFunc(pairs, pair.isMetricName) || (hasNameLabel && hasOnlyNumber) {
		return formatSample(m[2], strings.Trim(m[4], spaces))
	}

	item := strings.Trim(formatTime(m[1])+" "+sortLabels(m[2], ", "), spaces)
	if strings.Trim(m[3], spaces) != "" {
		item += " metadata=" + sortLabels(m[3], ", ")
	}
	return item + m[4], false
}

// formatSample returns a sample as prometheus.echo prints it. The labels include the metric name.
func formatSample(labels, value string) (_ string, hasValidLabels bool) {
	value = formatNumber(value, 'g')
	pairs, ok := splitPairs(labelPair, labels)
	if !ok {
		return "{" + labels + "} " + value, false
	}

	name := ""
	var others []pair
	for _, p := range pairs {
		if p.isNameLabel() {
			p = pair{name: p.value}
		}

		unquoted := needlessQuotes.ReplaceAllString(p.name, "$1")
		switch {
		case p.value == `""`: // a series has no empty labels
		case !p.isMetricName() && (unquoted == "le" || unquoted == "quantile"):
			others = append(others, pair{unquoted, `"` + formatNumber(p.value[1:len(p.value)-1], 'g') + `"`})
		case !p.isMetricName():
			others = append(others, pair{unquoted, p.value})
		case name == "" && unquoted != p.name:
			name = unquoted
		default:
			others = append(others, p)
		}
	}

	series := name + formatLabels(others, ",")
	if !strings.ContainsAny(value, "={") { // otherwise it could be read as fields or as labels
		series = strings.TrimSuffix(series, "{}")
	}
	return strings.Trim(series+" "+value, spaces), true
}

// formatNumber returns a number in a format of strconv.FormatFloat, and any other text unchanged.
func formatNumber(text string, format byte) string {
	number, err := strconv.ParseFloat(text, 64)
	switch {
	case err != nil:
		return text
	case number == 0:
		return "0" // also for -0
	}
	return strconv.FormatFloat(number, format, -1, 64)
}

// formatTime returns a time without trailing zeros, and any other text unchanged.
func formatTime(text string) string {
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return text
	}
	return at.Format(time.RFC3339Nano)
}

// A pair is a label or a field as it is written, with its quotes.
type pair struct{ name, value string }

// isMetricName reports whether p is the quoted name of a series, as in {"http.requests",code="200"}.
func (p pair) isMetricName() bool { return p.value == "" }

func (p pair) isNameLabel() bool { return p.sortKey() == "__name__" }

func (p pair) String() string {
	if p.value == "" {
		return p.name
	}
	return p.name + "=" + p.value
}

func (p pair) sortKey() string {
	if p.isMetricName() {
		return ""
	}
	return strings.Trim(p.name, `"`)
}

// splitPairs returns false unless text consists of matches of syntax.
func splitPairs(syntax *regexp.Regexp, text string) (pairs []pair, ok bool) {
	for strings.Trim(text, spaces) != "" {
		m := syntax.FindStringSubmatch(text)
		if m == nil {
			return nil, false
		}
		pairs = append(pairs, pair{m[1], m[2]})
		text = text[len(m[0]):]
	}
	return pairs, true
}

func formatPairs(pairs []pair) (texts []string) {
	for _, p := range pairs {
		texts = append(texts, p.String())
	}
	return texts
}

// sortLabels returns the labels in text sorted by name, in braces.
func sortLabels(text, separator string) string {
	if pairs, ok := splitPairs(labelPair, text); ok {
		return formatLabels(pairs, separator)
	}
	return "{" + text + "}"
}

func formatLabels(pairs []pair, separator string) string {
	slices.SortStableFunc(pairs, func(a, b pair) int { return cmp.Compare(a.sortKey(), b.sortKey()) })
	return "{" + strings.Join(formatPairs(pairs), separator) + "}"
}

// normaliseFields sorts the fields of an OTLP item, and gives their numbers one spelling.
func normaliseFields(text string) string {
	pairs, ok := splitPairs(otlpField, text)
	if !ok {
		return text
	}

	for i, p := range pairs {
		// A float64 cannot hold every integer.
		if _, err := strconv.ParseInt(p.value, 10, 64); err != nil {
			pairs[i].value = formatNumber(p.value, 'f')
		}
	}

	fields := formatPairs(pairs)
	slices.SortFunc(fields, compareFields)
	return strings.Join(fields, " ")
}
