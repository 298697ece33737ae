package graph

import (
	"reflect"
	"sync"
)

// Equal reports whether two evaluated values are equivalent for a component. Configuration data is
// compared deeply. Stateful objects, such as sinks, are compared by identity and never
// dereferenced, because they may change concurrently.
func Equal(a, b any) bool { return equal(reflect.ValueOf(a), reflect.ValueOf(b)) }

func equal(a, b reflect.Value) bool {
	if !a.IsValid() || !b.IsValid() {
		return a.IsValid() == b.IsValid()
	}
	if a.Type() != b.Type() {
		return false
	}

	switch a.Kind() {
	case reflect.Pointer:
		return equalPointers(a, b)
	case reflect.Interface:
		return equal(a.Elem(), b.Elem())
	case reflect.Struct:
		for i := range a.NumField() {
			if !equal(a.Field(i), b.Field(i)) {
				return false
			}
		}
		return true
	case reflect.Slice:
		if a.IsNil() != b.IsNil() || a.Len() != b.Len() {
			return false
		}
		return a.UnsafePointer() == b.UnsafePointer() || equalElements(a, b)
	case reflect.Array:
		return equalElements(a, b)
	case reflect.Map:
		return equalMaps(a, b)
	case reflect.Func:
		return a.IsNil() && b.IsNil()
	default:
		return a.Equal(b)
	}
}

// equalPointers dereferences only pointers to plain data.
func equalPointers(a, b reflect.Value) bool {
	if a.UnsafePointer() == b.UnsafePointer() {
		return true
	}
	if a.IsNil() || b.IsNil() || !isPlainData(a.Type().Elem()) {
		return false
	}
	return equal(a.Elem(), b.Elem())
}

func equalElements(a, b reflect.Value) bool {
	for i := range a.Len() {
		if !equal(a.Index(i), b.Index(i)) {
			return false
		}
	}
	return true
}

func equalMaps(a, b reflect.Value) bool {
	if a.IsNil() != b.IsNil() || a.Len() != b.Len() {
		return false
	}

	for it := a.MapRange(); it.Next(); {
		other := b.MapIndex(it.Key())
		if !other.IsValid() || !equal(it.Value(), other) {
			return false
		}
	}
	return true
}

// plainDataTypes caches the results of isPlainData, which depend only on the type.
var plainDataTypes sync.Map // reflect.Type -> bool

// isPlainData reports whether values of type t are configuration data, which is safe to compare
// deeply: a struct with alloy tags, or a type without locks, channels, functions and interfaces,
// such as url.URL.
func isPlainData(t reflect.Type) bool {
	if known, ok := plainDataTypes.Load(t); ok {
		return known.(bool)
	}

	p := isPlainType(t, map[reflect.Type]bool{})
	plainDataTypes.Store(t, p)
	return p
}

func isPlainType(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return true
	}
	seen[t] = true

	switch t.Kind() {
	case reflect.Chan, reflect.Func, reflect.Interface, reflect.UnsafePointer, reflect.Uintptr:
		return false
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return isPlainType(t.Elem(), seen)
	case reflect.Map:
		return isPlainType(t.Key(), seen) && isPlainType(t.Elem(), seen)
	case reflect.Struct:
		return isPlainStruct(t, seen)
	default:
		return true
	}
}

func isPlainStruct(t reflect.Type, seen map[reflect.Type]bool) bool {
	if t.PkgPath() == "sync" || t.PkgPath() == "sync/atomic" {
		return false
	}

	for f := range t.Fields() {
		if _, tagged := f.Tag.Lookup("alloy"); tagged {
			return true
		}
	}

	for f := range t.Fields() {
		if !isPlainType(f.Type, seen) {
			return false
		}
	}
	return true
}
