package order

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"
)

// newLateQueue returns the state of a queue among 100 nodes, whose head is from second 10.
func newLateQueue(p Policy) Local {
	l := Local{Policy: p, Head: at(10), Items: 1}
	for i := range 99 {
		l.Peers = append(l.Peers, fmt.Sprintf("p%02d", i))
	}
	return l
}

func TestAnUnorderedBacklogIsAnnouncedToFewPeers(t *testing.T) {
	tracker := NewTracker("a", epoch)
	l := newLateQueue(Policy{})
	if got := tracker.Update(l, at(20)).SendTo; len(got) != maxObservers {
		t.Errorf("%d peers get the backlog", len(got))
	}

	tracker.Receive("p50", Message{Query: true, Sent: at(21)}, at(21))
	tracker.Update(l, at(21))

	got := tracker.Update(Local{Peers: l.Peers}, at(22)).SendTo
	if len(got) != maxObservers+1 || !slices.Contains(got, "p50") {
		t.Errorf("the end goes to %v; want all that know of the backlog", got)
	}
}

func TestAnOverloadedClusterAnnouncesOnlyRealBacklogs(t *testing.T) {
	f := func(isOverloaded bool, contact Contact, second float64, want int) {
		t.Helper()
		l := newLateQueue(policy)
		l.IsOverloaded = isOverloaded
		l.Contact = contact
		if got := NewTracker("a", epoch).Update(l, at(second)).SendTo; len(got) != want {
			t.Errorf("%d peers get the head; want %d", len(got), want)
		}
	}

	f(false, Contact{}, 13, 99)
	f(true, Contact{}, 13, 0)
	f(true, Contact{}, 41, 99)
	f(true, Contact{Failed: at(11)}, 13, 99)
}

// A largeCluster is 100 trackers whose messages arrive at once.
type largeCluster struct {
	trackers map[string]*Tracker
	queues   map[string]*Local
	plans    map[string]Plan
	second   float64
	messages int
}

// newLargeCluster returns a cluster at second 20, in which the head of p00 is the oldest.
func newLargeCluster() *largeCluster {
	c := &largeCluster{trackers: map[string]*Tracker{}, queues: map[string]*Local{}, plans: map[string]Plan{}}
	names := append(newLateQueue(policy).Peers, "p99")
	for i, name := range names {
		c.trackers[name] = NewTracker(name, epoch)
		c.queues[name] = &Local{Policy: policy, UsesDeputies: true, Peers: slices.Delete(slices.Clone(names), i, i+1)}
	}
	c.run(7)

	c.second = 20
	for i, name := range names {
		c.queues[name].Head = at(10 + float64(i)/100)
		c.queues[name].HeldBack = i > 0
	}
	return c
}

func (c *largeCluster) run(seconds int) {
	c.messages = 0
	for range seconds {
		c.second++
		for _, name := range slices.Sorted(maps.Keys(c.queues)) {
			l := c.queues[name]
			l.ProbeOK = at(c.second)

			plan := c.trackers[name].Update(*l, at(c.second))
			c.plans[name] = plan
			c.messages += len(plan.SendTo)
			for _, to := range plan.SendTo {
				c.trackers[to].Receive(name, plan.Message, at(c.second))
			}
		}
	}
}

func (c *largeCluster) checkAllWaitFor(t *testing.T, oldest string) {
	t.Helper()
	for name, l := range c.queues {
		if p := c.plans[name]; name > oldest && !l.Head.IsZero() && p.WaitsFor != oldest {
			t.Fatalf("%s waits for %q; want %s", name, p.WaitsFor, oldest)
		}
	}
}

func TestDeputiesOrderALargeClusterWithFewMessages(t *testing.T) {
	c := newLargeCluster()
	c.run(20)
	c.checkAllWaitFor(t, "p00")
	if c.messages > 2*100*20 {
		t.Errorf("%d messages in 20 s; want at most two a second for each node", c.messages)
	}

	c.queues["p00"].Head = time.Time{}
	c.run(2)
	c.checkAllWaitFor(t, "p01")
}

func TestDeputiesWithoutDataBypassAnInactiveNode(t *testing.T) {
	c := newLargeCluster()
	c.run(3)
	for _, name := range c.plans["p00"].Message.Deputies {
		c.queues[name].Head = time.Time{}
	}
	for _, l := range c.queues {
		l.PeerTimeout = 10 * time.Second
	}

	c.run(6)
	c.checkAllWaitFor(t, "p00")
	c.run(6)
	c.checkAllWaitFor(t, "p01")
}

func TestAPeerWithoutDeputiesGetsAllHeadsOfALargeCluster(t *testing.T) {
	c := newLargeCluster()
	c.trackers["p00"].Receive("p50", Message{Sent: at(20)}, at(20))
	c.run(1)

	if got := c.plans["p00"].SendTo; len(got) != deputyCount+1 || !slices.Contains(got, "p50") {
		t.Errorf("the head goes to %v; want the deputies and p50", got)
	}
}

func TestAnOverloadedDeputyDelaysOnlyProgress(t *testing.T) {
	f := func(isOverloaded bool, step time.Duration, want int) {
		t.Helper()
		c := newLargeCluster()
		c.run(3)

		name := c.plans["p00"].Message.Deputies[0]
		deputy, l := c.trackers[name], *c.queues[name]
		l.IsOverloaded = isOverloaded

		broadcasts := 0
		m := c.plans["p00"].Message
		for range 16 {
			m.Sent = m.Sent.Add(progressInterval)
			m.Head = m.Head.Add(step)
			deputy.Receive("p00", m, m.Sent)

			if len(deputy.Update(l, m.Sent).SendTo) == len(l.Peers) {
				broadcasts++
			}
		}
		if broadcasts != want {
			t.Errorf("overloaded %t, step %s: %d broadcasts in 8 s; want %d", isOverloaded, step, broadcasts, want)
		}
	}

	f(false, time.Microsecond, 16)
	f(true, time.Microsecond, 4)
	f(true, -time.Microsecond, 16) // peers could overtake the older records
}
