package succession

import (
	"maps"
	"strings"
	"testing"
)

func TestOnlyEvidentSuccessorsArePaired(t *testing.T) {
	f := func(vanished, appeared string, ratings map[string]int, want map[string]string) {
		t.Helper()
		got := Pair(strings.Fields(vanished), strings.Fields(appeared), func(old, new string) int { return ratings[old+new] })
		if !maps.Equal(got, want) {
			t.Errorf("%v: got %v; want %v", ratings, got, want)
		}
	}

	f("a", "x", map[string]int{"ax": 1}, map[string]string{"x": "a"})
	f("a", "x", nil, nil)
	f("a", "x y", map[string]int{"ax": 1, "ay": 1}, nil)
	f("a b", "x", map[string]int{"ax": 1, "bx": 1}, nil)
	f("a b", "x y", map[string]int{"ax": 1, "ay": 2, "bx": 1, "by": 1}, map[string]string{"y": "a", "x": "b"})
	f("a b", "x y", map[string]int{"ax": 2, "ay": 2, "bx": 1}, nil)
}
