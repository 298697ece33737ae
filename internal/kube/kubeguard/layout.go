package kubeguard

import (
	"cmp"
	"maps"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
)

// A layout locates the quantities in a Go type. It is nil for a type without any. A pointer or
// slice has the layout of its elements.
type layout struct {
	isQuantity bool
	values     *layout                      // of a map
	byName     map[string]*layout           // fields in JSON
	byNumber   map[protowire.Number]*layout // fields in protobuf
}

// A layoutCache has the layouts of the types that were decoded so far, and of their parts.
type layoutCache struct {
	mu     sync.Mutex // guards the field below
	byType map[reflect.Type]*layout
}

var layouts = layoutCache{byType: map[reflect.Type]*layout{
	reflect.TypeFor[resource.Quantity](): {isQuantity: true},
}}

// buildLocked returns the layout of t. The caller must hold mu.
func (c *layoutCache) buildLocked(t reflect.Type) *layout {
	l, ok := c.byType[t]
	if ok {
		return l
	}
	c.byType[t] = nil // ends a recursion; no recursive type of the API has a quantity
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		l = c.buildLocked(t.Elem())
	case reflect.Map:
		if values := c.buildLocked(t.Elem()); values != nil {
			l = &layout{values: values, byNumber: map[protowire.Number]*layout{2: values}}
		}
	case reflect.Struct:
		l = c.buildStructLocked(t)
	}
	c.byType[t] = l
	return l
}

// buildStructLocked reads the tags `json:"NAME,…" protobuf:"bytes,NUMBER,…"`. The caller must hold
// mu.
func (c *layoutCache) buildStructLocked(t reflect.Type) *layout {
	l := &layout{byName: map[string]*layout{}, byNumber: map[protowire.Number]*layout{}}
	for field := range t.Fields() {
		child := c.buildLocked(field.Type)
		if child == nil {
			continue
		}
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name == "" && field.Anonymous {
			maps.Copy(l.byName, child.byName)
		} else {
			l.byName[cmp.Or(name, field.Name)] = child
		}
		if parts := strings.Split(field.Tag.Get("protobuf"), ","); len(parts) > 1 {
			number, _ := strconv.ParseInt(parts[1], 10, 32)
			l.byNumber[protowire.Number(number)] = child
		}
	}
	if len(l.byName) == 0 {
		return nil
	}
	return l
}

// A decodeTarget has the arguments of Decode that select a type. Both may be nil.
type decodeTarget struct {
	defaults *schema.GroupVersionKind
	into     runtime.Object
}

// findLayout returns the layout of the type into which the serializers decode data that declares
// the given type. They complete a missing kind or version from defaults, and then from into.
func (t decodeTarget) findLayout(declared schema.GroupVersionKind) *layout {
	var fallbacks []schema.GroupVersionKind
	if t.defaults != nil {
		fallbacks = append(fallbacks, *t.defaults)
	}
	if t.into != nil {
		kinds, _, _ := scheme.Scheme.ObjectKinds(t.into) // none for a type that is not built in
		fallbacks = append(fallbacks, kinds...)
	}
	for _, f := range fallbacks {
		if declared.Kind = cmp.Or(declared.Kind, f.Kind); declared.Version == "" {
			declared.Group, declared.Version = f.Group, f.Version
		}
	}
	typ, ok := scheme.Scheme.AllKnownTypes()[declared]
	if !ok {
		return nil
	}
	layouts.mu.Lock()
	defer layouts.mu.Unlock()
	return layouts.buildLocked(typ)
}
