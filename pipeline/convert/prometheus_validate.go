package convert

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/diag"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/discovery"
	yamlv2 "go.yaml.in/yaml/v2"
	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// validatePrometheus returns all errors for which Prometheus rejects a configuration. It uses
// Prometheus' own loader, which stops at the first error and rarely reports a position, so each
// part is loaded separately.
func validatePrometheus(root *yaml.Node, l sourceLines) diag.Diagnostics {
	root = withoutUnsupportedDiscovery(root)
	c := checker{l}
	whole := reflect.TypeFor[config.Config]()
	if tryDecode(root, whole) == nil {
		return nil
	}

	found := append(c.checkChildren("", root, whole), c.checkUniqueNames(root, "scrape_configs", "job_name")...)
	found = append(found, c.checkUniqueNames(root, "remote_write", "name")...)
	found = append(found, c.checkWithGlobals(root, "scrape_configs", reflect.TypeFor[config.ScrapeConfig]())...)
	found = append(found, c.checkWithGlobals(root, "remote_write", reflect.TypeFor[config.RemoteWriteConfig]())...)

	if found == nil {
		found = diag.Diagnostics{c.locateError("", root, func() error { return tryDecode(root, whole) })}
	}
	return graph.Sort(found)
}

// withoutUnsupportedDiscovery returns root without the discovery types that this build lacks and
// therefore cannot validate.
func withoutUnsupportedDiscovery(root *yaml.Node) *yaml.Node {
	known := settingsOf(reflect.TypeFor[config.ScrapeConfig]())
	out := withoutKeys(root, "scrape_configs")
	for key, value := range mappingPairs(root) {
		if key.Value != "scrape_configs" {
			continue
		}

		jobs := *value
		jobs.Content = nil
		for _, job := range value.Content {
			var unsupported []string
			for key := range mappingPairs(job) {
				_, isKnown := known[key.Value]
				if isKnown || !strings.HasSuffix(key.Value, "_sd_configs") {
					continue
				}
				if graph.DidYouMean(key.Value, slices.Collect(maps.Keys(known))) == "" {
					unsupported = append(unsupported, key.Value)
				}
			}
			if len(unsupported) > 0 {
				job = withoutKeys(job, unsupported...)
			}
			jobs.Content = append(jobs.Content, job)
		}
		out.Content = append(out.Content, key, &jobs)
	}
	return out
}

// tryDecode decodes n as type t like Prometheus, and returns only the error.
func tryDecode(n *yaml.Node, t reflect.Type) error {
	n = withExplicitNulls(n)
	fillRegions(n, t)
	text, err := yaml.Marshal(n)
	if err != nil {
		return err
	}

	err = yamlv2.UnmarshalStrict(text, reflect.New(t).Interface())
	if err == nil || t.Name() == "" {
		return err
	}

	// See simplifyError.
	return errors.New(strings.ReplaceAll(err.Error(), "into "+t.String(), "into "+t.Kind().String()))
}

// withExplicitNulls returns a copy of n in which nulls are spelled out, because the encoder
// writes an implicit null in a flow mapping as an empty string.
func withExplicitNulls(n *yaml.Node) *yaml.Node {
	out := *n
	if n.Kind == yaml.ScalarNode && n.Tag == "!!null" {
		out.Value = "null"
	}

	out.Content = make([]*yaml.Node, len(n.Content))
	for i, child := range n.Content {
		out.Content[i] = withExplicitNulls(child)
	}
	return &out
}

// settingsOf returns the types of the settings that a struct is read from.
func settingsOf(t reflect.Type) map[string]reflect.Type {
	// The library decodes a struct with discovery through a generated one that has a field for each
	// type of discovery. Generating it panics for some other structs.
	if _, hasDiscovery := t.FieldByName("ServiceDiscoveryConfigs"); hasDiscovery {
		_ = discovery.UnmarshalYAMLWithInlineConfigs(reflect.New(t).Interface(), func(v any) error {
			t = reflect.TypeOf(v).Elem()
			return errors.New("stop before decoding")
		})
	}

	out := map[string]reflect.Type{}
	for f := range t.Fields() {
		name, option, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		switch {
		case !f.IsExported() || name == "-":
		case strings.Contains(option, "inline") && f.Type.Kind() == reflect.Struct:
			maps.Copy(out, settingsOf(f.Type))
		case strings.Contains(option, "inline"): // any name
		case name == "":
			out[strings.ToLower(f.Name)] = f.Type
		default:
			out[name] = f.Type
		}
	}
	return out
}

// A checker locates the errors in a Prometheus configuration.
type checker struct{ lines sourceLines }

// checkValue returns an error for each of the smallest invalid parts of n as type t. n is the
// setting name or a part of it.
func (c checker) checkValue(name string, n *yaml.Node, t reflect.Type) diag.Diagnostics {
	if tryDecode(n, t) == nil {
		return nil
	}
	if found := c.checkChildren(name, n, t); found != nil {
		return found
	}
	return diag.Diagnostics{c.locateError(name, n, func() error { return tryDecode(n, t) })}
}

