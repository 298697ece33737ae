package roster

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// newServingRoster returns a roster that has served since -10 among peers.
func newServingRoster(quorum int, peers ...string) *Roster {
	r := New(Config{Name: "me", Addr: "me:1", Instance: NewInstance(at(-10), 0), Quorum: owner.Quorum{Size: quorum}})
	r.Ready(at(-10))
	for _, p := range peers {
		r.Learn(epoch, newServingEntry(p))
	}
	r.Take()
	return r
}

// runWithPeers lets time pass while the peers respond.
func (r *Roster) runWithPeers(from, to float64, peers ...string) {
	r.run(from, to, func(now time.Time) {
		r.receivePulses(now, peers...)
		r.receiveAcks(now, peers...)
	})
}

func (r *Roster) mustStepAside(t *testing.T, seconds float64, fault Fault) {
	t.Helper()
	if err := r.StepAside(at(seconds), fault); err != nil {
		t.Fatal(err)
	}
}

func newAsideEntry(name string, effective float64) Entry {
	e := newServingEntry(name)
	e.closeWindow(at(effective))
	e.Seq, e.Aside = 3, StaleDiscovery
	return e
}

func TestNodeStepsAsideAndReturnsAtAnnouncedTimes(t *testing.T) {
	r := newServingRoster(0, "a", "b")
	r.mustStepAside(t, 0, StaleDiscovery)
	r.wantMembers(t, "a -3600, b -3600, me -10..5")
	check := func(until float64, stage Stage, action string) {
		t.Helper()
		r.runWithPeers(until, until, "a", "b")
		if actions := r.drainActions(); r.Stage() != stage || !r.IsReady() || !strings.Contains(actions, action) {
			t.Errorf("at %g: stage %s, ready %t, actions %q", until, r.Stage(), r.IsReady(), actions)
		}
	}
	check(0.25, SteppingAside, "announce")
	check(5, Aside, "withdraw")
	r.Return(at(60))
	check(60, Joining, "announce")
	check(65, Serving, "participate")
	r.wantMembers(t, "a -3600, b -3600, me -10..5, me 65")
}

