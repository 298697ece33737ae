package scrape

import (
	"reflect"
	"slices"
	"testing"
)

// A new field of Config must be added to seriesConfig, or to the list in this test.
func TestEachConfigFieldAffectsSeriesOrIsKnownNotTo(t *testing.T) {
	irrelevant := []string{
		"Interval", "Timeout", "HTTP", "Compression", "Protocols", "TargetLimit", "Here", "IsPrivate",
		"FailureLog", "View", "Lease", "Log", "Registry", "Commons", "Memory", "Live", "Flow", "Dial",
		"SendMessage", "Reaches", "FindEnded", "Quarantine",
	}

	configType := reflect.TypeFor[Config]()
	for i := range configType.NumField() {
		name := configType.Field(i).Name
		if slices.Contains(irrelevant, name) {
			continue
		}

		var changed Config
		setNonZero(t, reflect.ValueOf(&changed).Elem().Field(i))
		if sameSeries(Config{}, changed) {
			t.Errorf("a change of %s does not resolve the series again", name)
		}
	}
}

// setNonZero gives v a value other than its zero value.
func setNonZero(t *testing.T, v reflect.Value) {
	t.Helper()
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int:
		v.SetInt(1)
	case reflect.String:
		v.SetString("x")
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case reflect.Struct:
		setNonZero(t, v.Field(0))
	default:
		t.Fatalf("cannot set a value of type %s", v.Type())
	}
}
