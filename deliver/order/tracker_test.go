package order

import (
	"slices"
	"testing"
	"time"
)

var policy = ForSamples(time.Hour)

// exchangeMessages updates the nodes a and b every second and after each message, as a writer
// does. It returns the seconds in which messages were sent, once for each message.
func exchangeMessages(t *testing.T, seconds int, state func(node string, now time.Time) Local) (sent []int) {
	t.Helper()
	other := map[string]string{"a": "b", "b": "a"}
	trackers := map[string]*Tracker{"a": NewTracker("a", epoch), "b": NewTracker("b", epoch)}
	for second := range seconds {
		now := at(float64(second))
		for due, updates := []string{"a", "b"}, 0; len(due) > 0; due, updates = due[1:], updates+1 {
			if updates > 10 {
				t.Fatalf("the replies of second %d do not end", second)
			}
			node := due[0]
			l := state(node, now)
			l.Policy = policy
			l.Peers = []string{other[node]}
			l.MayRelay = true
			plan := trackers[node].Update(l, now)
			for _, to := range plan.SendTo {
				trackers[to].Receive(node, plan.Message, now)
				due, sent = append(due, to), append(sent, second)
			}
		}
	}
	return sent
}

func TestHealthyNodesSendOnlyTheInitialQuery(t *testing.T) {
	sent := exchangeMessages(t, 300, func(_ string, now time.Time) Local {
		return Local{Head: now.Add(-time.Second), Accepted: now}
	})
	if len(sent) < 2 || slices.Max(sent) > 0 {
		t.Errorf("messages were sent in the seconds %v, want only the queries and their replies", sent)
	}
}

func TestQueueWithoutAnOrderSendsNoQuery(t *testing.T) {
	if to := NewTracker("a", epoch).Update(Local{Peers: []string{"b"}}, epoch).SendTo; len(to) > 0 {
		t.Errorf("a message goes to %q", to)
	}
}

func TestRepliesCauseNoEndlessReplies(t *testing.T) {
	states := []Local{{}, {Relaying: true}, {Head: at(-60)}, {Head: at(-30)}, {Head: at(-60), HeldBack: true}, {Head: at(-30), HeldBack: true}}
	for _, a := range states {
		for _, b := range states {
			const seconds = 60
			sent := exchangeMessages(t, seconds, func(node string, _ time.Time) Local { return map[string]Local{"a": a, "b": b}[node] })
			if len(sent) > 2*seconds {
				t.Errorf("%d messages in %d s between %+v and %+v", len(sent), seconds, a, b)
			}
		}
	}
}

// A writer that is configured only with functions for its messages has no name. An empty WaitsFor
// must not match it.
func TestNodeWithoutANameDoesNotReplyToEveryMessage(t *testing.T) {
	tracker, l := NewTracker("", at(-100)), Local{Policy: policy, Peers: []string{"b"}, Head: at(-60), MayRelay: true}
	tracker.Update(l, at(0))
	tracker.Receive("b", Message{Head: at(-60), Oldest: at(-60), Stalled: true, Sent: at(1)}, at(1))
	if to := tracker.Update(l, at(1)).SendTo; len(to) > 0 {
		t.Errorf("a reply goes to %q, which would reply in turn", to)
	}
}

// waitingState is the state of a queue that waits for the node b, and whose probes succeed.
func waitingState(now time.Time) Local {
	return Local{Policy: policy, Peers: []string{"b"}, Head: at(-10), HeldBack: true, ProbeOK: now}
}

