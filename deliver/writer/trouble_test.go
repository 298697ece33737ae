package writer

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// playTrouble writes a series of each node in every second, and returns the greatest delay on a and c. All but
// the first ten seconds follow a change. Each series is in order, and complete in the end.
func (f *fleet) playTrouble(trouble func(node string) (time.Duration, deliver.Answer)) (seconds int) {
	var isActive atomic.Bool
	f.trouble = func(node string) (time.Duration, deliver.Answer) {
		if !isActive.Load() {
			return 0, deliver.Answer{}
		}
		return trouble(node)
	}

	f.start("a", nil)
	f.start("b", nil)
	for second := range 90 {
		if second == 10 {
			f.start("c", nil)
			isActive.Store(true)
		}

		for _, name := range f.listNodes() {
			if err := f.write(f.t.Context(), name, "/"+name); err != nil {
				f.t.Fatal(err)
			}
		}
		f.wait(time.Second)
		seconds = max(seconds, f.countMissing("/a"), f.countMissing("/c"))
	}

	isActive.Store(false)
	f.wait(time.Minute)
	f.checkComplete()
	return seconds
}

func TestTroubleOfOneNodeDelaysOthersByTenSecondsAtMost(t *testing.T) {
	f := func(name string, requests int64, delay time.Duration, a deliver.Answer) {
		runFleet(t, func(t *testing.T, f *fleet) {
			var count atomic.Int64
			seconds := f.playTrouble(func(node string) (time.Duration, deliver.Answer) {
				if node != "b" || count.Add(1) > requests {
					return 0, deliver.Answer{}
				}
				return delay, a
			})
			if seconds >= 10 {
				t.Errorf("%s: the other nodes were %d s late", name, seconds)
			}
		})
	}

	const all = 1 << 20
	f("one request hangs", 1, 30*time.Second, deliver.Answer{})
	f("all hang", all, 30*time.Second, deliver.Answer{})
	f("2 s", all, 2*time.Second, deliver.Answer{})
	f("5 s", all, 5*time.Second, deliver.Answer{})
	f("500", all, 0, internalError)
	f("429", all, 0, deliver.Answer{Outcome: deliver.Failed, Throttled: true})
	f("Retry-After", all, 0, deliver.Answer{Outcome: deliver.Failed, Throttled: true, RetryAfter: 30 * time.Second})
}

func TestTroubleThatBeginsWhileANodeLeavesDelaysNoOthers(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		var leave sync.Once
		seconds := f.playTrouble(func(node string) (time.Duration, deliver.Answer) {
			if node != "b" {
				return 0, deliver.Answer{}
			}

			leave.Do(func() { close(f.nodes["b"].leaving) })
			return 0, internalError
		})
		if seconds >= 10 {
			t.Errorf("the other nodes were %d s late", seconds)
		}
	})
}

func TestTroubleOfAllNodesMovesLittle(t *testing.T) {
	f := func(delay time.Duration, a deliver.Answer) {
		runFleet(t, func(t *testing.T, f *fleet) {
			f.playTrouble(func(string) (time.Duration, deliver.Answer) { return delay, a })
			for name, n := range f.nodes {
				if moved := n.status().HandedOver; moved > 15 {
					t.Errorf("%s, %s: %s has handed over %d s of samples", delay, a.Outcome, name, moved)
				}
			}
		})
	}

	f(0, internalError)
	f(3*time.Second, deliver.Answer{})
	f(7*time.Second, deliver.Answer{})
}

func TestAReceiverThatBecomesSlowGetsFewRepeats(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		var begun atomic.Int64
		f.trouble = func(string) (time.Duration, deliver.Answer) {
			if begun.Add(1) == 1 {
				return 0, deliver.Answer{}
			}
			return 8 * time.Second, deliver.Answer{}
		}

		f.start("a", nil)
		f.scrape(80 * time.Second)
		f.wait(time.Minute)
		f.checkComplete()

		if repeats := int(begun.Load()) - f.requests; repeats > f.requests/10 {
			t.Errorf("%d repeats for %d requests", repeats, f.requests)
		}
	})
}

