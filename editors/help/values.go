package help

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// nonValues matches the parts of a description that name something other than the argument's values.
	nonValues = regexp.MustCompile(`(?i) \([^()]*\)|\b(empty|not set|by default|such as)\b.*?([.;] |$)`)

	// firstValue matches the start of an enumeration: a code span that opens the description or
	// follows a colon.
	firstValue = regexp.MustCompile("(?:^|: |^Any of )`")

	// value matches a code span that is an item of an enumeration.
	value = regexp.MustCompile("(?:^|[,;:] | or | and )`\"?([^`\"]+)\"?`")

	codeSpan   = regexp.MustCompile("`([^`]+)`")
	validValue = regexp.MustCompile(`^([A-Za-z][\w.:-]*|[=!~]+)$`)
)

// ListValues returns the allowed values of a string, if its description enumerates them in the form
// of the reference: "Format of requests: `json` or `proto`." The code has no such lists, because
// many belong to libraries. A description may also refer to the names of the blocks beside the
// argument, which are in blocks. Long lists are in a table: see findValueTable.
func (e Entry) ListValues(blocks []string) []string {
	if e.table != "" {
		return listMatches(codeSpan, e.table)
	}

	text := nonValues.ReplaceAllString(e.Meaning, "$2")
	start := firstValue.FindStringIndex(text)
	if start == nil {
		return nil
	}
	sentence, _, _ := strings.Cut(text[start[1]-1:], ". ")

	var values []string
	for _, match := range value.FindAllStringSubmatch(sentence, -1) {
		if validValue.MatchString(match[1]) && !slices.Contains(values, match[1]) {
			values = append(values, match[1])
		}
	}

	if strings.Contains(sentence, "of the blocks below") {
		values = append(values, blocks...)
	}
	if len(values) < 2 {
		return nil
	}
	return values
}

// findValueTable returns the table of an introduction that lists the values of an argument, or "".
// Its only heading is the last word of the argument's name, such as collectors for enable_collectors.
func findValueTable(intro, argument string) string {
	subject := argument[strings.LastIndexByte(argument, '_')+1:]
	_, rest, _ := strings.Cut(intro, "\n| "+subject+" | |\n")
	table, _, _ := strings.Cut(rest, "\n\n")
	return table
}

// listMatches returns the first group of each match in text.
func listMatches(pattern *regexp.Regexp, text string) []string {
	var list []string
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		list = append(list, match[1])
	}
	return list
}

// IsRequired reports whether the description requires an argument that is optional for the decoder.
func (e Entry) IsRequired() bool {
	contains := func(phrase string) bool { return strings.Contains(e.Meaning, phrase) }
	return slices.ContainsFunc([]string{"Required.", "It is required.", "at least one is required."}, contains)
}
