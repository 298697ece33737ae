package otlpjson

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"testing"
)

// dropNulls is RemoveNulls for a decoded value.
func dropNulls(v any) any {
	switch v := v.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, field any) bool { return field == nil })
		for name, field := range v {
			v[name] = dropNulls(field)
		}
	case []any:
		v = slices.DeleteFunc(v, func(element any) bool { return element == nil })
		for i, element := range v {
			v[i] = dropNulls(element)
		}
		return v
	}
	return v
}

func FuzzRemoveNulls(f *testing.F) {
	for _, seed := range []string{
		`{"doubleValue":null}`, `{"a":null, "b":null,"c":1,"d" : null}`, `[null, 1, null, {"a":[null]}, null]`,
		`{"null":"a \" null","b":"\\","c":null}`, `null`, `{"a":nul`, `[,null`,
	} {
		f.Add([]byte(seed))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		var value, got any
		RemoveNulls(text)
		if json.Unmarshal(text, &value) != nil {
			return
		}
		text, _ = json.MarshalIndent(value, "", " ") // without duplicate names

		err := json.Unmarshal(RemoveNulls(text), &got)
		if err != nil || !reflect.DeepEqual(got, dropNulls(value)) {
			t.Errorf("%s becomes %s: %v", text, RemoveNulls(text), err)
		}
	})
}
