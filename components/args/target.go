package args

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/grafana/alloy/syntax"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Target is a target as an argument or an export. It decodes from an object
// whose values are strings, numbers or booleans, and reads as an object of
// strings: discovery.x.y.targets[0]["__address__"].
//
// Its labels are always valid UTF-8: see telemetry.Text.
//
// Targets compare with ==.
type Target struct{ Target telemetry.Target }

var (
	_ syntax.ConvertibleFromCapsule = (*Target)(nil)
	_ syntax.ConvertibleIntoCapsule = Target{}
)

// Targets returns the labels of each of list.
func Targets(list []Target) []telemetry.Target {
	out := make([]telemetry.Target, len(list))
	for i, t := range list {
		out[i] = t.Target
	}
	return out
}

// ViewTargets is like Targets, but the result shares the memory of list and is read-only. That spares
// each change of a long list a copy.
func ViewTargets(list []Target) []telemetry.Target {
	if len(list) == 0 {
		return nil
	}
	_ = struct{ Target telemetry.Target }(list[0]) // fails to compile if the layouts differ
	return unsafe.Slice(&list[0].Target, len(list))
}

// FromTargets is the inverse of Targets. The result is never nil, so that an
// export of no targets is an empty list and not null.
func FromTargets(list []telemetry.Target) []Target {
	out := make([]Target, len(list))
	for i, t := range list {
		out[i] = Target{toValidUTF8(t)}
	}
	return out
}

// toValidUTF8 returns t with labels that are UTF-8.
func toValidUTF8(t telemetry.Target) telemetry.Target {
	isValid := true
	t.Range(func(l labels.Label) { isValid = isValid && utf8.ValidString(l.Name) && utf8.ValidString(l.Value) })
	if isValid {
		return t
	}

	b := labels.NewScratchBuilder(t.Len())
	t.Range(func(l labels.Label) { b.Add(telemetry.Text(l.Name), telemetry.Text(l.Value)) })
	b.Sort()
	return b.Labels()
}

// AlloyCapsule marks the type as a capsule of the language.
func (Target) AlloyCapsule() {}

// ConvertFrom sets t to the labels of an object. A null value omits the label. Secrets and
// non-scalar values are errors.
func (t *Target) ConvertFrom(src any) error {
	v := reflect.ValueOf(src)
	if v.Kind() != reflect.Map || v.Type().Key().Kind() != reflect.String {
		return syntax.ErrNoConversion
	}

	keys := v.MapKeys()
	slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })

	b := labels.NewScratchBuilder(v.Len())
	for _, key := range keys {
		text, err := labelValue(v.MapIndex(key).Interface())
		if err != nil {
			return fmt.Errorf("label %q of the target %w", key.String(), err)
		}
		if text != "" {
			b.Add(telemetry.Text(key.String()), telemetry.Text(text))
		}
	}

	b.Sort() // replacing invalid UTF-8 may change the order
	t.Target = b.Labels()
	return nil
}

// labelValue formats a scalar as a label value.
func labelValue(src any) (string, error) {
	if v, wrapped := src.(syntax.Value); wrapped {
		src = v.Interface()
	}
	if src == nil {
		return "", nil
	}

	if c, ok := src.(syntax.ConvertibleIntoCapsule); ok {
		var text string
		if err := c.ConvertInto(&text); err != nil {
			return "", errors.New("is a secret or another capsule, but a plain string is needed here; a secret that may be shown needs convert.nonsensitive()")
		}
		return text, nil
	}

	switch v := reflect.ValueOf(src); v.Kind() {
	case reflect.String:
		return v.String(), nil
	case reflect.Bool:
		return strconv.FormatBool(v.Bool()), nil
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return strconv.FormatInt(v.Int(), 10), nil
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return strconv.FormatUint(v.Uint(), 10), nil
	case reflect.Float32, reflect.Float64:
		return strconv.FormatFloat(v.Float(), 'f', -1, 64), nil
	case reflect.Slice, reflect.Array:
		return "", errors.New("is a list: use a string, a number or a boolean")
	}
	return "", errors.New("is an object or a function: use a string, a number or a boolean")
}

// ConvertInto gives the labels as an object.
func (t Target) ConvertInto(dst any) error {
	switch dst := dst.(type) {
	case *map[string]syntax.Value:
		*dst = make(map[string]syntax.Value, t.Target.Len())
		t.Target.Range(func(l labels.Label) { (*dst)[l.Name] = syntax.ValueFromString(l.Value) })
	case *map[string]string:
		*dst = t.Target.Map()
	case *map[string]any:
		*dst = make(map[string]any, t.Target.Len())
		t.Target.Range(func(l labels.Label) { (*dst)[l.Name] = l.Value })
	default:
		return syntax.ErrNoConversion
	}
	return nil
}

// FromMap returns the target with these labels.
func FromMap(m map[string]string) Target {
	return Target{toValidUTF8(labels.FromMap(maps.Clone(m)))}
}
