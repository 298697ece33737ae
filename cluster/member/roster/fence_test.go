package roster

import (
	"fmt"
	"testing"
	"time"
)

func TestFencedNodeWithdrawsAtOnceAndRejoins(t *testing.T) {
	r := newTestRoster("a")
	r.receivePulses(at(0), "a")
	r.Ready(at(0))
	r.run(0.25, 6, func(now time.Time) { r.receiveAcks(now, "a"); r.receivePulses(now, "a") })
	r.drainActions()
	r.Fence(at(60), at(7))
	r.wantMembers(t, "a -3600, me 5..7.001")
	if got := r.drainActions(); got != "sync a, withdraw, announce, tell a" {
		t.Error(got)
	}
	r.Tick(at(60))
	r.wantMembers(t, "a -3600, me 5..7.001, me 65")
	r.run(60.25, 66, func(now time.Time) { r.receiveAcks(now, "a"); r.receivePulses(now, "a") })
	r.wantStage(t, Serving)
	if c := r.Counts(at(66)); c.Fenced != 5*time.Second {
		t.Errorf("%+v", c)
	}
}

func TestFenceCompletesALeave(t *testing.T) {
	r := newTestRoster("a")
	r.receivePulses(at(0), "a")
	r.Ready(at(0))
	r.run(0.25, 6, func(now time.Time) { r.receiveAcks(now, "a"); r.receivePulses(now, "a") })
	r.Leave(at(7))
	r.Fence(at(9), at(7.5))
	r.wantStage(t, Left)
	r.wantMembers(t, "a -3600, me 5..7.501")
}

// Both the withdrawal and the next join carry the window in which the node served.
func TestPeersAgreeOnTheWindowOfAFencedNode(t *testing.T) {
	f := func(stage Stage, fence, served float64, want string) {
		t.Helper()
		r, other := newTestRoster("a"), newTestRoster("a")
		other.cfg.Name, other.table.self.Name = "other", "other"
		r.receivePulses(at(0), "a")
		r.Ready(at(0))
		each := func(now time.Time) { r.receiveAcks(now, "a"); r.receivePulses(now, "a") }
		r.run(0.25, 3, each)
		if stage == Serving {
			r.run(3.25, 6, each)
		}
		r.wantStage(t, stage)
		other.Learn(at(4), r.Self())
		r.Fence(at(fence), at(served))
		r.wantMembers(t, "a -3600, "+want)
		other.Learn(at(fence), r.Self())
		other.wantMembers(t, "a -3600, "+want)
		r.Tick(at(fence))
		other.Learn(at(fence), r.Self())
		again := fmt.Sprintf("a -3600, %s, me %g", want, fence+5)
		r.wantMembers(t, again)
		other.wantMembers(t, again)
	}
	f(Serving, 60, 6.5, "me 5..6.501")
	f(Serving, 7, 60, "me 5..7") // its clock went back
	f(Joining, 4, 3, "me 5..5")  // it had not begun
	f(Joining, 30, 3, "me 5..5")
}

func TestAnEntryKeepsItsLatestFormerWindows(t *testing.T) {
	var e Entry
	for i := range 5 {
		e.From = at(float64(10 * i))
		e.closeWindow(at(float64(10*i + 3)))
	}
	for i, w := range e.Former {
		if begin := float64(40 - 10*i); !w.From.Equal(at(begin)) || !w.Until.Equal(at(begin+3)) {
			t.Errorf("window %d is %v", i, w)
		}
	}
	if !e.From.IsZero() || !e.Until.IsZero() {
		t.Errorf("%+v", e)
	}
}

// No other node can have taken over.
func TestSingleNodeIsNotFenced(t *testing.T) {
	r := newTestRoster()
	r.Ready(at(0))
	r.Fence(at(60), at(50))
	r.wantStage(t, Serving)
	r.wantMembers(t, "me 0")
}

func TestADeathBeforeFromLeavesAnEmptyWindow(t *testing.T) {
	r := newWatchingRoster("a", "b")
	joiner := newServingEntry("b")
	joiner.Instance = NewInstance(at(5), 0)
	joiner.Addr = "b:2"
	joiner.From = at(12)
	joiner.Down, joiner.DownAt = true, at(11)
	b := newServingEntry("b")
	b.Down, b.DownAt = true, at(1)
	r.Learn(at(13), b, joiner)
	r.wantMembers(t, "a -3600, b -3600..1, b 12..12")
	if m, ok := r.View().Owner(0, at(12)); !ok || m.Name != "a" {
		t.Errorf("owner is %v %t", m, ok)
	}
}
