package convert

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// A concatenation builds a string expression from literal text and other expressions.
type concatenation struct {
	terms   []string
	literal string // follows the terms
}

func (c *concatenation) addExpression(expr string) {
	if c.literal != "" {
		c.terms = append(c.terms, strconv.Quote(c.literal))
	}
	c.terms = append(c.terms, expr)
	c.literal = ""
}

func (c *concatenation) String() string {
	if c.literal != "" || len(c.terms) == 0 {
		return strings.Join(append(slices.Clip(c.terms), strconv.Quote(c.literal)), " + ")
	}
	return strings.Join(c.terms, " + ")
}

// quoteExternalLabel returns the value of an external label as an expression. Prometheus expands
// environment variables with the syntax of os.Expand, and $$ is a dollar sign.
func quoteExternalLabel(text string) string {
	const separator = "\xff" // not valid UTF-8, so no label value contains it
	separated := os.Expand(text, func(name string) string { return separator + name + separator })

	var c concatenation
	for i, part := range strings.Split(separated, separator) {
		if i%2 == 0 || part == "$" {
			c.literal += part
		} else {
			c.addExpression(fmt.Sprintf("sys.env(%q)", part))
		}
	}
	return c.String()
}

var (
	variableStart  = regexp.MustCompile(`^\$\{(#?[A-Za-z_]\w*)`)
	defaultValue   = regexp.MustCompile(`(?s)^(?::?[-=](.*)|:([^\d?+ ].*))$`)
	trimPattern    = regexp.MustCompile(`^(##?|%%?)([^#%*?[\\$][^*?[\\$]*)$`)
	replacePattern = regexp.MustCompile(`^//([^/*?[\\$]+)/([^\\$]*)$`)
	groupReference = regexp.MustCompile(`\$\$|\$\{\w+\}`)
)

// quotePromtailText returns text as an expression that expands variables as Promtail does with
// -config.expand-env. References that have no equivalent stay literal and are also returned.
func quotePromtailText(text string) (expr string, unsupported []string) {
	var c concatenation
	for text != "" {
		length := measureReference(text)
		switch {
		case strings.HasPrefix(text, "$$"):
			c.literal += "$"
			length = 2
		case length == 0:
			c.literal += text[:1]
			length = 1
		default:
			if value, ok := convertReference(text[:length]); ok {
				c.addExpression(value)
			} else {
				c.literal += text[:length]
				unsupported = append(unsupported, text[:length])
			}
		}
		text = text[length:]
	}
	return c.String(), unsupported
}

// measureReference returns the length of the variable reference at the start of text, or 0.
func measureReference(text string) int {
	if !variableStart.MatchString(text) {
		return 0
	}

	depth := 0
	for i := range len(text) {
		if strings.HasPrefix(text[i:], "${") {
			depth++
		} else if text[i] == '}' {
			depth--
			if depth == 0 {
				return i + 1
			}
		}
	}
	return 0
}

// convertReference returns the expression for a reference such as ${NAME:-default}.
func convertReference(reference string) (expr string, ok bool) {
	start := variableStart.FindStringSubmatch(reference)
	value := fmt.Sprintf("sys.env(%q)", start[1])
	operation := reference[len(start[0]) : len(reference)-1]

	switch {
	case start[1][0] == '#':
		return "", false
	case operation == "":
		return value, true
	case operation == "^^":
		return "string.to_upper(" + value + ")", true
	case operation == ",,":
		return "string.to_lower(" + value + ")", true
	}

	if m := defaultValue.FindStringSubmatch(operation); m != nil {
		if m[1]+m[2] == "" {
			return value, true
		}
		fallback, unsupported := quotePromtailText(m[1] + m[2])
		return fmt.Sprintf("coalesce(%s, %s)", value, fallback), unsupported == nil
	}

	if m := trimPattern.FindStringSubmatch(operation); m != nil {
		function := map[byte]string{'#': "trim_prefix", '%': "trim_suffix"}[m[1][0]]
		return fmt.Sprintf("string.%s(%s, %q)", function, value, m[2]), true
	}

	if m := replacePattern.FindStringSubmatch(operation); m != nil {
		return fmt.Sprintf("string.replace(%s, %q, %q)", value, m[1], m[2]), true
	}
	return "", false
}

// configureExpansion determines whether the file is written for -config.expand-env, which is
// assumed if it refers to an environment variable or has an escaped reference, $${…}.
func (p *promtailConverter) configureExpansion() {
	escaped := map[*yaml.Node]string{} // values that may refer to capture groups, which are not variables
	var scalars []*yaml.Node
	keys := map[*yaml.Node]bool{}
	walkNodes(p.root, map[*yaml.Node]bool{}, func(n *yaml.Node) {
		if n.Kind == yaml.ScalarNode {
			scalars = append(scalars, n)
		}
		for key, value := range mappingPairs(n) {
			keys[key] = true
			if key.Value == "replacement" || key.Value == "target_label" {
				escaped[value] = escapeGroups(value.Value, get(n, "regex"))
			}
		}
	})

	needsExpansion := func(n *yaml.Node) bool {
		text, ok := escaped[n]
		if !ok {
			text = n.Value
		}
		return hasVariable(text) || strings.Contains(n.Value, "$${")
	}
	if !slices.ContainsFunc(scalars, needsExpansion) {
		return
	}

	p.quote = func(text string) string {
		expr, _ := quotePromtailText(text)
		return expr
	}

	for _, n := range scalars {
		if text, ok := escaped[n]; ok && text != n.Value {
			p.addNote(n, "%s refers to a capture group here; "+
				"Promtail with -config.expand-env reads an environment variable instead", n.Value)
			n.Value = text
		}
		if strings.Contains(n.Value, `\\`) {
			p.addNote(n, "double backslashes become single ones, as in Promtail with -config.expand-env")
			n.Value = strings.ReplaceAll(n.Value, `\\`, `\`)
		}

		if keys[n] && hasVariable(n.Value) {
			p.addNote(n, "%s is not expanded: a name cannot contain a variable", n.Value)
			continue
		}

		_, unsupported := quotePromtailText(n.Value)
		for _, reference := range unsupported {
			p.addNote(n, "%s is not expanded: this form of variable has no equivalent", reference)
		}
	}
}

// hasVariable reports whether text refers to an environment variable in Promtail's syntax.
func hasVariable(text string) bool {
	for part := range strings.SplitSeq(text, "$$") {
		for i := range len(part) {
			if measureReference(part[i:]) > 0 {
				return true
			}
		}
	}
	return false
}

// escapeGroups doubles the dollar sign of each reference to a capture group of regex.
func escapeGroups(text string, regex *yaml.Node) string {
	return groupReference.ReplaceAllStringFunc(text, func(reference string) string {
		name := strings.Trim(reference, "${}")
		_, err := strconv.Atoi(name)
		isNamedGroup := name != "" && regex != nil && strings.Contains(regex.Value, "<"+name+">")
		if err == nil || isNamedGroup {
			return "$" + reference
		}
		return reference
	})
}

// walkNodes calls visit once for n and each node below it, parents first.
func walkNodes(n *yaml.Node, seen map[*yaml.Node]bool, visit func(*yaml.Node)) {
	if seen[n] {
		return
	}
	seen[n] = true

	visit(n)
	for _, child := range n.Content {
		walkNodes(child, seen, visit)
	}
}
