package roster

import (
	"testing"
	"time"
)

func TestStarvedNodeOfALargeClusterDelaysItsJoin(t *testing.T) {
	// The ticks are a second apart until starvedUntil, and the node is ready from the first.
	f := func(nodes int, peersServe bool, starvedUntil, want float64) {
		t.Helper()
		r, names := newTestRoster(), makeNames(nodes-1)
		for _, name := range names {
			e := newServingEntry(name)
			if !peersServe {
				e.From = time.Time{}
			}
			r.Learn(at(0), e)
		}
		r.Tick(at(0))
		now := 0.0
		for r.Stage() == Viewing && now < 60 {
			now += 0.25
			if now < starvedUntil {
				now += 0.75
			}
			r.receivePulses(at(now), names...)
			r.Tick(at(now))
			r.Ready(at(now))
		}
		if now != want {
			t.Errorf("%d nodes, starved until %g s: the join is announced at %g s, want %g s", nodes, starvedUntil, now, want)
		}
	}
	f(17, true, 0, 0.25)
	f(17, true, 5, 7)
	f(17, true, 60, 31)
	f(17, false, 5, 1)
	f(16, true, 5, 1)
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