func TestAHangDoesNotDelayTheNextRepeat(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		var begun atomic.Int64
		f.trouble = func(string) (time.Duration, deliver.Answer) {
			if n := begun.Add(1); n == 2 || n == 4 {
				return 30 * time.Second, deliver.Answer{}
			}
			return 0, deliver.Answer{}
		}

		f.start("a", nil)
		for range 20 {
			if err := f.write(t.Context(), "a", "/a"); err != nil {
				t.Fatal(err)
			}
			f.wait(time.Second)
		}
		f.checkComplete()
	})
}

func TestABatchThatHasWaitedForAPausedNodeMayBeADuplicate(t *testing.T) {
	f := func(age time.Duration, want int64) {
		t.Helper()
		h := header{Batch: 2, Tried: 5, Sent: time.Now().Add(-age).UnixMilli()}
		if got := findSentUpTo(h, []queue.Record{{Written: 9}}); got != want {
			t.Errorf("after %s, records up to %d may be duplicates; want %d", age, got, want)
		}
	}

	runFleet(t, func(*testing.T, *fleet) {
		f(0, 5)
		f(6*time.Second, 9)
	})
}

// A node that is short of CPU time can neither deliver its backlog nor hand it over in time.
func TestAStarvedNodeDelaysNoOthersOnceItsMovedSeriesAreDelivered(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.afterCall = func() { backoff.Sleep(t.Context(), 20*time.Second) }
		starvedFrom := time.Now().Add(25 * time.Second)

		seconds := f.playTrouble(func(node string) (time.Duration, deliver.Answer) {
			if node != "b" || time.Now().Before(starvedFrom) {
				return 0, deliver.Answer{}
			}
			return 15 * time.Second, deliver.Answer{}
		})
		if seconds >= 10 {
			t.Errorf("the other nodes were %d s late", seconds)
		}
		if moved := f.nodes["b"].status().HandedOver; moved > 0 {
			t.Errorf("the starved node has handed over %d samples", moved)
		}
	})
}

func TestASlowScrapeThatCrossesAChangeKeepsItsPlaceInTheOrder(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.start("a", nil)
		f.wait(3 * time.Minute)
		began := time.Now().UnixMilli()
		f.start("b", nil)

		f.wait(30 * time.Second)
		f.startOutage()
		f.written["/moved"]++
		last := queue.Record{Kind: 1, Lanes: 1, Items: 1, MinTime: began, MaxTime: began, Payload: []byte("/moved 0 ")}
		if err := a.Handlers()[0].Append(t.Context(), last); err != nil {
			t.Fatal(err)
		}

		// The new owner is the first to try again.
		f.wait(20 * time.Second)
		f.setFault(nil)
		if err := f.write(t.Context(), "b", "/moved"); err != nil {
			t.Fatal(err)
		}

		f.wait(time.Minute)
		f.checkComplete()
	})
}

// Each request of the starved node is progress, but it falls further behind, and cannot hand its backlog over.
func TestAStarvedNodeThatFallsBehindAfterAChangeIsBypassed(t *testing.T) {
	f := func(starved []string, slow []string, wantsOrder bool) {
		runFleet(t, func(t *testing.T, f *fleet) {
			f.starved = starved
			f.afterCall = func() { backoff.Sleep(t.Context(), time.Minute) }
			f.padding = 1 << 10

			seconds := f.playTrouble(func(node string) (time.Duration, deliver.Answer) {
				if slices.Contains(slow, node) {
					return 25 * time.Second, deliver.Answer{}
				}
				return 0, deliver.Answer{}
			})
			if hasWaited := seconds > 12; hasWaited != wantsOrder {
				t.Errorf("starved %q, slow %q: the other nodes were %d s late", starved, slow, seconds)
			}
		})
	}

	f([]string{"b"}, []string{"b"}, false)
	f([]string{"a", "b", "c"}, []string{"b"}, true)
	f(nil, []string{"b"}, true)
}