func TestPeerWithoutProgressIsBypassed(t *testing.T) {
	// The peer sends a message every second. want is the second in which it is bypassed; -1: not
	// within 1000 s.
	f := func(name string, want int, edit func(second int, m *Message, l *Local)) {
		t.Helper()
		tracker, got := NewTracker("a", at(-100)), -1
		for second := 0; second < 1000 && got < 0; second++ {
			now := at(float64(second))
			m, l := Message{Head: at(-5000), Sent: now}, waitingState(now)
			edit(second, &m, &l)
			tracker.Receive("b", m, now)
			if tracker.Update(l, now).Head.IsZero() {
				got = second
			}
		}
		if got != want {
			t.Errorf("%s: bypassed in second %d, want %d", name, got, want)
		}
	}
	f("stuck", 120, func(int, *Message, *Local) {})
	f("advancing", -1, func(s int, m *Message, _ *Local) { m.Head = at(float64(s - 5000)) })
	f("crawling", -1, func(s int, m *Message, _ *Local) { m.Head = at(float64(s/100) - 5000) })
	f("accepted without a new head", -1, func(_ int, m *Message, _ *Local) { m.Active = m.Sent })
	f("told to wait until second 300", 420, func(_ int, m *Message, _ *Local) { m.Active = at(300) })
	f("told to wait, by a clock that is behind", 420, func(s int, m *Message, _ *Local) { m.Sent, m.Active = at(float64(s-60)), at(240) })
	f("a limit of 10 s", 10, func(_ int, _ *Message, l *Local) { l.PeerTimeout = 10 * time.Second })
	f("not in the way", -1, func(_ int, _ *Message, l *Local) { l.HeldBack = false })
	f("outage until second 100", 220, func(s int, m *Message, l *Local) {
		if s <= 100 {
			l.Contact = Contact{ProbeFailed: m.Sent}
		}
	})
	f("a request fails every 50 s", 120, func(s int, _ *Message, l *Local) { l.ProbeFailed = at(float64(s - s%50)) })
	f("all probes fail", -1, func(_ int, m *Message, l *Local) { l.Contact = Contact{ProbeFailed: m.Sent} })
	f("failing every 7 s", 126, func(s int, m *Message, _ *Local) { m.Failing, m.Failed = true, at(float64(s-s%7)) })
	f("failing, without a time", 120, func(_ int, m *Message, _ *Local) { m.Failing = true })
	f("waiting for a third node", -1, func(_ int, m *Message, _ *Local) { m.WaitsFor = "c" })
	f("waiting for this node", 120, func(_ int, m *Message, _ *Local) { m.WaitsFor = "a" })
	f("restarting every 8 s", 127, func(s int, m *Message, _ *Local) { m.Query, m.Started = s%8 == 7, at(float64(s-(s+1)%8)) })
}

func TestDeadPeerIsAwaitedNoLongerThanItsBacklogWasOld(t *testing.T) {
	f := func(name string, last Message, want int) {
		t.Helper()
		tracker := NewTracker("a", at(-100))
		tracker.Receive("b", last, epoch)

		for second := range 300 {
			now := at(float64(second))
			l := waitingState(now)
			l.Head = now
			l.Failed = at(float64(second - second%7)) // the receiver is flaky

			waits := !tracker.Update(l, now).Head.IsZero()
			if waits != (second < want) {
				t.Fatalf("%s: waits is %t in second %d, want a wait of %d s", name, waits, second, want)
			}
		}
	}

	f("until its silence is noticed", Message{Head: at(-4), Items: 1}, 10)
	f("the age of its backlog", Message{Head: at(-45), Items: 1}, 45)
	f("its age in a delayed message", Message{Head: at(-45), Sent: at(-30), Items: 1}, 15)
	f("at most the timeout", Message{Head: at(-3600), Items: 1}, 120)
	f("a clean stop is no death", Message{Head: at(-4), Items: 1, Stopped: true}, 120)
}

func TestStartOfAnOutageDoesNotShortenTheWaitForADeadPeer(t *testing.T) {
	const recovery = 30
	tracker := NewTracker("a", at(-100))
	var contact Contact
	contact.RecordAccepted(epoch)

	for second := 1; second < 60; second++ {
		now := at(float64(second))
		if second <= 9 {
			tracker.Receive("b", Message{Head: epoch, Items: 1}, now)
		}

		if second < recovery {
			contact.RecordProbe(ProbeUnknown, now, now)
		} else {
			contact.RecordProbe(ProbeAccepted, now, now)
		}

		l := waitingState(now)
		l.Head = at(1)
		l.Contact = contact
		if waits := !tracker.Update(l, now).Head.IsZero(); waits != (second < recovery+8) {
			t.Fatalf("waits is %t in second %d, want a wait of 9 s from second %d", waits, second, recovery-1)
		}
	}
}

func TestSilentPeersTimeOutTogether(t *testing.T) {
	tracker := NewTracker("a", at(-100))
	tracker.Receive("b", Message{Head: at(-600), Items: 1}, epoch)
	tracker.Receive("c", Message{Head: at(-500), Items: 1}, epoch)

	for second := range 131 {
		now := at(float64(second))
		if waits := !tracker.Update(waitingState(now), now).Head.IsZero(); waits != (second < 129) {
			t.Fatalf("second %d: waits is %t", second, waits)
		}
	}
}

