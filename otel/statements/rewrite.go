package statements

import (
	"regexp"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/logs/timestamps"
)

const stringLiteral = `"(?:\\.|[^"\\])*"`

var (
	base64Pattern    = regexp.MustCompile(stringLiteral + `|\bBase64Decode\s*\(\s*(?:target\s*=)?`)
	delimiterPattern = regexp.MustCompile(stringLiteral + `|[()\[\]{},]`)
	setPattern       = regexp.MustCompile(`^\s*set\s*\(`)
	namePattern      = regexp.MustCompile(`^\s*(\w+)\s*=`)
	timePattern      = regexp.MustCompile(stringLiteral + `|\bTime\s*\(`)
	literalPattern   = regexp.MustCompile(`^(?:["\[{]|(?:true|false|[\d.]+)$)`)
	sharedPattern    = regexp.MustCompile(`^(?:resource|scope|instrumentation_scope)\.`)
)

// ReplaceBase64Decode rewrites the calls of Base64Decode in a statement or a condition as calls of Decode.
func ReplaceBase64Decode(text string) string {
	return base64Pattern.ReplaceAllStringFunc(text, func(match string) string {
		if strings.HasPrefix(match, `"`) {
			return match
		}
		return `Decode(encoding = "base64", target = `
	})
}

// CorrectTime subtracts the offset of a zone such as GMT+3 from the calls of Time whose format has
// only the name of a zone. The library rejects other names that it does not know.
func CorrectTime(text string) string {
	// From the end, so that the positions of earlier calls stay valid.
	for _, at := range slices.Backward(timePattern.FindAllStringIndex(text, -1)) {
		if text[at[0]] == '"' {
			continue
		}

		arguments, length := splitArguments(text[at[1]:])
		byName := nameArguments(arguments, "time", "format")
		if !timestamps.HasOnlyZoneName(byName["format"]) {
			continue
		}

		// The appended zone matches if the time has none of this form.
		hours := `ExtractPatterns(Concat([` + byName["time"] + `, "GMT+0"], " "), "GMT(?P<hours>[+-][0-9]+)")["hours"]`
		end := at[1] + length
		text = text[:at[0]] + "(" + text[at[0]:end] + ` - Duration(Concat([` + hours + `, "h"], "")))` + text[end:]
	}
	return text
}

// GuardSet adds the condition that the value is not nil to a call of set that may run in the context
// resource or scope. context is that of the statement's group, or "" if it is inferred. Other
// statements are returned as they are, also invalid ones.
func GuardSet(statement, context string) string {
	target, value, end := parseSet(statement)
	if end == 0 || literalPattern.MatchString(value) {
		return statement
	}

	isDeclared := strings.EqualFold(context, "resource") || strings.EqualFold(context, "scope")
	mayBeInferred := context == "" && sharedPattern.MatchString(target)
	if !isDeclared && !mayBeInferred {
		return statement
	}

	rest := strings.TrimSpace(statement[end:])
	if rest == "" {
		return statement[:end] + " where " + value + " != nil"
	}
	if condition, ok := strings.CutPrefix(rest, "where"); ok {
		return statement[:end] + " where (" + strings.TrimSpace(condition) + ") and " + value + " != nil"
	}
	return statement
}

// parseSet returns the arguments of a call of set, and the offset after it. That is 0 for any other statement.
func parseSet(statement string) (target, value string, end int) {
	start := len(setPattern.FindString(statement))
	if start == 0 {
		return "", "", 0
	}

	arguments, length := splitArguments(statement[start:])
	if len(arguments) != 2 {
		return "", "", 0
	}

	byName := nameArguments(arguments, "target", "value")
	return byName["target"], byName["value"], start + length
}

// nameArguments returns the arguments of a call by their names. parameters names the positional ones.
func nameArguments(arguments []string, parameters ...string) map[string]string {
	byName := map[string]string{}
	for i, text := range arguments {
		if m := namePattern.FindStringSubmatch(text); m != nil {
			byName[m[1]] = strings.TrimSpace(text[len(m[0]):])
		} else if i < len(parameters) {
			byName[parameters[i]] = strings.TrimSpace(text)
		}
	}
	return byName
}

// splitArguments returns the arguments that text begins with, and their length with the closing
// parenthesis. It returns nil if that is missing.
func splitArguments(text string) (arguments []string, length int) {
	depth, start := 0, 0
	for _, at := range delimiterPattern.FindAllStringIndex(text, -1) {
		switch c := text[at[0]]; {
		case c == '(', c == '[', c == '{':
			depth++
		case depth == 0 && c == ',':
			arguments = append(arguments, text[start:at[0]])
			start = at[1]
		case depth == 0 && c == ')':
			return append(arguments, text[start:at[0]]), at[1]
		case c == ')', c == ']', c == '}':
			depth--
		}
	}
	return nil, 0
}
