package statements

import (
	"regexp"
	"strings"
)

const stringLiteral = `"(?:\\.|[^"\\])*"`

var (
	base64Pattern    = regexp.MustCompile(stringLiteral + `|\bBase64Decode\s*\(\s*(?:target\s*=)?`)
	delimiterPattern = regexp.MustCompile(stringLiteral + `|[()\[\]{},]`)
	setPattern       = regexp.MustCompile(`^\s*set\s*\(`)
	namePattern      = regexp.MustCompile(`^\s*(target|value)\s*=`)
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

	byName := map[string]string{}
	for i, name := range []string{"target", "value"} {
		text := arguments[i]
		if m := namePattern.FindStringSubmatch(text); m != nil {
			name = m[1]
			text = text[len(m[0]):]
		}
		byName[name] = strings.TrimSpace(text)
	}
	return byName["target"], byName["value"], start + length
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
