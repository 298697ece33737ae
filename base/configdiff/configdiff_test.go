package configdiff

import (
	"fmt"
	"strings"
	"testing"
)

func parse(text string) Block {
	return Parse(map[string][]byte{"a": []byte(strings.ReplaceAll(text, ";", "\n"))})
}

func TestChangesNameArgumentAndValues(t *testing.T) {
	f := func(before, after, want string) {
		t.Helper()
		if got := fmt.Sprint(Compare(parse(before), parse(after))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f(`a "x" { l = [{k = 1}, 2] }; b {}`, `b {}; a "x" { // why; l = [;{;k = 1,;},;2,;] }`, "[]")
	f(`a { v = "x y" }`, `a { v = "x  y" }`, `[{a v "x y" "x  y"}]`)
	f(`a { v = "****" }`, `a { v = "*********" }`, "[]")
	f(`a "x" { v = 1 }`, `a "y" { v = 1 }`, "[{a.x  { v = 1 } } {a.y   { v = 1 }}]")
	f(`a { r { v = 1 }; r { v = 2 } }`, `a { r { v = 1 }; r { v = 3 } }`, "[{a r 2 > v 2 3}]")
	f(`a { r { v = 1 }; r { v = 2 } }`, `a { r { v = 0 }; r { v = 1 }; r { v = 2 } }`, "[{a r 1  { v = 0 }}]")
	f(`a { stage.x { v = 1 }; stage.y { v = 2 } }`, `a { stage.y { v = 2 }; stage.x { v = 1 } }`, "[{a stage.y 1  { v = 2 }} {a stage.y 2 { v = 2 } }]")
}

func FuzzCompare(f *testing.F) {
	f.Add(`a { r { v = 1 }; s {} }`, `v = 2; a { s {}; r { v = [1] } }`)
	f.Fuzz(func(t *testing.T, before, after string) {
		a, b := parse(before), parse(after)
		if changes := Compare(a, b); (len(changes) == 0) != (a.String() == b.String()) {
			t.Errorf("%s and %s differ in %v", a, b, changes)
		}
	})
}
