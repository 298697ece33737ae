package convert

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// writeResourceActions writes the processor resource as the body of otelcol.processor.transform.
func (c *otelcolConverter) writeResourceActions(in *instance) {
	c.checkKeys(in.settings, "attributes")

	var statements []string
	for _, action := range listOf(get(in.settings, "attributes")) {
		statements = append(statements, c.markOrigin(action)+c.convertAction(action))
	}

	for signal := range in.outputs { // a processor has one
		fmt.Fprintf(&c.out, "%s_statements {\ncontext = \"resource\"\nstatements = [%s]\n}\n",
			strings.TrimSuffix(signal, "s"), joinElements(statements))
	}
}

// convertAction returns the expression for the OTTL statement that equals an action.
func (c *otelcolConverter) convertAction(n *yaml.Node) string {
	key := get(n, "key")
	value := get(n, "value")
	source := get(n, "from_attribute")
	action := strings.ToLower(getText(n, "action", ""))
	condition, sets := map[string]string{
		"insert": " where resource.attributes[%[1]q] == nil",
		"update": " where resource.attributes[%[1]q] != nil",
		"upsert": "",
	}[action]

	switch pattern := get(n, "pattern"); {
	case action == "delete" && key == nil && pattern != nil:
		return c.formatStatement("delete_matching_keys(resource.attributes, %q)", pattern)
	case key == nil || len(withoutKeys(n, "key", "action", "value", "from_attribute").Content) > 0:
	case action == "delete":
		return c.formatStatement("delete_key(resource.attributes, %q)", key)
	case sets && source != nil:
		condition = " where resource.attributes[%[2]q] != nil" + strings.Replace(condition, "where", "and", 1)
		return c.formatStatement("set(resource.attributes[%[1]q], resource.attributes[%[2]q])"+condition, key, source)
	case sets && value != nil && slices.Contains([]string{"!!int", "!!float", "!!bool"}, value.Tag):
		literal := c.convertScalar(value, reflect.TypeFor[any]())
		return c.formatStatement("set(resource.attributes[%[1]q], "+literal+")"+condition, key)
	case sets && value != nil && value.Kind == yaml.ScalarNode:
		return c.formatStatement("set(resource.attributes[%[1]q], %[2]q)"+condition, key, value)
	}

	c.addError(n, "divvy converts the actions delete, and insert, update and upsert with value or from_attribute; "+
		"use the processor transform for others")
	return `""`
}

// formatStatement returns an expression for fmt.Sprintf with texts that may refer to variables.
func (c *otelcolConverter) formatStatement(format string, texts ...*yaml.Node) string {
	expressions := []string{strconv.Quote(format)}
	literals := []any{}
	for _, n := range texts {
		expression := c.quote(n.Value)
		if literal, err := strconv.Unquote(expression); err == nil {
			literals = append(literals, literal)
		}
		expressions = append(expressions, expression)
	}

	if len(literals) == len(texts) {
		return strconv.Quote(fmt.Sprintf(format, literals...))
	}
	return "string.format(" + strings.Join(expressions, ", ") + ")"
}
