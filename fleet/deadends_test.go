package fleet

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
)

func TestSignalThatReachesNoWriterIsAWarning(t *testing.T) {
	now := time.Now()
	start := now.Add(-time.Minute)
	f := func(want string, isSuspected bool, change func(end *accounting.Finding, b *Node)) {
		t.Helper()
		ends := []accounting.Finding{{Kind: accounting.IsDeadEnd, Unit: accounting.LogRecords, Count: minDeadEndDrops, Since: start}}
		fleet := Status{At: now, Nodes: []Node{
			{Name: "a", From: start, Passage: &accounting.Passage{DeadEnds: ends}},
			{Name: "b", From: start, FollowsChange: true, Passage: &accounting.Passage{Passing: []accounting.Unit{accounting.Spans}}},
		}}
		change(&ends[0], &fleet.Nodes[1])

		checkRows(t, fleet, want)
		if got := fleet.ListSuspectedDeadEnds(); (len(got) > 0) != isSuspected {
			t.Errorf("suspects %q in %+v", got, fleet.Nodes)
		}
	}

	const cause = "warning [a] no log records have reached a writer: "
	f(cause+"it has dropped all of them", false, func(*accounting.Finding, *Node) {})
	f(cause+"it is unconnected", false, func(end *accounting.Finding, _ *Node) {
		end.Count = 1
		end.Reason = "it is unconnected"
	})
	f("", false, func(end *accounting.Finding, _ *Node) { end.Count-- })
	f("", false, func(_ *accounting.Finding, b *Node) { b.Passage.Passing[0] = accounting.Lines })
	f("", false, func(_ *accounting.Finding, b *Node) { b.Passage = nil })
	f("", false, func(_ *accounting.Finding, b *Node) { b.FollowsChange = false })

	f("", true, func(end *accounting.Finding, _ *Node) { end.Since = now })
	f("", true, func(_ *accounting.Finding, b *Node) { b.From = now })
	f("", true, func(_ *accounting.Finding, b *Node) { b.Events = []Event{{At: now, Node: "c", Kind: EventLeft}} })
}
