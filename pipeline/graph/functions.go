package graph

import (
	"fmt"
	"maps"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/grafana/alloy/syntax/vm"
)

// ownFunctions replace parts of the standard library.
var ownFunctions = func() Vars {
	library, _ := stdlib.Lookup("string")
	functions := maps.Clone(library.(map[string]any))
	functions["format"] = formatValues
	return Vars{"string": functions, "format": formatValues}
}()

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

	text := fmt.Sprintf(format, values...)
	if isSecret {
		return alloytypes.Secret(text)
	}
	return text
}
