package order

import (
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// epoch lies on the grid of barriers.
var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// at returns the time some seconds after epoch.
func at(seconds float64) time.Time { return epoch.Add(time.Duration(seconds * float64(time.Second))) }

func TestBarriersFollowChangesOfOwnership(t *testing.T) {
	a, b := owner.Member{Name: "a"}, owner.Member{Name: "b"}
	// The view is set at 1000 s. Records are written at the given times; -1 is no barrier.
	f := func(view owner.View, writes, want []float64) {
		t.Helper()
		var barriers Barriers
		barriers.SetView(owner.NewView(a, b), epoch)
		barriers.Next(at(999))
		barriers.SetView(view, at(1000))
		var got []float64
		for _, w := range writes {
			if barrier := barriers.Next(at(w)); barrier.IsZero() {
				got = append(got, -1)
			} else {
				got = append(got, barrier.Sub(epoch).Seconds())
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got barriers %v, want %v", got, want)
		}
	}
	joins := owner.NewView(a, b, owner.Member{Name: "c", From: at(1201)})
	f(owner.NewView(a, b), []float64{1000, 1010}, []float64{-1, -1})
	f(owner.NewView(a), []float64{1000, 1000.5, 1003.5, 1011, 1011.5, 1013, 1015, 1017}, []float64{1000, -1, 1003, 1010, -1, 1012, -1, 1016})
	f(owner.NewView(a), []float64{1063, 1070, 1080}, []float64{1060, 1064, -1})
	f(joins, []float64{1100, 1200, 1201.5, 1201.8, 1204}, []float64{-1, -1, 1201, -1, 1204})
	f(joins, []float64{5000, 5001}, []float64{1264, -1})
}

func TestLongIntervalsNeedNoFineBarriers(t *testing.T) {
	barriers := Barriers{MinInterval: shortInterval}
	barriers.SetView(owner.Alone("a"), at(1001))
	var got []float64
	for now := 1001.0; now < 1010; now++ {
		if barrier := barriers.Next(at(now)); !barrier.IsZero() {
			got = append(got, barrier.Sub(epoch).Seconds())
		}
	}
	if want := []float64{1001, 1004, 1008}; !slices.Equal(got, want) {
		t.Errorf("got barriers %v, want %v", got, want)
	}
}

func TestRecordIsOrderedBehindASharedBarrierAndAKnownHead(t *testing.T) {
	var b Barriers
	b.SetView(owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b", From: at(101)}), at(90))
	f := func(written, head, now float64, want bool) {
		t.Helper()
		if got := b.IsOrdered(at(written), at(head), at(now)); got != want {
			t.Errorf("written at %g s with the head at %g s: got %t at %g s", written, head, got, now)
		}
	}
	f(99, 0, 101.4, true)   // behind the barrier at 100 s
	f(100, 0, 101.9, false) // the queue may catch up, and no longer announce this record
	f(100, 0, 102, true)
	f(100, 95, 102, false)  // the peers may not have received the head
	f(101, 0, 104.4, false) // a peer's clock may not have reached the barrier
	f(101, 0, 104.5, true)
	f(104, 0, 108, false)
}

// A node joins and is killed again while the queue gets no records.
func TestChangeBetweenTwoRecordsIsABarrier(t *testing.T) {
	var b Barriers
	b.SetView(owner.Alone("a"), epoch)
	b.Next(at(100))
	b.SetView(owner.Alone("a"), at(130))
	if !b.Next(at(130)).Equal(at(130)) {
		t.Error("the record has no barrier")
	}
}

func TestThereIsNoBarrierWithoutAView(t *testing.T) {
	if got := new(Barriers).Next(epoch); !got.IsZero() {
		t.Errorf("got %s", got)
	}
}

func TestRepeatReturnsTheBarrierAgain(t *testing.T) {
	var b Barriers
	b.SetView(owner.Alone("a"), at(1))
	first := b.Next(at(1.2))
	b.Repeat()
	if again := b.Next(at(1.3)); !first.Equal(at(1)) || !again.Equal(first) {
		t.Errorf("got %s, then %s; want %s twice", first, again, at(1))
	}
}

func TestOnlyRecordsOfSourcesThatStayAreUnmoved(t *testing.T) {
	// Changes take effect at 100 s and 300 s. The view is confirmed in every second, except during a pause.
	f := func(pause, slowScrapeEnd, head, now float64, want bool) {
		t.Helper()
		var b Barriers
		b.SetView(owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b", From: at(100), Until: at(300)}), at(90))
		for second := 90.0; second <= now; second++ {
			if second <= head || second >= head+pause {
				b.Confirm(at(second))
			}

			b.RecordWrite(at(second), at(second))
			if second == slowScrapeEnd {
				b.RecordWrite(at(99), at(second))
			}
		}

		if _, got := b.FindChange(at(head), at(now)); got != want {
			t.Errorf("with the head at %g s: got %t at %g s", head, got, now)
		}
	}

	f(0, 0, 99, 150, false)
	f(0, 0, 109, 150, false) // a late scrape
	f(0, 0, 110, 150, true)
	f(0, 130, 130, 150, false)
	f(0, 130, 131, 150, true)
	f(0, 170, 110, 180, true) // no barrier follows that old sample
	f(4, 0, 120, 150, true)
	f(5, 0, 120, 150, false)
	f(0, 0, 290, 295, false)
}

func TestNoBarrierWaitsForAnUnmovedBacklogUntilTheNextChange(t *testing.T) {
	f := func(sender Local, window time.Duration, changed, want float64) {
		t.Helper()
		sender.Policy = ForSamples(window)
		sender.Head = at(20)
		tracker := NewTracker("a", epoch)
		tracker.Receive("b", NewTracker("b", epoch).composeMessage(sender, "", false, at(50)), at(50))

		if got := tracker.Update(Local{Policy: sender.Policy, Changed: at(changed)}, at(51)).Head; !got.Equal(at(want)) {
			t.Errorf("after a change at %g s, the queue waits for %s; want %g s", changed, got, want)
		}
	}

	unmoved := Local{IsUnmoved: true}
	f(unmoved, time.Hour, 0, 64)
	f(unmoved, time.Hour, -100, 20)
	f(unmoved, time.Hour, 47, 20)
	f(unmoved, time.Minute, 0, 35)
	f(Local{}, time.Hour, 0, 20)
	f(Local{IsUnmoved: true, HasGuests: true}, time.Hour, 0, 20)
	f(Local{IsUnmoved: true, UsesDeputies: true}, time.Hour, 0, 20)
}
