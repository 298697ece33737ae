package exportercore

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// CollectorLists are the arguments that select the collectors of an exporter.
type CollectorLists struct {
	Enable  []string `alloy:"enable_collectors,attr,optional"`
	Disable []string `alloy:"disable_collectors,attr,optional"`
	Set     []string `alloy:"set_collectors,attr,optional"` // empty: the default collectors
}

// ListEnabled returns the sorted names of the enabled collectors.
func (l CollectorLists) ListEnabled(defaults string) []string {
	list := l.Set
	if len(list) == 0 {
		list = strings.Fields(defaults)
	}
	list = slices.Concat(list, l.Enable)
	slices.Sort(list)
	return slices.DeleteFunc(slices.Compact(list), func(name string) bool { return slices.Contains(l.Disable, name) })
}

// ForEachField calls f with every field of a struct and of its blocks.
func ForEachField(s reflect.Value, block string, f func(block string, field reflect.StructField, v reflect.Value)) {
	for field, v := range s.Fields() {
		if v.Kind() == reflect.Struct {
			name, _, _ := strings.Cut(field.Tag.Get("alloy"), ",")
			ForEachField(v, name, f)
			continue
		}
		f(block, field, v)
	}
}

// ExtractFlags maps the "flag" tags of a struct and its blocks to the values of their fields. With
// the tag option "joined", a list becomes one comma-separated value.
func ExtractFlags(s reflect.Value) map[string][]string {
	out := map[string][]string{}
	ForEachField(s, "", func(_ string, field reflect.StructField, v reflect.Value) {
		flag, form, _ := strings.Cut(field.Tag.Get("flag"), ",")
		list, isList := v.Interface().([]string)

		switch {
		case flag == "":
		case form == "joined":
			out[flag] = []string{strings.Join(list, ",")}
		case isList:
			out[flag] = list
		default:
			out[flag] = []string{fmt.Sprint(v.Interface())}
		}
	})
	return out
}
