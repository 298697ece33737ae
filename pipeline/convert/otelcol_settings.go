package convert

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// An argument is a field with its key in the Collector's configuration.
type argument struct {
	field
	key string // nested keys are joined with "::"; empty: the block's settings are in its parent
}

// listArguments returns the arguments of a struct, or of a list of them.
func listArguments(t reflect.Type) (list []argument) {
	fields := fieldsOf(t)
	for t.Kind() != reflect.Struct {
		t = t.Elem()
	}

	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("alloy"), ",")
		if options == "squash" { // only arguments that the Collector lacks are shared in this way
			continue
		}

		key, ok := f.Tag.Lookup("collector")
		if !ok {
			key = name
		}

		isBareStatements := name == "statements" && key == ""
		isOnlyInLanguage := name == "output" || name == "debug_metrics" || name == "collector_compatibility"
		if !isOnlyInLanguage && !isBareStatements {
			list = append(list, argument{fields[name], key})
		}
	}
	return list
}

// writeSettings writes a mapping as the body of a block of type t. path names the component and
// the enclosing blocks.
func (c *otelcolConverter) writeSettings(n *yaml.Node, t reflect.Type, path string) {
	if n.Kind != yaml.MappingNode && n.Tag != "!!null" {
		c.addError(n, "the settings of %s must be a mapping", strings.ReplaceAll(path, " ", " > "))
		return
	}

	c.checkCombinations(n, path)
	rest, known := c.writeArguments(adaptSettings(n, path), t, path)

	kind, _, _ := strings.Cut(path, " ")
	for key, value := range mappingPairs(rest) {
		switch {
		case c.applyDecision(key, value, path):
		case hasKey(c.kinds["otelcol."+kind], key.Value):
			c.addError(key, "%s belongs to another level of this component; check its indentation", key.Value)
		default:
			c.rejectUnknown(key, path, known)
		}
	}
}

// hasKey reports whether a block or one inside it has a key.
func hasKey(t reflect.Type, key string) bool {
	return slices.ContainsFunc(listArguments(t), func(a argument) bool {
		if strings.HasSuffix("::"+a.key, "::"+key) {
			return true
		}
		return a.block && hasKey(a.t, key)
	})
}

// writeArguments returns the settings that t does not have, and the keys that it has.
func (c *otelcolConverter) writeArguments(
	n *yaml.Node, t reflect.Type, path string,
) (rest *yaml.Node, known []string) {
	arguments := listArguments(t)
	findArgument := func(key string) int {
		return slices.IndexFunc(arguments, func(a argument) bool { return a.key == key })
	}

	for _, a := range arguments {
		known = append(known, a.key)
	}

	rest = &yaml.Node{Kind: yaml.MappingNode}
	for key, value := range mappingPairs(c.flattenSettings(n, known, path)) {
		i := findArgument(key.Value)
		if i < 0 {
			rest.Content = append(rest.Content, key, value)
			continue
		}

		switch a := arguments[i]; {
		case a.block:
			c.writeBlocks(a, key, value, path+" "+a.name)
		case value.Tag != "!!null":
			fmt.Fprintf(&c.out, "%s%s = %s\n", c.markOrigin(key), a.name, c.convertArgument(a, value))
		}
	}

	if i := findArgument(""); i >= 0 {
		c.out.WriteString(arguments[i].name + " {\n")
		var inner []string
		rest, inner = c.writeArguments(rest, arguments[i].t, path+" "+arguments[i].name)
		known = append(inner, known...)
		c.out.WriteString("}\n")
	}
	return rest, known
}

// writeBlocks writes one block, or one for each item of a list.
func (c *otelcolConverter) writeBlocks(a argument, key, value *yaml.Node, path string) {
	items := []*yaml.Node{value}
	if a.t.Kind() == reflect.Slice {
		items = listBlockItems(value, path)
	} else if value.Tag == "!!null" && !isEnabledByNull(path) {
		return
	}

	for _, item := range items {
		c.out.WriteString(c.markOrigin(key) + a.name + " {\n")
		c.writeSettings(item, a.t, path)
		c.out.WriteString("}\n")
	}
}

// convertArgument returns the expression for the value of an attribute.
func (c *otelcolConverter) convertArgument(a argument, n *yaml.Node) string {
	t := a.t
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}

	isText := t.Kind() == reflect.String && n.Kind == yaml.ScalarNode
	mayBeNumber := n.Tag == "!!int" || strings.HasSuffix(n.Value, "}")
	switch {
	case n.Tag == negationTag:
		return c.negate(n.Content[0])
	case t.Name() == "Handler":
		return c.convertHandler(n)
	case t.Kind() == reflect.Interface && len(n.Value) > 2 && collectorReference.FindString(n.Value) == n.Value:
		c.addNote(n, "%s is always text here; for a number or a boolean, wrap it in encoding.from_yaml", a.key)
	case isText && strings.HasSuffix(a.key, "_mib"):
		return c.quote(n.Value + "MiB")
	case isText && strings.HasSuffix(a.key, "_size") && mayBeNumber:
		return c.quote(n.Value + "B")
	}
	return c.convertValue(n, t)
}

