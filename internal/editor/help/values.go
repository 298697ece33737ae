package help

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// aside matches the parts of a description that name something other than the argument's values.
	aside = regexp.MustCompile(`(?i) \([^()]*\)|\b(empty|not set|by default|such as)\b.*?([.;] |$)`)

	// firstValue matches the start of an enumeration: a code span that opens the description or
	// follows a colon.
	firstValue = regexp.MustCompile("(?:^|: |^Any of )`")

	// value matches a code span that is an item of an enumeration.
	value = regexp.MustCompile("(?:^|[,;:] | or | and )`\"?([^`\"]+)\"?`")

	validValue = regexp.MustCompile(`^([A-Za-z][\w.:-]*|[=!~]+)$`)
)

// ListValues returns the allowed values of a string, if its description enumerates them in the form
// of the reference: "Format of requests: `json` or `proto`." The code has no such lists, because
// many belong to libraries.
func (e Entry) ListValues() []string {
	text := aside.ReplaceAllString(e.Meaning, "$2")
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

	if len(values) < 2 {
		return nil
	}
	return values
}
