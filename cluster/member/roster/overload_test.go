package roster

import (
	"slices"
	"testing"
	"time"
)

// newResumedRoster returns a serving node that was paused from 6 to 10 seconds.
func newResumedRoster(t *testing.T) *Roster {
	r := newTestRoster("a", "b")
	r.receivePulses(at(0), "a", "b")
	r.Ready(at(0))
	r.run(0.25, 6, func(now time.Time) { r.receiveAcks(now, "a", "b"); r.receivePulses(now, "a", "b") })
	r.drainActions()

	r.Resume(at(10), at(6))
	r.Tick(at(10))
	if mayServe, _ := r.Permit(at(10)); mayServe || r.drainActions() != "sync a, sync b, sync me" {
		t.Fatal("the node does not wait for its peers")
	}
	return r
}

func TestAPausedNodeWithdrawsOnlyIfAPeerHasTakenOver(t *testing.T) {
	f := func(isFoundDead bool, responders []string, wantWindows string, wantIgnored time.Duration) {
		t.Helper()
		r := newResumedRoster(t)
		report := r.Self()
		report.Down = isFoundDead
		r.Learn(at(10), report)
		r.RecordSync("me", at(10))
		for _, name := range responders {
			r.RecordSync(name, at(10))
		}

		r.Tick(at(11))
		r.wantMembers(t, "a -3600, b -3600, "+wantWindows)
		if mayServe, ignored := r.Permit(at(11)); !mayServe || ignored != wantIgnored {
			t.Errorf("may serve: %t; ignores pauses of %s", mayServe, ignored)
		}
		if hasAnnounced := r.Self().Seq > report.Seq; hasAnnounced != isFoundDead {
			t.Errorf("has announced itself: %t", hasAnnounced)
		}
	}

	f(true, []string{"a"}, "me 5..6.001, me 16", 0)
	f(true, nil, "me 5", maxIgnoredPause)
	f(false, []string{"a"}, "me 5", maxIgnoredPause)
	f(false, []string{"a", "b"}, "me 5", 0)
}

// The peers are healthy and have taken over, so the node would repeat their scrapes.
func TestANodeThatIsSlowAfterItsPauseWaitsForItsPeers(t *testing.T) {
	r := newResumedRoster(t)
	report := r.Self()
	report.Down = true
	r.Learn(at(10), report)

	r.run(10.25, 12, func(time.Time) {})
	r.RecordSync("me", at(10))
	r.Tick(at(12.25))
	if mayServe, _ := r.Permit(at(12.25)); mayServe {
		t.Error("the node serves before it could read the responses of its peers")
	}

	r.RecordSync("a", at(10))
	r.Tick(at(12.5))
	r.wantMembers(t, "a -3600, b -3600, me 5..6.001, me 17.5")
}

func TestANodeThatCannotReachItselfServesAfterAPause(t *testing.T) {
	f := func(responders []string, wantServing float64) {
		t.Helper()
		r := newResumedRoster(t)
		for _, name := range responders {
			r.RecordSync(name, at(10))
		}

		for second := 10.25; second <= wantServing; second += 0.25 {
			r.Tick(at(second))
			if mayServe, _ := r.Permit(at(second)); mayServe != (second == wantServing) {
				t.Errorf("at %v, may serve: %t", second, mayServe)
			}
		}
	}

	f([]string{"a", "b"}, 10.25)
	f(nil, 14)
}

func TestASlowResponseIsNoWrongClock(t *testing.T) {
	r := newTestRoster("a")
	r.Compare(at(3), "a", Pulse{Instance: newServingEntry("a").Instance, Clock: at(0)}, 3*time.Second)
	if skew, isMeasured := r.Skews(at(3))["a"]; skew != 0 || !isMeasured || r.Skew(at(3)) != 0 {
		t.Errorf("the skew is %s; measured: %t", skew, isMeasured)
	}
}

func TestPausesBeforeTheFirstSlotAreNoFlapping(t *testing.T) {
	r := newTestRoster("a", "b")
	r.Fence(at(1), at(1))
	r.Fence(at(3), at(3))
	if c := r.Contact(at(3)); c.IsFlapping || !c.WasInterrupted {
		t.Errorf("before the first slot: %+v", c)
	}
	r.Ready(at(3))
	r.run(3, 15, func(now time.Time) { r.receivePulses(now, "a", "b"); r.receiveAcks(now, "a", "b") })
	r.Fence(at(17), at(15))
	if !r.Contact(at(17)).IsFlapping {
		t.Error("a further pause of a serving node is no flapping")
	}
}

// Without a request, the node would conclude that no peer can connect to it.
func TestFalselyAccusedNodeMakesItsWatchersPoll(t *testing.T) {
	r := newTestRoster("a", "b")
	r.SetChecksum(7)
	accusation := r.Self()
	accusation.Down = true
	r.Learn(at(1), accusation)
	if r.Pulse(at(1)).Checksum != 0 {
		t.Error("the watchers may still use their caches")
	}
	r.RecordRequest(at(2))
	if r.Pulse(at(2)).Checksum != 7 {
		t.Error("the checksum has not returned")
	}
}

func TestAPeerCountsAsStarvedUntilItsNextPulseOrRestart(t *testing.T) {
	r := newTestRoster("a", "b")
	f := func(want ...string) {
		t.Helper()
		if got := r.ListStarved(at(1)); !slices.Equal(got, want) {
			t.Errorf("starved are %q; want %q", got, want)
		}
	}

	for _, name := range []string{"a", "b"} {
		r.Compare(at(0), name, Pulse{Instance: idOf(name), Clock: at(0), IsStarved: true}, -1)
	}
	f("a", "b")

	r.receivePulses(at(1), "a")
	f("b")

	r.Learn(at(1), Entry{Name: "b", Addr: "elsewhere:1", Instance: idOf("b") + 1, Seq: 1})
	f()
}