// checkChildren checks each setting or item of n.
func (c checker) checkChildren(name string, n *yaml.Node, t reflect.Type) (found diag.Diagnostics) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}

	switch {
	case n.Kind == yaml.SequenceNode && t.Kind() == reflect.Slice:
		for _, item := range n.Content {
			found = append(found, c.checkValue(name, item, t.Elem())...)
		}
	case n.Kind == yaml.MappingNode && t.Kind() == reflect.Map:
		for key, value := range mappingPairs(n) {
			found = append(found, c.checkValue(key.Value, value, t.Elem())...)
		}
	case n.Kind == yaml.MappingNode && t.Kind() == reflect.Struct:
		known := settingsOf(t)
		if len(known) == 0 {
			return nil
		}
		for key, value := range mappingPairs(n) {
			if inner, ok := known[key.Value]; ok {
				found = append(found, c.checkValue(key.Value, value, inner)...)
			} else {
				suggestion := graph.DidYouMean(key.Value, slices.Collect(maps.Keys(known)))
				found = append(found, c.lines.newError(key, "unknown setting %q%s", key.Value, suggestion))
			}
		}
	}
	return found
}

// checkWithGlobals checks each item of a list together with the global settings that it inherits.
// Items that are invalid on their own are left to checkValue.
func (c checker) checkWithGlobals(root *yaml.Node, list string, t reflect.Type) (found diag.Diagnostics) {
	var global []*yaml.Node
	if n := get(root, "global"); n != nil && tryDecode(n, reflect.TypeFor[config.GlobalConfig]()) == nil {
		global = []*yaml.Node{newScalar("global", n), n}
	}

	for _, item := range listOf(get(root, list)) {
		one := &yaml.Node{Kind: yaml.MappingNode, Content: slices.Concat(global, []*yaml.Node{
			newScalar(list, item), {Kind: yaml.SequenceNode, Content: []*yaml.Node{item}},
		})}
		validate := func() error { return tryDecode(one, reflect.TypeFor[config.Config]()) }
		if tryDecode(item, t) == nil && validate() != nil {
			found = append(found, c.locateError(list, item, validate))
		}
	}
	return found
}

// checkUniqueNames returns an error for each item of a list with a duplicate name.
func (c checker) checkUniqueNames(root *yaml.Node, list, name string) (found diag.Diagnostics) {
	first := map[string]int{}
	for _, item := range listOf(get(root, list)) {
		switch n := get(item, name); {
		case n == nil || n.Value == "":
		case first[n.Value] > 0:
			where := c.lines.formatLocation(first[n.Value], n.Line)
			found = append(found,
				c.lines.newError(n, "%s %q is already used in %s; choose a unique name", name, n.Value, where))
		default:
			first[n.Value] = n.Line
		}
	}
	return found
}

// locateError returns the error of validate at the smallest part of n whose removal fixes it, or
// else at n.
func (c checker) locateError(name string, n *yaml.Node, validate func() error) diag.Diagnostic {
	message := simplifyError(name, validate())

	at := n
	for next := n; next != nil; {
		at = next
		next = nil
		step := 1
		if at.Kind == yaml.MappingNode {
			step = 2
		}

		for i := len(at.Content) - step; i >= 0; i -= step {
			all := at.Content
			at.Content = slices.Concat(all[:i], all[i+step:])
			stillFails := validate() != nil
			at.Content = all
			if stillFails {
				continue
			}

			next = all[i+step-1]
			if next.Kind == yaml.ScalarNode {
				return c.lines.newError(all[i], "%s", message)
			}
			break
		}
	}
	return c.lines.newError(at, "%s", message)
}

// Type errors of the YAML library, and descriptions of the Go types in them.
var (
	wrongType        = regexp.MustCompile("^cannot unmarshal !!\\w+(?: `(.*)`)? into (.+)$")
	typeDescriptions = []struct{ prefix, word string }{
		{"[]", "a list"},
		{"slice", "a list"},
		{"int", "a whole number"},
		{"uint", "a whole number that is not negative"},
		{"float", "a number"},
		{"bool", "true or false"},
		{"string", "text"},
	}
)

// simplifyError rewrites a decoding error for the setting name without Go's type names.
func simplifyError(name string, err error) string {
	text := strings.TrimPrefix(err.Error(), "yaml: unmarshal errors:\n")
	text, _, _ = strings.Cut(strings.TrimPrefix(text, "yaml: "), "\n")
	if m := yamlErrorLine.FindStringSubmatch(text); m != nil {
		text = m[2]
	}

	m := wrongType.FindStringSubmatch(text)
	if m == nil {
		return text
	}

	expected := "a mapping, with a name and a colon before each value"
	for _, t := range typeDescriptions {
		if strings.HasPrefix(m[2], t.prefix) {
			expected = t.word
			break
		}
	}
	if m[1] != "" {
		expected += fmt.Sprintf(", not %q", m[1])
	}
	return fmt.Sprintf("%s must be %s", name, expected)
}