func TestNextProcessWaitsForRememberedBacklogs(t *testing.T) {
	old := NewTracker("a", at(-100))
	old.Receive("b", Message{Head: at(-60), Oldest: at(-60), Items: 7}, at(-5))
	restart := func() *Tracker {
		tracker := NewTracker("a", epoch)
		if err := tracker.RestoreHeads(old.SaveHeads()); err != nil {
			t.Fatal(err)
		}
		return tracker
	}
	waits := func(tracker *Tracker, second float64) bool {
		return tracker.Update(waitingState(at(second)), at(second)).WaitsFor == "b"
	}

	absent := restart()
	if !waits(absent, 119) || len(absent.ListSilent(at(119))) != 1 {
		t.Error("the backlog is not awaited and listed within the timeout")
	}
	if got := absent.ListSilent(at(119))[0].Awaited; !got.Equal(at(119)) {
		t.Errorf("the peer was last awaited at %v", got)
	}
	if waits(absent, 120) || len(absent.ListSilent(at(120))) != 0 || absent.SaveHeads() != nil {
		t.Error("the backlog is awaited, listed or saved after the timeout")
	}

	informed := restart()
	informed.Receive("c", Message{Sent: at(1), Started: at(-3), ClusterStarted: at(-3)}, at(1))
	if !waits(informed, 1) {
		t.Error("a peer that has restarted too has ended the wait")
	}
	informed.Receive("d", Message{Sent: at(1), Started: at(-3), ClusterStarted: at(-100)}, at(1))
	if waits(informed, 1) {
		t.Error("the backlog is awaited although a peer that has been running does not wait for it")
	}

	current := restart()
	current.Receive("b", Message{Sent: at(1), Started: at(-2), IsNew: true}, at(1))
	if waits(current, 1) || len(current.ListLost(at(1))) != 0 {
		t.Error("the backlog is awaited or counts as lost after its node has reported none")
	}
}

func TestBacklogIsLostIfItsNodeReturnsWithANewQueue(t *testing.T) {
	f := func(name string, next Message, want int) {
		t.Helper()
		tracker := NewTracker("a", at(-100))
		tracker.Receive("b", Message{Oldest: at(-60), Items: 7, Sent: epoch, Started: at(-90), IsNew: true}, epoch)
		tracker.Receive("b", next, at(30))
		tracker.Receive("b", next, at(31))

		logged := tracker.Update(Local{}, at(31)).Lost
		if listed := tracker.ListLost(at(31)); len(listed) != want || len(logged) != want || len(tracker.ListLost(at(3600))) != 0 {
			t.Errorf("%s: lists %v and logs %v, want %d for a limited time", name, listed, logged, want)
		}
	}
	f("delivered", Message{Sent: at(30), Started: at(-90), IsNew: true}, 0)
	f("restarted with its disk", Message{Sent: at(30), Started: at(29)}, 0)
	f("restarted with an empty disk", Message{Sent: at(30), Started: at(29), IsNew: true}, 1)
}

// A queue without an order sends no query at its start, so its peers have to ask.
func TestMemberThatIsSilentAboutItsBacklogIsAsked(t *testing.T) {
	tracker := NewTracker("a", at(-100))
	tracker.Receive("b", Message{Oldest: at(-60), Items: 7}, epoch)

	if plan := tracker.Update(Local{Peers: []string{"b"}}, at(10)); !plan.Message.Query || !slices.Equal(plan.SendTo, []string{"b"}) {
		t.Errorf("sends %+v to %q", plan.Message, plan.SendTo)
	}
}

