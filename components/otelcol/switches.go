package otelcol

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// switchesType is the argument for an upstream struct with a field for each metric or resource
// attribute, such as {"system.cpu.utilization" = {enabled = true}}. These structs have hundreds of
// fields, whose names are not valid as names of blocks.
var switchesType = reflect.TypeFor[map[string]map[string]any]()

// convertSwitches returns the conversion for the argument at path, whose upstream type is t. It
// rejects the names that t lacks, unless they are in ignored.
func convertSwitches(t reflect.Type, path, ignored []string) func(any) (any, error) {
	return func(v any) (any, error) {
		switches := v.(map[string]map[string]any)
		converted := values{}

		for _, name := range slices.Sorted(maps.Keys(switches)) {
			if err := checkSwitch(t, name, switches[name]); err != nil && !slices.Contains(ignored, name) {
				return nil, kinds.ArgumentError{Path: path, Text: strings.Join(path, " > ") + ": " + err.Error()}
			}
			maps.Copy(ensureSection(converted, []string{name}), switches[name]) // a copy can take defaults
		}
		return converted, nil
	}
}

// checkSwitch checks that struct t has a field for name, and that this field has the settings.
func checkSwitch(t reflect.Type, name string, settings values) error {
	switches := indexFields(t)
	if switches[name] == nil {
		return newUnknownKeyError(name, switches)
	}

	known := indexFields(switches[name])
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if known[key] == nil {
			return fmt.Errorf("%s: %w", name, newUnknownKeyError(key, known))
		}
		if _, isBool := settings[key].(bool); key == "enabled" && !isBool {
			return fmt.Errorf("%s: enabled must be true or false", name)
		}
	}
	return nil
}

// indexFields returns the types of the fields of an upstream struct by key.
func indexFields(t reflect.Type) map[string]reflect.Type {
	types := map[string]reflect.Type{}
	for f := range t.Fields() {
		if key, _, _ := strings.Cut(f.Tag.Get("mapstructure"), ","); key != "" {
			types[key] = f.Type
		}
	}
	return types
}

func newUnknownKeyError(key string, known map[string]reflect.Type) error {
	names := slices.Sorted(maps.Keys(known))
	if suggestion := graph.DidYouMean(key, names); suggestion != "" {
		return fmt.Errorf("%q is not known%s", key, suggestion)
	}
	return fmt.Errorf("%q is not known; use one of %s", key, strings.Join(names, ", "))
}
