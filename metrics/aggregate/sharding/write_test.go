package sharding

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// runInterval adds values, and makes the writes at the given second.
func (n *testNode) runInterval(second int) Plan {
	n.addValues(afterSeconds(second-5), float64(second))
	n.pauseCheckAt = 0 // the skipped calls of Advance are no pause
	return n.Advance(afterSeconds(second))
}

func TestAWriteOverwritesOnlyUnpinnedStates(t *testing.T) {
	for _, isPinned := range []bool{false, true} {
		n := newTestNode("run")
		n.Advance(testStart)
		n.runInterval(20)
		n.runInterval(30)

		parts := n.ListStates()
		before := encodeFile(0, parts)
		n.PinStates(isPinned)
		n.runInterval(40)
		if isUnchanged := bytes.Equal(encodeFile(0, parts), before); isUnchanged != isPinned {
			t.Errorf("pinned: %t; unchanged: %t", isPinned, isUnchanged)
		}
	}
}

func TestAWriteKeepsTheCheckpointsInARequest(t *testing.T) {
	n := newTestNode("run")
	n.SetView(owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b"}))
	plan := n.Advance(testStart)
	for second := 20; second <= 30; second += 10 {
		r := plan.Requests[0]
		verdicts := slices.Repeat([]wire.Verdict{wire.Accepted}, len(r.parts))
		n.Complete(afterSeconds(second-10), r, wire.EncodeResponse(verdicts), nil)
		plan = n.runInterval(second)
	}

	r := plan.Requests[0]
	before := r.AppendBody(nil)
	n.runInterval(40)
	if len(r.pieces) == 0 || !bytes.Equal(r.AppendBody(nil), before) {
		t.Errorf("the request has %d checkpoints; want some, and no change", len(r.pieces))
	}
}

func TestIdlePeersAreProbedAfterAReloadAndOtherwiseRarely(t *testing.T) {
	members := []owner.Member{{Name: "a", From: afterSeconds(3600)}}
	for i := range 100 {
		members = append(members, owner.Member{Name: fmt.Sprint("peer-", i)})
	}

	n := newTestNode("run")
	countProbes := func(from, to int) (count int) {
		n.SetView(owner.NewView(members...))
		for second := from; second < to; second++ {
			for _, r := range n.Advance(afterSeconds(second)).Requests {
				n.Complete(afterSeconds(second), r, wire.EncodeResponse([]wire.Verdict{wire.Accepted}), nil)
				count++
			}
		}
		return count
	}

	if got := countProbes(0, 50); got != 100 {
		t.Errorf("%d probes in five intervals; want one for each peer", got)
	}

	members[1].Config = 7
	if got := countProbes(50, 51); got != 1 {
		t.Errorf("%d probes after one reload", got)
	}
}
