package convert

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// collectorReference matches $$, and ${provider:name} with an optional provider.
var collectorReference = regexp.MustCompile(`\$\$|\$\{(?:([A-Za-z_][\w+.-]*):([^-}][^}]*)|([A-Za-z_]\w*(?::-[^}]*)?))\}`)

// quoteText returns an expression that expands references as the Collector does.
func (c *otelcolConverter) quoteText(text string) string {
	var out concatenation
	for _, m := range collectorReference.FindAllStringSubmatch(text, -1) {
		before, after, _ := strings.Cut(text, m[0])
		out.literal += before
		text = after

		switch name, fallback, _ := strings.Cut(m[2]+m[3], ":-"); {
		case m[0] == "$$":
			out.literal += "$"
		case m[1] == "file":
			if !slices.Contains(c.files, m[2]) {
				c.files = append(c.files, m[2])
			}
			number := slices.Index(c.files, m[2]) + 1
			out.addExpression(fmt.Sprintf("string.trim_space(local.file.value_%d.content)", number))
		case fallback != "":
			out.addExpression(fmt.Sprintf("coalesce(sys.env(%q), %q)", name, fallback))
		default:
			out.addExpression(fmt.Sprintf("sys.env(%q)", name))
		}
	}

	out.literal += text
	return out.String()
}

// writeFiles writes a component for each file that a value refers to.
func (c *otelcolConverter) writeFiles() {
	for i, name := range c.files {
		fmt.Fprintf(&c.out, "local.file \"value_%d\" {\nfilename = %q\n}\n\n", i+1, name)
	}
}

// checkProviders reports the references that quoteText cannot convert.
func (c *otelcolConverter) checkProviders(n *yaml.Node) {
	for _, m := range collectorReference.FindAllStringSubmatch(n.Value, -1) {
		isOtherProvider := m[1] != "" && m[1] != "env" && m[1] != "file"
		isNested := strings.Contains(m[0][1:], "${")
		isVariable := m[1] != strings.ToLower(m[1]) || strings.Contains(m[1], "_")

		switch {
		case isVariable:
			c.addError(n, "%q is not a provider, and the Collector rejects it too; for a default, write ${env:%[1]s:-default}", m[1])
		case isOtherProvider || isNested:
			c.addError(n, "divvy expands only ${env:NAME}, ${env:NAME:-default} and ${file:PATH}, without nesting")
		}
	}

	for _, child := range n.Content {
		c.checkProviders(child)
	}
}
