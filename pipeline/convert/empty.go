package convert

import (
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"
)

var zeroAmount = regexp.MustCompile(`^(0+[A-Za-z]{0,3})?$`)

// isZero reports whether n is an empty string or an amount of zero, such as 0 or 0s.
func isZero(n *yaml.Node) bool {
	return n != nil && n.Kind == yaml.ScalarNode && zeroAmount.MatchString(n.Value)
}

// withoutZero returns n without the named settings that are zero. It is for settings in which zero
// selects the default in the original program.
func withoutZero(n *yaml.Node, names ...string) *yaml.Node {
	for _, name := range names {
		if isZero(get(n, name)) {
			n = withoutKeys(n, name)
		}
	}
	return n
}

// dropZero is withoutZero for settings in which zero is not usable. It reports each of them.
func (w *writer) dropZero(n *yaml.Node, names ...string) *yaml.Node {
	for _, name := range names {
		if value := get(n, name); isZero(value) {
			w.addNote(value, "%s is zero or empty, which is not usable: the result uses the default", name)
		}
	}
	return withoutZero(n, names...)
}

// blocksWithOptionalSettings are blocks whose required arguments are optional in the source.
var blocksWithOptionalSettings = []string{"filter", "managed_identity", "sdk"}

// writeMissingArguments writes an empty value for each required argument of a block that n lacks.
func (w *writer) writeMissingArguments(block field, n *yaml.Node) {
	if !slices.Contains(blocksWithOptionalSettings, block.name) {
		return
	}

	fields := fieldsOf(block.t)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		switch f := fields[name]; {
		case !f.required || get(n, name) != nil:
		case f.t.Kind() == reflect.Slice:
			fmt.Fprintf(&w.out, "%s = []\n", name)
		default:
			fmt.Fprintf(&w.out, "%s = \"\"\n", name)
		}
	}
}
