package assist

import (
	"reflect"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// Types are compared as in validation: a sample value of one type is converted to the other. A nil
// sample stands for an unknown type.

// An expectation describes the values that are valid at a place. The zero value accepts all.
type expectation struct {
	typ      reflect.Type      // of the argument or parameter
	brackets []outline.Bracket // the lists and objects between that and the place
}

// accepts reports whether a value of the sample's type is valid.
func (e expectation) accepts(sample any) bool {
	if e.typ == nil || sample == nil {
		return true
	}

	for _, b := range slices.Backward(e.brackets) {
		if b.Role == outline.List {
			sample = []any{sample}
		} else {
			sample = map[string]any{b.Key: sample}
		}
	}
	return graph.Accepts(e.typ, sample)
}

// enter returns the expectation inside a bracket.
func (e expectation) enter(b outline.Bracket) expectation {
	returnsArgument := slices.Contains([]string{"array.concat", "concat", "coalesce"}, b.Function)

	switch {
	case b.Role == outline.List, b.Role == outline.Object:
		return expectation{e.typ, append(slices.Clone(e.brackets), b)}
	case b.Role == outline.Group, returnsArgument:
		return e
	case b.Role == outline.Call:
		return expectation{typ: findParameterType(b.Function, b.Position)}
	}
	return expectation{typ: reflect.TypeFor[string]()} // an index is a string or a number
}

// sample returns a value that e accepts, or nil if its type is not known.
func (e expectation) sample() any {
	if e.typ == nil {
		return nil
	}
	if e.accepts(sampleText) {
		return sampleText
	}

	t := e.typ
	for range e.brackets {
		if t.Kind() != reflect.Slice && t.Kind() != reflect.Map {
			return nil
		}
		t = t.Elem()
	}
	return newSample(t).Interface()
}

// sampleResult returns a sample of the value of a function or a constant.
func sampleResult(name string) any {
	switch {
	case isConstant(name), name == "string.format":
		return sampleText
	case strings.HasPrefix(name, "array."):
		return []any{}
	}

	if t := findSignature(name); t != nil {
		return newSample(t.Out(0)).Interface()
	}
	return nil
}

func isConstant(name string) bool {
	return name == "module_path" || strings.HasPrefix(name, "constants.")
}

// findSignature returns the type of a function, or nil if that does not show its parameters.
func findSignature(function string) reflect.Type {
	value, _ := evaluate(function, nil)
	t := reflect.TypeOf(value)

	// The library has a named type for the functions that check their arguments themselves.
	if t == nil || t.Kind() != reflect.Func || t.Name() != "" {
		return nil
	}
	return t
}

func findParameterType(function string, position int) reflect.Type {
	t := findSignature(function)
	switch {
	case t == nil:
		return nil
	case t.IsVariadic() && position >= t.NumIn()-1:
		return t.In(t.NumIn() - 1).Elem()
	case position < t.NumIn():
		return t.In(position)
	}
	return nil
}

// sampleText converts to a number, so that it is rejected only where every string is.
const sampleText = "1"

// newSample returns a value of type t. Lists and maps have an element, because empty ones convert
// to any other list or map.
func newSample(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	switch t.Kind() {
	case reflect.String:
		v.SetString(sampleText)
	case reflect.Slice:
		v.Set(reflect.Append(v, newSample(t.Elem())))
	case reflect.Map:
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(newSample(t.Key()), newSample(t.Elem()))
	}
	return v
}