func TestBypassEnds(t *testing.T) {
	head := at(-60)
	f := func(name string, contact Contact, messages []Message, wantWait bool) {
		t.Helper()
		tracker := NewTracker("a", at(-100))
		tracker.Receive("b", Message{Head: head, Items: 1}, at(-100))
		if plan := tracker.Update(waitingState(at(20)), at(20)); !plan.Head.IsZero() {
			t.Fatalf("%s: the peer was not bypassed", name)
		}
		for _, m := range messages {
			tracker.Receive("b", m, at(22))
		}
		l := waitingState(at(23))
		l.Contact = contact
		if got := tracker.Update(l, at(23)).WaitsFor == "b"; got != wantWait {
			t.Errorf("%s: waits: %t, want %t", name, got, wantWait)
		}
	}
	f("data is accepted", Contact{Accepted: at(21)}, []Message{{Head: head}}, false)
	f("data is accepted, then fails", Contact{Accepted: at(21), Failed: at(22)}, nil, false)
	f("data only fails", Contact{Failed: at(21)}, []Message{{Head: head}}, true)
	f("data only fails, and the peer is dead", Contact{Failed: at(21)}, nil, false)
	f("the peer restarts", Contact{}, []Message{{Head: head, Query: true}}, true)
	f("the peer has just started", Contact{}, []Message{{Head: head, Query: true, Started: at(22), Sent: at(22)}}, true)
	f("the peer asks a silent node", Contact{}, []Message{{Head: head, Query: true, Started: at(-99), Sent: at(22)}}, false)
	f("the peer advances", Contact{Accepted: at(21)}, []Message{{Head: at(-30)}}, true)
	f("the peer is told to wait", Contact{Accepted: at(21)}, []Message{{Head: head, Sent: at(22), Active: at(50)}}, true)
}

func TestRelayNeedsOwnFailuresAfterAPeersSuccess(t *testing.T) {
	// The queue has been stuck since second 0. The peer's message arrives in second 10.
	f := func(name string, m Message, contact Contact, want ...string) {
		t.Helper()
		tracker := NewTracker("a", epoch)
		l := Local{Policy: policy, Peers: []string{"b"}, Head: epoch, MayRelay: true, Failed: contact.Failed}
		tracker.Update(l, epoch)
		m.Sent = at(10)
		tracker.Receive("b", m, at(10))
		tracker.Update(l, at(10))
		l.Contact = contact
		if got := tracker.Update(l, at(15)).Relay; !slices.Equal(got, want) {
			t.Errorf("%s: relays through %v, want %v", name, got, want)
		}
	}
	reached, failed := Message{Reached: at(9), Quick: at(9)}, Contact{ProbeFailed: at(11), ProbeFailures: 2}
	f("failures after the success", reached, failed, "b")
	f("failures before the success", reached, Contact{ProbeFailed: at(8), ProbeFailures: 2})
	f("one failure", reached, Contact{ProbeFailed: at(11), ProbeFailures: 1})
	f("no failure", reached, Contact{ProbeOK: at(11)})
	f("no success", Message{}, failed)
	f("success at the start of the stall", Message{Reached: at(1), Quick: at(1)}, failed)
	f("the peer's data fails", Message{Reached: at(9), Quick: at(9), Failing: true}, failed)
	f("a slow success", Message{Reached: at(9)}, failed)
	f("a slow success, and a probe", Message{Reached: at(9), Probe: ProbeAccepted}, failed, "b")
	f("a slow success, and own data fails", Message{Reached: at(9)}, Contact{Failed: at(8), ProbeFailed: at(11), ProbeFailures: 2}, "b")
	rejected := Contact{ProbeOK: at(11), ProbeRejected: at(11), ProbeRejections: 2}
	f("only this node's probes are rejected", Message{Reached: at(9), Probe: ProbeAccepted}, rejected, "b")
	f("all probes are rejected", Message{Reached: at(9), Probe: ProbeRejected}, rejected)
	f("the peer has not probed", reached, rejected)
}

func TestAPeersProgressEndsTheBackoffOnce(t *testing.T) {
	tracker := NewTracker("a", at(-100))
	f := func(second, head float64, want bool) {
		t.Helper()
		tracker.Receive("b", Message{Head: at(head)}, at(second))
		l := Local{Policy: policy, Head: at(-60), Failed: at(second - 1)}
		if got := tracker.Update(l, at(second)).Retry; got != want {
			t.Errorf("second %g: retry is %t, want %t", second, got, want)
		}
	}
	f(0, -60, false)
	f(5, -60, false)
	f(10, -55, true)
	f(11, -50, false)
}

// The message about the progress of b is lost.
func TestAWaitingQueueRecoversALostMessage(t *testing.T) {
	a, b := NewTracker("a", at(-100)), NewTracker("b", at(-100))
	advanced := Local{Policy: policy, Peers: []string{"a"}, Head: at(-5)}
	a.Receive("b", Message{Head: at(-60)}, epoch)
	a.Update(waitingState(epoch), epoch)
	b.Update(advanced, epoch)

	reminder := a.Update(waitingState(at(1)), at(1))
	b.Receive("a", reminder.Message, at(1))
	reply := b.Update(advanced, at(1))
	if !slices.Equal(reminder.SendTo, []string{"b"}) || !slices.Equal(reply.SendTo, []string{"a"}) {
		t.Errorf("the reminder goes to %v, and the reply to %v", reminder.SendTo, reply.SendTo)
	}
}