// convertHandler returns the expression for the extension that n names.
func (c *otelcolConverter) convertHandler(n *yaml.Node) string {
	in := c.findExtension(n)
	if in == nil {
		return "null"
	}

	if !slices.Contains(c.instances, in) {
		c.instances = append(c.instances, in)
	}
	return in.kind + "." + in.label + ".handler"
}

// findExtension returns the extension that n names, or nil after reporting an error. The extension
// counts as used, but this does not make it a component of the result.
func (c *otelcolConverter) findExtension(n *yaml.Node) *instance {
	if n.Kind == yaml.MappingNode {
		c.checkSettings(n, "auth", "authenticator")
	}

	count := len(c.instances)
	in := c.findInstance("extensions", cmp.Or(get(n, "authenticator"), n), "")
	c.instances = c.instances[:count]
	return in
}

// writeRenamed writes the settings of n that are keys of names, as the arguments of t that they map to.
func (c *otelcolConverter) writeRenamed(n *yaml.Node, t reflect.Type, names map[string]string) {
	for key, value := range mappingPairs(n) {
		if name := names[key.Value]; name != "" {
			c.writeAttribute(t, name, value)
		}
	}
}

// writeAttribute writes an argument of t, unless value is absent or null.
func (c *otelcolConverter) writeAttribute(t reflect.Type, name string, value *yaml.Node) {
	if value != nil && value.Tag != "!!null" {
		fmt.Fprintf(&c.out, "%s%s = %s\n", c.markOrigin(value), name, c.convertValue(value, fieldsOf(t)[name].t))
	}
}

// getSet is like get, but returns nil for a null or an empty string.
func getSet(n *yaml.Node, name string) *yaml.Node {
	value := get(n, name)
	if value == nil || value.Tag == "!!null" {
		return nil
	}
	if value.Kind == yaml.ScalarNode && value.Value == "" {
		return nil
	}
	return value
}

// isTrue reports whether n is the literal true.
func isTrue(n *yaml.Node) bool { return n != nil && strings.EqualFold(n.Value, "true") }

// convertValue returns the expression for a value of type t. The language reports a wrong type.
func (c *otelcolConverter) convertValue(n *yaml.Node, t reflect.Type) string {
	element := reflect.TypeFor[any]()
	if t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		element = t.Elem()
	}

	var parts []string
	switch {
	case n.Kind == yaml.ScalarNode:
		return c.markOrigin(n) + c.convertScalar(n, t)
	case n.Kind == yaml.MappingNode:
		for key, value := range mappingPairs(n) {
			parts = append(parts, fmt.Sprintf("%q = %s", key.Value, c.convertValue(value, element)))
		}
	case t.Kind() == reflect.Map: // headers may be a list
		for _, item := range n.Content {
			c.checkSettings(item, "headers", "name", "value")
			name := getText(item, "name", "")
			value := getText(item, "value", "")
			parts = append(parts, fmt.Sprintf("%q = %s", name, c.quote(value)))
		}
	default:
		for _, item := range n.Content {
			parts = append(parts, c.convertValue(item, element))
		}
		return "[" + joinElements(parts) + "]"
	}
	return "{" + joinElements(parts) + "}"
}

// joinElements puts the elements of a long list on separate lines.
func joinElements(parts []string) string {
	if line := strings.Join(parts, ", "); len(line) <= 100 {
		return line
	}
	return "\n" + strings.Join(parts, ",\n") + ",\n"
}

func (c *otelcolConverter) convertScalar(n *yaml.Node, t reflect.Type) string {
	isDuration := t == reflect.TypeFor[time.Duration]()
	var value any
	_ = n.Decode(&value) // an invalid scalar stays text

	switch {
	case isDuration && n.Tag == "!!int":
		return strconv.Quote(n.Value + "ns")
	case isDuration, t.Kind() == reflect.String, t.Kind() == reflect.Struct: // a struct is a secret
		return c.quote(n.Value)
	case t.Kind() == reflect.Slice && strings.HasPrefix(n.Value, "${"): // the variable may have a list such as [a, b]
		return fmt.Sprintf(`string.split(string.replace(string.trim(string.replace(%s, "\"", ""), "[] "), ", ", ","), ",")`,
			c.quote(n.Value))
	case t.Kind() == reflect.Slice: // the Collector splits text at commas
		return "string.split(" + c.quote(n.Value) + `, ",")`
	case t.Kind() != reflect.Interface && strings.HasPrefix(n.Value, "${"):
		return "encoding.from_yaml(" + c.quote(n.Value) + ")"
	case n.Tag == "!!null":
		return "null"
	}

	switch v := value.(type) {
	case bool, int, uint64:
		return fmt.Sprint(v)
	case float64:
		if v == math.Trunc(v) && !math.IsInf(v, 0) {
			return strconv.FormatFloat(v, 'f', 1, 64)
		}
		return c.formatUnmarked(n, reflect.TypeFor[float64]())
	}
	return c.quote(n.Value)
}
