package foreach

import (
	"reflect"

	"github.com/grafana/alloy/syntax"
	"github.com/grafana/alloy/syntax/alloytypes"
)

// omitted replaces a secret.
type omitted struct{}

// GoString fixes the text that hashValue hashes. Directory names depend on it, so it must not follow
// the name of this package or type.
func (omitted) GoString() string { return "items.omitted{}" }

// normalize converts a value of the configuration language to scalars, []any and map[string]any, so that
// its text is the same in every process.
func (c Config) normalize(value any, withSecrets bool) any {
	v := reflect.Indirect(reflect.ValueOf(value))
	if !v.IsValid() {
		return nil
	}

	if text, isSecret, ok := c.readText(v.Interface()); ok {
		if isSecret && !withSecrets {
			return omitted{}
		}
		return text
	}

	if fields, ok := readFields(value); ok {
		object := make(map[string]any, len(fields))
		for name, field := range fields {
			object[name] = c.normalize(field, withSecrets)
		}
		return object
	}

	if elements, ok := value.([]any); ok {
		list := make([]any, len(elements))
		for i, element := range elements {
			list[i] = c.normalize(element, withSecrets)
		}
		return list
	}

	switch {
	case isScalar(value):
		return value
	case c.NameHandle != nil:
		return c.NameHandle(v.Interface())
	}
	return nil
}

// readText returns the text of a string or a secret.
func (c Config) readText(value any) (text string, isSecret, ok bool) {
	switch value := value.(type) {
	case string:
		return value, c.IsSecret != nil && c.IsSecret(value), true
	case alloytypes.Secret:
		return string(value), true, true
	case alloytypes.OptionalSecret:
		return value.Value, value.IsSecret, true
	}
	return "", false, false
}

// readFields returns the fields of an object, or of a capsule that converts to one, such as a target.
func readFields(value any) (map[string]any, bool) {
	capsule, isCapsule := value.(syntax.ConvertibleIntoCapsule)
	if !isCapsule {
		fields, ok := value.(map[string]any)
		return fields, ok
	}

	var converted map[string]syntax.Value
	if err := capsule.ConvertInto(&converted); err != nil {
		return nil, false
	}

	fields := make(map[string]any, len(converted))
	for name, field := range converted {
		fields[name] = field.Interface()
	}
	return fields, true
}

// lookupField returns a field of an object, or nil.
func lookupField(value any, name string) any {
	if name == "" {
		return nil
	}

	fields, _ := readFields(value)
	return fields[name]
}

func isScalar(value any) bool {
	switch value.(type) {
	case string, bool, int, int64, uint64, float64:
		return true
	}
	return false
}

// hasOnlySecrets reports whether a normalized value is a secret, or an object of secrets.
func hasOnlySecrets(value any) bool {
	fields, _ := value.(map[string]any)
	for _, field := range fields {
		if !hasOnlySecrets(field) {
			return false
		}
	}
	return len(fields) > 0 || value == omitted{}
}
