// Package configgen generates configurations for tests: for any argument of a component, the
// smallest block that sets it. Values follow from the types and defaults of the arguments, and
// from [Hints].
package configgen

import (
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/reference"
)

// A Generator writes blocks of one component type.
type Generator struct {
	Kind      string
	Label     string
	Arguments []reference.Argument
	Hints     Hints
}

// New returns a Generator whose blocks have the label "x".
func New(kind component.Kind, hints Hints) Generator {
	return Generator{kind.Name, "x", reference.Arguments(kind.Arguments(), func(reflect.Type) bool { return false }), hints}
}

// Generate returns a component that has the argument a and everything that a requires. If value
// is not empty, it is the value of a.
func (g Generator) Generate(a reference.Argument, value string) string {
	var w strings.Builder
	fmt.Fprintf(&w, "%s %q {\n", g.Kind, g.Label)
	g.writeBody(&w, "", a.Path(), value)
	return w.String() + "}\n"
}

// writeBody writes the inside of a block. wanted is the path of the argument that gets value.
func (g Generator) writeBody(w *strings.Builder, block, wanted, value string) {
	next, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(wanted, block), " > "), " > ")
	if block != "" && !strings.HasPrefix(wanted, block+" > ") {
		next = ""
	}
	attributes, implied := map[string]string{}, ""
	for _, a := range g.Arguments {
		if a.Parent != block {
			continue
		}

		isNeeded := a.Required || a.Name == next || g.Hints.needsArgument(g.Kind, block, a.Name, next)
		if !isNeeded {
			continue
		}
		implied += "; " + g.Hints.findHint(verbImplies, g.Kind, a.Path())
		if a.Block {
			fmt.Fprintf(w, "%s%s {\n", a.Name, labelOf(a))
			g.writeBody(w, a.Path(), wanted, value)
			w.WriteString("}\n")
			continue
		}
		own, others, _ := strings.Cut(g.chooseValue(a), "; ")
		attributes[a.Name], implied = own, implied+"; "+others
	}
	for attribute := range strings.SplitSeq(implied, "; ") {
		if name, text, ok := strings.Cut(attribute, " = "); ok && name != next {
			attributes[name] = text
		}
	}
	if _, isAttribute := attributes[next]; isAttribute && value != "" {
		attributes[next] = value
	}
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		fmt.Fprintf(w, "%s = %s\n", name, attributes[name])
	}
}

func labelOf(block reference.Argument) string {
	for f := range reference.Elem(block.Type).Fields() {
		if f.Tag.Get("alloy") == ",label" {
			return ` "x"`
		}
	}
	return ""
}

// chooseValue returns an ordinary literal for an attribute.
func (g Generator) chooseValue(a reference.Argument) string {
	if value := g.Hints.Value(g.Kind, a.Path()); value != "" {
		return value
	}
	t, v := dereference(a.Type), reflect.ValueOf(a.Default)
	switch kind := t.Kind(); {
	case t == durationType:
		d, _ := a.Default.(time.Duration)
		return fmt.Sprintf("%q", max(d, time.Minute).String())
	case isSize(a) && kind == reflect.String:
		return `"1MiB"`
	case kind == reflect.Bool:
		return "true"
	case kind == reflect.String && v.Kind() == reflect.String && v.Len() > 0:
		return fmt.Sprintf("%q", v.String())
	case kind == reflect.String && strings.Contains(a.Name, "url"):
		return `"http://127.0.0.1:1"`
	case kind == reflect.Slice && t.Elem().Kind() == reflect.String:
		return `["x"]`
	case kind == reflect.Slice:
		return "[]"
	case kind == reflect.Map:
		return "{}"
	case isNumber(t):
		if v.IsValid() && !v.IsZero() {
			return fmt.Sprint(a.Default)
		}
		return "1"
	}
	return `"x"`
}

var (
	durationType = reflect.TypeFor[time.Duration]()

	// sizeName matches the names of sizes whose type is string, and sizeType the other types of sizes.
	sizeName = regexp.MustCompile(`(_size|limit)$`)
	sizeType = regexp.MustCompile(`(Size|Bytes)$`)
)

// SmallestDuration is the least duration other than 0 that all arguments may have.
const SmallestDuration = `"1ms"`

// ListExtremes returns the literals for 0, -1, the smallest and huge values of a number, a size, a
// duration, or a list of these. It returns nil for other arguments.
func ListExtremes(a reference.Argument) []string {
	switch t := dereference(a.Type); {
	case a.Block:
	case t == durationType:
		return []string{`"0s"`, `"-1s"`, `"1ns"`, SmallestDuration, `"2562047h"`}
	case isSize(a):
		return []string{`"0B"`, `"-1B"`, `"1B"`, `"1TiB"`, `"7EiB"`, `"0"`, `"-1"`, `"1"`} // some sizes have no unit B
	case t.Kind() == reflect.Float64:
		return []string{"0", "-1", "1e-300", "1", "1e300"}
	case isNumber(t):
		return []string{"0", "-1", "1", "2147483647", "9223372036854775807"}
	case t.Kind() == reflect.Slice && isNumber(t.Elem()):
		values := ListExtremes(reference.Argument{Type: t.Elem()})
		for i, value := range values {
			values[i] = "[" + value + "]"
		}
		return values
	}
	return nil
}

func isSize(a reference.Argument) bool {
	t := dereference(a.Type)
	isSizeText := t.Kind() == reflect.String && sizeName.MatchString(a.Name)
	return sizeType.MatchString(t.Name()) || isSizeText
}

func isNumber(t reflect.Type) bool { return t.Kind() >= reflect.Int && t.Kind() <= reflect.Float64 }

func dereference(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}
