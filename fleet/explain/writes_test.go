package explain

import (
	"slices"
	"testing"
)

func TestOnlyDifferentTargetsCollide(t *testing.T) {
	f := func(onA, onB []Write, wantNodes ...string) {
		t.Helper()
		var nodes []string
		for _, trail := range listCollisions([]Part{{Node: "a", Writes: onA}, {Node: "b", Writes: onB}}) {
			nodes = append(nodes, trail.Nodes...)
		}
		if !slices.Equal(nodes, wantNodes) {
			t.Errorf("%v and %v collide on %q; want %q", onA, onB, nodes, wantNodes)
		}
	}
	f([]Write{{Series: 1, Source: 1}}, []Write{{Series: 2, Source: 2}})
	f([]Write{{Series: 1, Source: 1}}, []Write{{Series: 1, Source: 1}}) // it has just moved
	f([]Write{{Series: 1, Source: 1}}, []Write{{Series: 1, Source: 2}}, "a", "b")
	f([]Write{{Series: 1, Source: 1}, {Series: 1, Source: 2}}, nil, "a")
}
