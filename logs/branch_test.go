package logs

import (
	"context"
	"slices"
	"testing"
)

// A branchRecorder records the branch of each entry.
type branchRecorder struct{ ids []Branch }

func (r *branchRecorder) Append(_ context.Context, list []Entry) error {
	for _, e := range list {
		r.ids = append(r.ids, e.Branch)
	}
	return nil
}

func TestNestedFanoutsGiveEachPathItsOwnBranch(t *testing.T) {
	for _, start := range []Branch{0, NewBranch("loki.source.docker.a")} {
		recorder := &branchRecorder{}
		sink := Sink(recorder)
		for range 5 {
			sink = Fanout([]Sink{WithBranch(sink, "a"), WithBranch(sink, "b"), WithBranch(sink, "c"), WithBranch(sink, "d")})
		}
		list := []Entry{{Branch: start}}
		if err := sink.Append(t.Context(), list); err != nil {
			t.Fatal(err)
		}
		if list[0].Branch != start {
			t.Errorf("the caller's entry has the branch %d; want %d", list[0].Branch, start)
		}
		slices.Sort(recorder.ids)
		if n := len(slices.Compact(recorder.ids)); n != 1024 {
			t.Errorf("1024 paths have %d branches", n)
		}
	}
}

// Queues store branches.
func TestBranchesAreStable(t *testing.T) {
	if got, want := NewBranch("a").appendBranch(NewBranch("b")), Branch(2745935822); got != want {
		t.Errorf("got %d; want %d", got, want)
	}
}
