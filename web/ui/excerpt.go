package ui

import (
	"reflect"
	"strings"
)

// This file truncates long lists in the arguments, exports and debug information of
// components before they are encoded. Encoding ten thousand targets takes a second and produces
// megabytes, too much to read.
//
// Invariant: the input is not modified; the excerpt is a copy.

// Excerpt returns a copy of v, a struct with alloy tags or a map, with its top-level lists truncated to
// limit items. lengths holds the original lengths of the truncated lists by name. Other values are
// returned unchanged.
func Excerpt(v any, limit int) (short any, lengths map[string]int) {
	lengths = map[string]int{}
	value := reflect.ValueOf(v)
	switch {
	case !value.IsValid():
		return v, lengths
	case value.Kind() == reflect.Pointer && value.Elem().Kind() == reflect.Struct:
		value = value.Elem()
	}

	switch value.Kind() {
	case reflect.Struct:
		return truncateStruct(value, limit, lengths).Interface(), lengths
	case reflect.Map:
		return truncateMap(value, limit, lengths).Interface(), lengths
	}
	return v, lengths
}

// truncateStruct returns a copy of a struct with its lists truncated.
func truncateStruct(v reflect.Value, limit int, lengths map[string]int) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)

	for i := range v.NumField() {
		name, _, tagged := strings.Cut(v.Type().Field(i).Tag.Get("alloy"), ",")
		field := out.Field(i)
		isList := tagged && field.CanSet() && field.Kind() == reflect.Slice
		if isList && field.Len() > limit {
			lengths[name] = field.Len()
			field.Set(field.Slice3(0, limit, limit))
		}
	}

	return out
}

// truncateMap returns a copy of a map with its lists truncated.
func truncateMap(v reflect.Value, limit int, lengths map[string]int) reflect.Value {
	out := reflect.MakeMapWithSize(v.Type(), v.Len())
	for key, value := range v.Seq2() {
		list := value
		if list.Kind() == reflect.Interface {
			list = list.Elem()
		}

		if list.Kind() == reflect.Slice && list.Len() > limit {
			lengths[key.String()] = list.Len()
			value = list.Slice3(0, limit, limit)
		}
		out.SetMapIndex(key, value)
	}
	return out
}