func TestOutOfOrderMessageIsIgnored(t *testing.T) {
	tracker := NewTracker("a", at(-100))
	tracker.Receive("b", Message{Head: at(-20), Sent: at(1)}, at(1))
	tracker.Receive("b", Message{Head: at(-60), Sent: epoch}, at(2))
	if got := tracker.Update(waitingState(at(2)), at(2)).Head; !got.Equal(at(-20)) {
		t.Errorf("the head is %s, want %s", got, at(-20))
	}
}

func TestLimitsFollowThePolicy(t *testing.T) {
	f := func(p Policy, head, wantBarrier, wantWritten time.Time) {
		t.Helper()
		if barrier, written := p.ComputeLimits(head); !barrier.Equal(wantBarrier) || !written.Equal(wantWritten) {
			t.Errorf("%+v: got %s and %s, want %s and %s", p, barrier, written, wantBarrier, wantWritten)
		}
	}
	var none time.Time
	f(policy, epoch, epoch, at(900))
	f(policy, none, none, none)
	f(Policy{Window: time.Hour}, epoch, none, at(900))
	f(ForSamples(0), epoch, none, none)
}

func TestStarvedPeerIsAwaitedOnlyWhileItKeepsPace(t *testing.T) {
	// The peer has a backlog of the given age, and delivers the given seconds of it in each second.
	f := func(name string, starved []string, latency time.Duration, age, speed float64, want int) {
		t.Helper()
		tracker := NewTracker("a", at(-5000))
		tracker.Update(Local{}, at(0))

		var bypasses []int
		for second := range 600 {
			now := at(float64(second))
			head := at(speed*float64(second) - age)
			tracker.Receive("b", Message{Head: head, Oldest: head, Active: now, Sent: now}, now)

			plan := tracker.Update(Local{
				Policy: policy, Peers: []string{"b"}, Starved: starved, Head: at(0), HeldBack: true,
				Latest: Response{Start: at(-1), Latency: latency}, ProbeOK: now,
			}, now)
			if plan.Bypassed != "" {
				bypasses = append(bypasses, second)
			}
		}

		if got := append(bypasses, -1)[0]; got != want || len(bypasses) > 1 {
			t.Errorf("%s: bypassed in the seconds %v; want %d", name, bypasses, want)
		}
	}

	const never = -1
	b := []string{"b"}
	f("a young backlog", b, 0, 3, 0.125, 8)
	f("an older one", b, 0, 120, 0.125, 30)
	f("that of an outage", b, 0, 3000, 0.125, 120)
	f("the peer almost keeps its lag", b, 0, 3000, 0.75, never)
	f("the peer catches up", b, 0, 3000, 1.5, never)
	f("the receiver is slow", b, 3*time.Second, 3000, 0.125, never)
	f("both nodes are starved", []string{"a", "b"}, 0, 3000, 0.125, never)
	f("no node is starved", nil, 0, 3000, 0.125, never)
}

// The membership forgets a dead peer after a minute, and with it that the peer was starved.
func TestBypassOfAStarvedPeerOutlastsItsDeath(t *testing.T) {
	tracker := NewTracker("a", at(-5000))
	for second := range 200 {
		now := at(float64(second))
		l := Local{Policy: policy, Head: at(0), HeldBack: true, ProbeOK: now}
		if second < 30 {
			tracker.Receive("b", Message{Head: at(-3), Oldest: at(-3), Items: 1, Active: now, Sent: now}, now)
		}
		if second < 90 {
			l.Starved = []string{"b"}
		}

		if plan := tracker.Update(l, now); second > 10 && plan.WaitsFor != "" {
			t.Fatalf("the node waits in second %d", second)
		}
	}
}

func TestBacklogInADelayedMessageHasTheTimeOfThatMessage(t *testing.T) {
	tracker := NewTracker("a", at(0))
	tracker.Receive("b", Message{Sent: at(10), Oldest: at(5), Items: 7}, at(25))

	if got := tracker.ListSilent(at(40)); len(got) != 1 || !got[0].LastSeen.Equal(at(10)) {
		t.Errorf("got %+v; want one backlog that was last seen at %s", got, at(10))
	}
}
