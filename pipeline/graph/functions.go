package graph

import (
	"fmt"
	"maps"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/grafana/alloy/syntax/vm"
	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/base/charset"
)

// ownFunctions replace parts of the standard library.
var ownFunctions = func() Vars {
	strings := cloneNamespace("string")
	strings["format"] = formatValues

	encoding := cloneNamespace("encoding")
	encoding["from_json"] = explainErrors(encoding["from_json"].(decodeFunc), false)
	encoding["from_yaml"] = explainErrors(decodeYAML, true)

	return Vars{
		"string":      strings,
		"format":      formatValues,
		"encoding":    encoding,
		"json_decode": encoding["from_json"],
		"yaml_decode": encoding["from_yaml"],
	}
}()

func cloneNamespace(name string) map[string]any {
	functions, _ := stdlib.Lookup(name)
	return maps.Clone(functions.(map[string]any))
}

type decodeFunc = func(source string) (any, error)

// decodeYAML is encoding.from_yaml. The language has no dates, and its objects have only strings as keys,
// so both are read as they are written.
func decodeYAML(source string) (value any, err error) {
	var root yaml.Node
	if err := yaml.Unmarshal([]byte(source), &root); err != nil {
		return nil, err
	}

	tagAsStrings(&root)
	err = root.Decode(&value)
	return value, err
}

// tagAsStrings changes the type of the dates and keys below n.
func tagAsStrings(n *yaml.Node) {
	for i, child := range n.Content {
		isKey := n.Kind == yaml.MappingNode && i%2 == 0 && child.Kind == yaml.ScalarNode
		if child.Tag == "!!timestamp" || (isKey && child.Tag != "!!merge") {
			child.Tag = "!!str"
		}
		tagAsStrings(child)
	}
}

// explainErrors returns a decoder whose errors name invisible and look-alike characters.
func explainErrors(decode decodeFunc, isYAML bool) decodeFunc {
	return func(source string) (any, error) {
		value, err := decode(source)
		return value, charset.ExplainError([]byte(source), isYAML, err)
	}
}

// newScope returns the scope with vars and all functions.
func newScope(vars Vars) *vm.Scope {
	all := maps.Clone(ownFunctions)
	maps.Copy(all, vars)
	return vm.NewScope(all)
}

// formatValues is string.format. The library's function prints the content of a file as a Go struct.
// The result is a secret if such a content is one.
func formatValues(format string, values ...any) any {
	isSecret := false
	for i, v := range values {
		if content, ok := v.(alloytypes.OptionalSecret); ok {
			values[i] = content.Value
			isSecret = isSecret || content.IsSecret
		}
	}

	result := fmt.Sprintf(format, values...)
	if isSecret {
		return alloytypes.Secret(result)
	}
	return result
}

// ListFunctions returns the functions and namespaces of the standard library that the block of n uses. A
// variable with the same name replaces one.
func (n *Node) ListFunctions() Vars { return n.functions }

// addFunction records that n uses a name of the standard library.
func (n *Node) addFunction(name string) {
	if n.functions == nil {
		n.functions = Vars{}
	}
	n.functions[name], _ = vm.NewScope(ownFunctions).Lookup(name)
}
