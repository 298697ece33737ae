package aggregate

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
)

func (n *testNode) listFindings() []accounting.Finding {
	return n.cfg.Flow.Ledger().Diagnose("a", time.Now())
}

func TestNewInputsWaitWhileTheMemoryIsFull(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		const limit = 64 << 20
		account, heap := memorytest.NewAccount(limit)
		f.memory = account
		a := f.startAlone()
		f.addEach(a, "known_total/x", 0, 1)

		heap.SetLive(limit)
		for account.Charge(1000) == nil { // until the budget measures the heap
		}
		f.add(a, "known_total/x", 2)
		const room = 1024 // for waiting samples in a shard
		for range room + 2 {
			f.add(a, "new_total/x", 10)
		}
		f.wait(2 * testInterval)
		f.check("known_total", "run: 0 1 2")
		f.check("new_total", "")

		findings := a.listFindings()
		if len(findings) != 1 || findings[0].Count != 2 || !strings.Contains(findings[0].Reason, "no memory for new inputs") {
			t.Errorf("the findings are %+v; want one about two samples without memory", findings)
		}
		if c := a.cfg.Flow.Ledger().CountAdded(accounting.Samples); c.In()-c.Created != room+5 || c.Merged != room+3 {
			t.Errorf("the counts are %+v; want all samples but two to be merged", c)
		}
		if !account.LoadRejections().AreRecent() {
			t.Error("the budget has no rejection")
		}

		heap.SetLive(0)
		f.addEach(a, "new_total/x", 30, 31)
		f.check("new_total", "run: 0 20 21")
	})
}

// The runs of the first component are the inputs of the second.
func TestAChainOfTwoComponentsIsExactThroughANewRun(t *testing.T) {
	runFleet(t, func(t *testing.T, last *fleet) {
		second := last.startAlone()
		first := newFleet(t)
		first.beforeRun = func(n *testNode) {
			settings := first.settings(first.rules...)
			settings.Next = second.Aggregator
			n.Update(settings)
		}

		a := first.startAlone()
		first.add(a, "c_total/y", 0)
		first.addEach(a, "c_total/x", 0, 5, 7)
		first.addEach(a, "c_total/y", 3)

		a.stop()
		first.removeHandover("a")
		first.addEach(first.start("a"), "c_total/x", 17, 17, 17, 17)
		last.check("c_total", "run: 0 5 7 10 20")
		if findings := second.listFindings(); len(findings) > 0 {
			t.Errorf("the second component has the findings %+v", findings)
		}
	})
}

func TestAnInsertedComponentPassesRawSeriesUntilItHasAskedItsPeers(t *testing.T) {
	f := func(peerLacks bool, want string) {
		t.Helper()
		runFleet(t, func(t *testing.T, f *fleet) {
			f.serve("a", "b")
			f.lacking["b"] = peerLacks
			f.start("b")

			f.beforeRun = func(n *testNode) {
				n.NoteInserted()
				f.add(n, "c_total/x", 100)
			}
			a := f.start("a")
			f.wait(time.Second)

			f.addEach(a, "c_total/x", 101, 102, 103)
			f.check("c_total", want)
		})
	}

	f(true, "x: 100 101 102 103")
	f(false, "run: 0 1; x: 100 101 102 stale")
}
