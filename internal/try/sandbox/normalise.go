package sandbox

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

const (
	quotedText = `"(?:[^"\\]|\\.)*"`
	labelSet   = `\{((?:[^"}]|` + quotedText + `)*)\}`
)

var (
	// A line, a target or a profile: an optional time, labels, optional metadata, and any text.
	labelledItem = regexp.MustCompile(`^\s*(?:(\d{4}-\S+Z)\s+)?` + labelSet + `(?:\s+metadata=` + labelSet + `)?(.*)$`)
	sampleItem   = regexp.MustCompile(`^\s*([a-zA-Z_:][\w:]*)\s*(?:` + labelSet + `\s*|\s)(\S.*)$`)
	otlpItem     = regexp.MustCompile(`^\s*(span|log|metric)\s+([^{].*=.*)$`)

	labelPair = regexp.MustCompile(`^\s*(` + quotedText + `|[^\s=,"]+)\s*(?:=\s*(` + quotedText + `)\s*)?(?:,\s*|$)`)
	otlpField = regexp.MustCompile(`^\s*([^=]+?)\s*=\s*(` + quotedText + `|\S*)`)
)

// normaliseOutput returns lines in the form that Run prints, so that the order and spacing of labels
// and attributes do not matter, nor does the order of samples and data points.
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

	slices.Sort(unordered)
	return slices.Concat(ordered, unordered, failures)
}

// normaliseItem leaves the text of a log line, and anything that it cannot parse, unchanged.
func normaliseItem(line string) (_ string, isSample bool) {
	if m := otlpItem.FindStringSubmatch(line); m != nil {
		return m[1] + " " + sortFields(m[2]), m[1] == "metric"
	}

	if m := sampleItem.FindStringSubmatch(line); m != nil {
		series := m[1] + sortLabels(m[2], ",")
		return strings.TrimSuffix(series, "{}") + " " + m[3], true
	}

	m := labelledItem.FindStringSubmatch(line)
	if m == nil {
		return line, false
	}

	pairs, _ := splitPairs(labelPair, m[2])
	if slices.ContainsFunc(pairs, pair.isMetricName) {
		return sortLabels(m[2], ",") + " " + strings.TrimSpace(m[4]), true
	}

	item := strings.TrimSpace(m[1] + " " + sortLabels(m[2], ", "))
	if m[3] != "" {
		item += " metadata=" + sortLabels(m[3], ", ")
	}
	return item + m[4], false
}

// A pair is a label or a field as it is written, with its quotes.
type pair struct{ name, value string }

// isMetricName reports whether p is the quoted name of a series, as in {"http.requests",code="200"}.
func (p pair) isMetricName() bool { return p.value == "" }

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
	for strings.TrimSpace(text) != "" {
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
		slices.SortStableFunc(pairs, func(a, b pair) int { return cmp.Compare(a.sortKey(), b.sortKey()) })
		text = strings.Join(formatPairs(pairs), separator)
	}
	return "{" + text + "}"
}

// sortFields sorts the fields of an OTLP item.
func sortFields(text string) string {
	pairs, ok := splitPairs(otlpField, text)
	if !ok {
		return text
	}

	fields := formatPairs(pairs)
	slices.SortFunc(fields, compareFields)
	return strings.Join(fields, " ")
}
