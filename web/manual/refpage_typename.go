package manual

import (
	"cmp"
	"encoding"
	"reflect"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax"
)

// TypeName returns the name of t in the configuration language.
func TypeName(t reflect.Type) string {
	switch {
	case t.Kind() == reflect.Pointer:
		return TypeName(t.Elem())
	case t == reflect.TypeFor[time.Duration]():
		return "duration"
	case t.Implements(reflect.TypeFor[syntax.Capsule]()):
		return cmp.Or(map[string]string{"RuleSet": "rules", "OptionalSecret": "string or secret"}[t.Name()], strings.ToLower(t.Name()))
	case t.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()), reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return "string"
	}
	switch t.Kind() {
	case reflect.Bool:
		return "boolean"
	case reflect.String:
		return "string"
	case reflect.Slice, reflect.Array:
		return "list of " + pluralise(TypeName(t.Elem()))
	case reflect.Map:
		return "map of " + pluralise(TypeName(t.Elem()))
	case reflect.Struct:
		return "object"
	case reflect.Interface:
		return "any"
	}
	return "number"
}

func pluralise(name string) string {
	if first, rest, many := strings.Cut(name, " of "); many {
		return first + "s of " + rest
	}
	return strings.ReplaceAll(name, " or ", "s or ") + "s"
}
