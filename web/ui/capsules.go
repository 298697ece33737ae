package ui

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax"

	"github.com/divvy-collector/divvy/pipeline"
)

// A capsuleRef identifies a capsule, an opaque value such as a receiver, by the expression that
// refers to it in the configuration.
type capsuleRef struct {
	ID   string // the component to link to; "" for no link
	Text string // such as prometheus.remote_write.store.receiver
}

// A capsuleExport is a component and the name under which it exports a capsule.
type capsuleExport struct{ id, module, local, name string }

// indexExports maps each capsule to the components that export it.
func indexExports(all []pipeline.ComponentState) map[any][]capsuleExport {
	found := map[any][]capsuleExport{}
	for _, c := range all {
		for name, values := range capsulesIn(c.Exports) {
			for _, v := range values {
				found[v] = append(found[v], capsuleExport{c.ID, c.ModuleID, c.LocalID, name})
			}
		}
	}
	return found
}

// argumentCapsules returns the capsules in the arguments of c, by argument name. A capsule that a
// module re-exports has two names; the one that the configuration of c refers to is preferred.
func argumentCapsules(c pipeline.ComponentState, exports map[any][]capsuleExport) map[string][]capsuleRef {
	names := map[string][]capsuleRef{}
	for name, values := range capsulesIn(c.Arguments) {
		for _, v := range values {
			list := slices.Clone(exports[v])
			if len(list) == 0 {
				continue
			}

			slices.SortStableFunc(list, func(a, b capsuleExport) int {
				return cmp.Compare(a.distanceFrom(c), b.distanceFrom(c))
			})
			names[name] = append(names[name], capsuleRef{list[0].id, list[0].local + "." + list[0].name})
		}
	}
	return names
}

// distanceFrom ranks an export as seen from c: referenced components first, then the same module,
// then other modules.
func (e capsuleExport) distanceFrom(c pipeline.ComponentState) int {
	switch {
	case e.module == c.ModuleID && slices.Contains(c.ReferencesTo, e.local):
		return 0
	case e.module == c.ModuleID:
		return 1
	}
	return 2 + len(e.module)
}

// exportedCapsules returns the names of the capsules that c exports.
func exportedCapsules(c pipeline.ComponentState) map[string][]capsuleRef {
	names := map[string][]capsuleRef{}
	for name := range capsulesIn(c.Exports) {
		names[name] = []capsuleRef{{Text: c.LocalID + "." + name}}
	}
	return names
}

// capsulesIn returns the capsules in the top-level fields and lists of v, by name. v is a struct
// with alloy tags or a map.
func capsulesIn(v any) map[string][]any {
	found := map[string][]any{}
	value := reflect.Indirect(reflect.ValueOf(v))

	switch value.Kind() {
	case reflect.Struct:
		for i := range value.NumField() {
			name, _, tagged := strings.Cut(value.Type().Field(i).Tag.Get("alloy"), ",")
			if tagged && value.Field(i).CanInterface() {
				addCapsules(found, name, value.Field(i))
			}
		}
	case reflect.Map:
		for key, item := range value.Seq2() {
			addCapsules(found, key.String(), item)
		}
	}
	return found
}

// addCapsules adds v, or its elements, if they are comparable capsules.
func addCapsules(found map[string][]any, name string, v reflect.Value) {
	for v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if !v.IsValid() {
		return
	}

	if v.Kind() == reflect.Slice && v.Len() <= maxEncodedItems {
		for i := range v.Len() {
			if item := v.Index(i); item.Kind() == reflect.Struct || item.Kind() == reflect.Interface {
				addCapsules(found, name, item)
			}
		}
		return
	}

	_, isCapsule := v.Interface().(syntax.Capsule)
	_, isPrinted := v.Interface().(syntax.ConvertibleIntoCapsule) // as an object, such as a target
	if isCapsule && !isPrinted && v.Comparable() && !v.IsZero() {
		found[name] = append(found[name], v.Interface())
	}
}
