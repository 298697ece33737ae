package roster

import (
	"testing"
	"time"
)

func TestRestartAtSameAddressEndsPreviousIncarnation(t *testing.T) {
	r := newWatchingRoster("a", "b")
	restarted := newServingEntry("a")
	restarted.Instance, restarted.From = NewInstance(at(11), 0), at(17)
	r.Learn(at(11.5), restarted)
	r.wantMembers(t, "a -3600..9.75, a 17, b -3600")
}

// If the clock went back, the new incarnation has the lower instance. The address shows that the
// other one has ended.
func TestARestartWithAClockThatWentBack(t *testing.T) {
	r := newTestRoster()
	past := newServingEntry("me")
	past.Addr = "me:1"
	past.Instance = NewInstance(at(100), 0)
	past.From = at(-50)
	r.Learn(at(0), past)
	if !r.Ended(at(0), "me", past.Instance) {
		t.Error("the previous incarnation still counts as alive")
	}
}

func TestTheFirstWithANameKeepsIt(t *testing.T) {
	r := newTestRoster("a")
	rival := newServingEntry("me")
	rival.Addr = "elsewhere:1"
	r.receivePulses(at(0), "a")
	r.Learn(at(0), rival)
	r.Ready(at(0))
	r.wantStage(t, Displaced)
	r.wantMembers(t, "a -3600, me -3600")
	if m := r.View().Members()[1]; !m.Peer {
		t.Error("the member with this node's name is not marked as a peer")
	}
	if r.Rival() != "elsewhere:1" {
		t.Error(r.Rival())
	}
	each := func(now time.Time) { r.receivePulses(now, "a", "me"); r.receiveAcks(now, "a") }
	r.run(0.25, 10, each)
	r.wantStage(t, Displaced)
	rival.Down, rival.DownAt = true, at(10)
	r.run(10.25, 12, func(now time.Time) { r.receivePulses(now, "a"); r.receiveAcks(now, "a") })
	r.Learn(at(12), rival)
	r.run(12.25, 20, func(now time.Time) { r.receivePulses(now, "a"); r.receiveAcks(now, "a") })
	r.wantStage(t, Serving)
}

func TestTheLaterOfTwoWithdraws(t *testing.T) {
	r := newTestRoster("a")
	r.receivePulses(at(0), "a")
	r.Ready(at(0))
	later := newServingEntry("me")
	later.Addr = "elsewhere:1"
	later.Instance = NewInstance(at(1), 0)
	later.From = at(8)
	r.Learn(at(3), later)
	r.wantStage(t, Joining)
	r.wantMembers(t, "a -3600, me 5")
	earlier := later
	earlier.Addr = "third:1"
	earlier.Instance = NewInstance(at(-1), 0)
	earlier.From = at(4)
	r.Learn(at(3), earlier)
	r.wantStage(t, Displaced)
	r.wantMembers(t, "a -3600, me 4")
}

func TestLeavingNodeThatLosesItsNameDeparts(t *testing.T) {
	r := newTestRoster("a")
	r.receivePulses(at(0), "a")
	r.Ready(at(0))
	r.Leave(at(4))
	r.wantStage(t, Leaving)

	r.Refused(at(4))
	r.wantStage(t, Left)
	r.wantMembers(t, "a -3600")
}

func TestANameIsFreeWhenTheGossipNoLongerRefusesIt(t *testing.T) {
	r := newTestRoster()
	r.Refused(at(0))
	r.Ready(at(0))
	r.run(0.25, 2.75, nil)
	r.wantStage(t, Displaced)
	r.run(3, 3.5, nil)
	r.wantStage(t, Serving)
}

func TestDigestOfADisplacedNodeFollowsItsReloads(t *testing.T) {
	r := newTestRoster()
	rival := newServingEntry("me")
	rival.Addr = "elsewhere:1"
	r.Learn(at(0), rival)
	r.receivePulses(at(0), "me")
	r.Ready(at(0))
	r.wantStage(t, Displaced)
	before := r.Digest(at(1))
	r.SetConfig(at(1), 7)
	if r.Digest(at(1)) == before {
		t.Error("the digest has not changed with the entry")
	}
}

func TestPeersWithOneNameAreTwinsWhileBothAreAlive(t *testing.T) {
	r := newTestRoster("a")
	twin := newServingEntry("a")
	twin.Addr = "elsewhere:1"
	twin.Instance = NewInstance(at(1), 0)
	twin.From = time.Time{}
	r.Learn(at(1), twin)

	r.Heard(at(5), "a", twin.Instance)
	if _, _, found := r.FindTwins(at(5)); found {
		t.Error("a process that may have crashed is a twin")
	}

	r.Heard(at(5), "a", newServingEntry("a").Instance)
	if _, b, found := r.FindTwins(at(5)); !found || b.Addr != twin.Addr {
		t.Errorf("found is %t, at %q", found, b.Addr)
	}
}