func TestStepAsideIsRefusedIfTheClusterNeedsTheNode(t *testing.T) {
	f := func(r *Roster, want error) {
		t.Helper()
		if err := r.StepAside(epoch, Flapping); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	f(newTestRoster("a", "b"), ErrNotServing)
	f(newServingRoster(0, "a"), errTooManyAside)
	f(newServingRoster(3, "a", "b"), errTooFewLeft)
	f(newServingRoster(2, "a", "b"), nil)
	for peers, want := range map[string]error{"b c d": errTooManyAside, "b c d e": nil} {
		r := newServingRoster(0, strings.Fields(peers)...)
		r.Learn(epoch, newAsideEntry("a", -20))
		f(r, want)
	}
}

func TestLaterOfTwoStepsAsideIsCancelled(t *testing.T) {
	for effective, want := range map[float64]string{4.9: "me -10", 5.1: "me -10..5"} {
		r := newServingRoster(0, "a", "b")
		r.mustStepAside(t, 0, StaleDiscovery)
		r.Learn(at(0.2), newAsideEntry("a", effective))
		r.runWithPeers(0.25, 6, "a", "b")
		if got := r.formatMembers(); !strings.HasSuffix(got, want) {
			t.Errorf("with a peer stepping aside at %g the members are %q", effective, got)
		}
	}
}

func TestUnacknowledgedStepAsideIsPostponed(t *testing.T) {
	r := newServingRoster(0, "a", "b")
	r.mustStepAside(t, 0, StaleDiscovery)
	r.run(0, 6, func(now time.Time) { r.receivePulses(now, "a", "b") })
	r.wantMembers(t, "a -3600, b -3600, me -10..10")
}

func TestNodeReturnsWhenALeavingPeerWouldBreakTheQuorum(t *testing.T) {
	for quorum, want := range map[int]string{0: "me -10..5", 2: "me -10..5, me 14"} {
		r := newServingRoster(quorum, "a", "b")
		r.mustStepAside(t, 0, StaleDiscovery)
		r.runWithPeers(0, 10, "a", "b")
		leaving := newServingEntry("a")
		leaving.Seq, leaving.Until = 3, at(14)
		r.Learn(at(10), leaving)
		r.runWithPeers(10.25, 20, "b")
		r.wantMembers(t, "a -3600..14, b -3600, "+want)
	}
}

func TestIsolatedNodeReturnsAtOnceUnlessItFlaps(t *testing.T) {
	for fault, want := range map[Fault]string{StaleDiscovery: "me 12.75", Flapping: "me 42.75"} {
		r := newServingRoster(0, "a", "b")
		r.mustStepAside(t, 0, fault)
		r.runWithPeers(0, 10, "a", "b")
		r.run(10.25, 50, nil)
		if got := r.formatMembers(); !strings.HasSuffix(got, want) {
			t.Errorf("%s: the members are %q", fault, got)
		}
	}
}

func TestNodeThatStandsAsideLeavesWithAnAnnouncement(t *testing.T) {
	for when, want := range map[float64]float64{2: 5, 8: 8} {
		r := newServingRoster(0, "a", "b")
		r.mustStepAside(t, 0, StaleDiscovery)
		r.runWithPeers(0, when, "a", "b")
		r.Leave(at(when))
		r.runWithPeers(when, 9, "a", "b")
		r.wantMembers(t, "a -3600, b -3600, me -10..5")
		if r.Stage() != Left || !r.Self().Until.Equal(at(want)) || r.IsReady() {
			t.Errorf("left at %g: stage %s, entry %+v", when, r.Stage(), r.Self())
		}
	}
}

func TestDeathOrPauseWhileSteppingAsideEndsWindowEarly(t *testing.T) {
	r := newServingRoster(0, "a", "b")
	r.mustStepAside(t, 0, StaleDiscovery)
	r.Fence(at(4), at(1.999))
	r.wantStage(t, Aside)
	r.wantMembers(t, "a -3600, b -3600, me -10..2")

	dead := newAsideEntry("a", 5)
	dead.Down, dead.DownAt = true, at(1)
	r = newTestRoster()
	r.Learn(at(2), dead)
	r.wantMembers(t, "a -3600..1")
}

func TestFaultReachesPeers(t *testing.T) {
	message, err := DecodeMessage(EncodeMessage(Message{Entries: []Entry{newAsideEntry("a", 5)}}))
	if err != nil {
		t.Fatal(err)
	}
	r := newTestRoster()
	r.Learn(epoch, message.Entries...)
	if got := r.Entries()[1].Aside; got != StaleDiscovery {
		t.Errorf("fault is %s", got)
	}
}

// receiveOwnDeath delivers a report that this node was found dead.
func (r *Roster) receiveOwnDeath(now time.Time) {
	e := r.Self()
	e.Down, e.DownAt = true, now
	r.Learn(now, e)
}

func TestUnreachableNodeSendsHeartbeatsUntilARequestArrives(t *testing.T) {
	r := newServingRoster(0, "a", "b")
	r.receiveOwnDeath(at(1))
	r.runWithPeers(1, 10, "a", "b")
	r.Take()
	r.runWithPeers(10.25, 11, "a", "b")
	if actions := r.drainActions(); actions != "tell a, tell b, tell a, tell b" || !r.Contact(at(11)).IsUnreachable {
		t.Errorf("actions %q, contact %+v", actions, r.Contact(at(11)))
	}
	r.RecordRequest(at(11))
	r.runWithPeers(11.25, 13, "a", "b")
	if actions := r.drainActions(); actions != "" || r.Contact(at(13)) != (Contact{}) {
		t.Errorf("after a request: actions %q, contact %+v", actions, r.Contact(at(13)))
	}
}

func TestHeartbeatsInALargeClusterGoToTheWatchersOnly(t *testing.T) {
	var peers []string
	for c := 'a'; c <= 'z'; c++ {
		peers = append(peers, string(c)+"1", string(c)+"2")
	}
	r := newServingRoster(0, peers...)
	r.receiveOwnDeath(at(1))
	r.runWithPeers(1, 2, peers...)
	r.Take()
	r.runWithPeers(2.25, 2.5, peers...)
	var got []string
	for _, a := range r.Take() {
		got = append(got, a.Peer)
	}
	var want []string
	for name, watched := range listWatchedByNode(append(peers, "me")) {
		if slices.Contains(watched, "me") {
			want = append(want, name)
		}
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("heartbeats go to %v, want %v", got, want)
	}
}

func TestOnlyRepeatedInterruptionsOfItsOwnMakeANodeFlap(t *testing.T) {
	f := func(events string, want bool) {
		t.Helper()
		var c contactLog
		now := epoch
		for event := range strings.FieldsSeq(events) {
			now = now.Add(time.Second)
			switch event {
			case "isolated":
				c.isolatedAt = now
			case "revived":
				c.recordRevival(now)
			case "paused":
				c.recordInterruption(now)
			default:
				d, _ := time.ParseDuration(event)
				now = now.Add(d)
			}
		}
		if got := c.summarize(now); got.IsFlapping != want || (want && !got.WasInterrupted) {
			t.Errorf("%s: %+v", events, got)
		}
	}
	f("isolated revived isolated revived", true)
	f("paused 4m isolated revived", true)
	f("paused 5m paused", false)
	f("paused paused 1m", false)
	f("isolated revived revived revived", false) // the peers return one by one
	f("revived revived", false)                  // a peer flaps
	f("isolated isolated", false)                // the peers have crashed
}

func TestUnreachableNodePostponesNoChange(t *testing.T) {
	r := newServingRoster(0, "b")
	e := newAsideEntry("a", -20)
	e.Aside = UnreachableNode
	r.Learn(epoch, e)
	r.Leave(epoch)
	r.run(0, 6, func(now time.Time) {
		r.receivePulses(now, "a", "b")
		r.receiveAcks(now, "b")
	})
	r.wantMembers(t, "a -3600..-20, b -3600, me -10..5")
}
