package components

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/grafana/alloy/syntax/encoding/alloyjson"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/telemetry/redact"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A planter writes a marker of its own into every argument that can hold a secret.
type planter struct {
	paths  []string // by the number in the marker
	within []reflect.Type
}

var marker = regexp.MustCompile(`hush\d+z`)

func (p *planter) newMarker(path string) string {
	p.paths = append(p.paths, path)
	return fmt.Sprint("hush", len(p.paths)-1, "z")
}

// plant fills v, and reports whether it has a secret. Parts without one stay empty.
func (p *planter) plant(v reflect.Value, path string) (planted bool) {
	t := v.Type()
	switch {
	case slices.Contains(p.within, t):
		return false
	case t == reflect.TypeFor[alloytypes.Secret](), t.Kind() == reflect.String && strings.HasSuffix(path, "headers"):
		v.SetString(p.newMarker(path))
		return true
	case t == reflect.TypeFor[alloytypes.OptionalSecret]():
		v.Set(reflect.ValueOf(alloytypes.OptionalSecret{Value: p.newMarker(path)}))
		return true
	}
	if rule, ok := reflect.TypeAssert[*args.Rule](v.Addr()); ok {
		*rule = args.Rule{TargetLabel: "__param_token", Replacement: p.newMarker(path + " replacement"), Action: "replace"}
		return true
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		elem := reflect.New(t.Elem())
		isListOfNames := t.Kind() == reflect.Slice && t.Elem() == reflect.TypeFor[string]()
		switch planted = !isListOfNames && p.plant(elem.Elem(), path); {
		case !planted:
		case t.Kind() == reflect.Pointer:
			v.Set(elem)
		case t.Kind() == reflect.Slice:
			v.Set(reflect.Append(v, elem.Elem()))
		default:
			v.Set(reflect.MakeMap(t))
			v.SetMapIndex(reflect.ValueOf("X-Auth").Convert(t.Key()), elem.Elem())
		}
	case reflect.Struct:
		p.within = append(p.within, t)
		for field, value := range v.Fields() {
			if tag, tagged := field.Tag.Lookup("alloy"); tagged {
				name, _, _ := strings.Cut(tag, ",")
				planted = p.plant(value, strings.TrimSpace(path+" "+name)) || planted
			}
		}
		p.within = p.within[:len(p.within)-1]
	}
	return planted
}

// The log and all pages pass through the set, so no error that quotes a secret can show it.
func TestEverySecretArgumentOfEveryComponentIsMasked(t *testing.T) {
	total := 0
	for _, kind := range All() {
		var p planter
		args, secrets := reflect.New(kind.Arguments()).Elem(), redact.NewSet()
		if !p.plant(args, "") {
			continue
		}
		total += len(p.paths)
		secrets.Add(kind.Name+".x", args.Interface())
		shown, err := alloyjson.MarshalBody(args.Interface())
		if err == nil {
			shown, err = status.HideArguments(shown)
		}
		if err != nil {
			t.Fatalf("%s: %v", kind.Name, err)
		}
		for i := range p.paths {
			shown = fmt.Appendf(shown, "\nlogin with %q has failed", fmt.Sprint("hush", i, "z"))
		}
		for _, leak := range marker.FindAll(secrets.Mask(shown), -1) {
			var i int
			fmt.Sscanf(string(leak), "hush%d", &i)
			t.Errorf("%s: %s is shown", kind.Name, p.paths[i])
		}
	}
	if total < 300 {
		t.Errorf("only %d secrets were planted", total)
	}
}
