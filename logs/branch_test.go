package logs

import (
	"context"
	"slices"
	"testing"
)

// A branchRecorder records the branch of each entry.
type branchRecorder struct{ ids []uint32 }

func (r *branchRecorder) Append(_ context.Context, list []Entry) error {
	for _, e := range list {
		r.ids = append(r.ids, e.Branch.ID)
	}
	return nil
}

func TestNestedFanoutsGiveEachPathItsOwnBranch(t *testing.T) {
	for _, start := range []Branch{{}, NewBranch("loki.source.docker.a")} {
		recorder := &branchRecorder{}
		sink := Sink(recorder)
		for range 5 {
			sink = Fanout([]Sink{sink, sink, sink, sink})
		}
		list := []Entry{{Branch: start}}
		if err := sink.Append(t.Context(), list); err != nil {
			t.Fatal(err)
		}
		if recorder.ids[0] != start.ID || list[0].Branch != start {
			t.Errorf("the first path has %d and the caller's entry %v; want %v", recorder.ids[0], list[0].Branch, start)
		}
		slices.Sort(recorder.ids)
		if n := len(slices.Compact(recorder.ids)); n != 1024 {
			t.Errorf("1024 paths have %d branches", n)
		}
	}
}

// Queues store the IDs.
func TestBranchIDsAreStable(t *testing.T) {
	if got, want := NewBranch("a").fork(0).fork(1).ID, uint32(2551874022); got != want {
		t.Errorf("got %d; want %d", got, want)
	}
}
