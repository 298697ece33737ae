package member

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A messageRecorder records the component messages that the nodes of a test receive.
type messageRecorder struct {
	mu       sync.Mutex
	received []string
}

// install sets the OnMessage callback of a node.
func (r *messageRecorder) install(c *Config) {
	name := c.Name
	c.OnMessage = func(component, from string, payload []byte) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.received = append(r.received, fmt.Sprintf("%s receives from %s's %s: %s", name, from, component, payload))
	}
}

// wantReceived checks the messages since the last call, in any order.
func (r *messageRecorder) wantReceived(t *testing.T, desc string, want ...string) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	slices.Sort(r.received)
	slices.Sort(want)
	if !slices.Equal(r.received, want) {
		t.Errorf("%s: received %.200q, want %.200q", desc, r.received, want)
	}
	r.received = nil
}

func TestMessagesReachTheirRecipient(t *testing.T) {
	inBubble(t, func(b *bubble) {
		var e messageRecorder
		x, y := b.start("node-0", e.install), b.start("node-1", e.install)
		z := b.start("node-2", nil) // has no OnMessage
		b.awaitConverged(15*time.Second, "three serve", 3, x, y, z)
		long := strings.Repeat("long", 1<<18)
		x.SendMessage("nobody", "x", []byte("lost"))
		x.SendMessage("node-2", "x", []byte("lost"))
		x.SendMessage("node-1", "m.i/kind.label", []byte("one"))
		y.SendMessage("node-0", "kind", []byte(long))
		synctest.Sleep(time.Second)
		e.wantReceived(t, "a second later", "node-1 receives from node-0's m.i/kind.label: one", "node-0 receives from node-1's kind: "+long)
	})
}

// The previous owner of a target that dies during a planned leave must receive messages until its
// process exits.
func TestMessagesReachADepartedNode(t *testing.T) {
	inBubble(t, func(b *bubble) {
		var e messageRecorder
		x, y := b.start("node-0", e.install), b.start("node-1", e.install)
		b.awaitConverged(15*time.Second, "two serve", 2, x, y)
		if err := y.Leave(b.t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second) // it finishes its work
		x.SendMessage("node-1", "c", []byte("still there?"))
		y.SendMessage("node-0", "c", []byte("yes"))
		time.Sleep(time.Second)
		e.wantReceived(t, "after its last slot", "node-1 receives from node-0's c: still there?", "node-0 receives from node-1's c: yes")
		if err := x.client.syncEntries(b.t.Context(), y.addr); err == nil {
			t.Error("a departed node still exchanges entries")
		}
		y.SendMessage("node-0", "c", []byte("farewell"))
		b.leave(y)
		e.wantReceived(t, "at its end", "node-0 receives from node-1's c: farewell")
	})
}

func TestAnyHasQueriesAllPeers(t *testing.T) {
	inBubble(t, func(b *bubble) {
		x, _ := b.start("node-0", nil), b.start("node-1", nil) // without Config.Has
		b.start("node-2", func(c *Config) { c.Has = func(component string) bool { return component != "b" } })
		b.awaitConverged(15*time.Second, "three serve", 3, b.listNodes()...)
		if got := x.AnyHas(b.t.Context(), []string{"a", "b", "c"}); !slices.Equal(got, []string{"a", "c"}) {
			t.Errorf("others have %v", got)
		}
	})
}

func TestMessagesAreRetried(t *testing.T) {
	inBubble(t, func(b *bubble) {
		var e messageRecorder
		x, y := b.start("node-0", e.install), b.start("node-1", e.install)
		b.awaitConverged(15*time.Second, "two serve", 2, x, y)
		b.net.Cut(func(string, string) bool { return true })
		x.SendMessage("node-1", "c", []byte("early"))
		time.Sleep(1500 * time.Millisecond)
		e.wantReceived(t, "before")
		b.net.Cut(nil)
		time.Sleep(8 * time.Second)
		e.wantReceived(t, "after", "node-1 receives from node-0's c: early")
		b.kill(y)
		b.awaitConverged(5*time.Second, "one serves", 1, x)
		if x.Reaches("node-1") || x.Reaches("node-0") {
			t.Error("Reaches is true for a dead node or for the node itself")
		}
	})
}

// One real peer receives the messages for all 499.
func TestMessagesToAllPeersOfALargeClusterArrive(t *testing.T) {
	inBubble(t, func(b *bubble) {
		var e messageRecorder
		x, y := b.start("node-0", e.install), b.start("node-1", e.install)
		b.awaitConverged(15*time.Second, "two serve", 2, x, y)
		if got := x.Watched(); !slices.Equal(got, []string{"node-1"}) {
			t.Errorf("node-0 watches %q", got)
		}
		var members []owner.Member
		for i := range 500 {
			members = append(members, owner.Member{Name: fmt.Sprint("node-", i)})
		}
		x.View().Set(owner.NewView(members...))
		var want []string
		for i := range 2 * 499 {
			x.SendMessage("node-1", "c", fmt.Append(nil, i))
			want = append(want, fmt.Sprint("node-1 receives from node-0's c: ", i))
		}
		time.Sleep(5 * time.Second)
		e.wantReceived(t, "two messages for each peer", want...)
	})
}

func TestLeavingAloneTakesNoTime(t *testing.T) {
	inBubble(t, func(b *bubble) {
		x := b.start("node-0", nil)
		y := b.start("node-1", nil)
		z := b.start("node-2", nil)
		b.awaitConverged(15*time.Second, "three serve", 3, x, y, z)
		b.kill(y)
		b.kill(z)
		b.awaitConverged(5*time.Second, "one serves", 1, x)
		begin := time.Now()
		b.leave(x)
		if took := time.Since(begin); took > 500*time.Millisecond {
			t.Errorf("leaving took %s", took)
		}
		if x.Stage() != roster.Left {
			t.Error(x.Stage())
		}
	})
}

// SendMessage does not block.
func TestFullQueueDropsMessages(t *testing.T) {
	n := startNodeWith(t, "a", nil)
	n.cancel()
	<-n.done // the queue is no longer drained
	for range minQueueCapacity + 10 {
		n.SendMessage("b", "c", nil)
	}
	if len(n.queue.messages) != minQueueCapacity {
		t.Errorf("%d messages are queued", len(n.queue.messages))
	}
}

func TestAnUpdateReplacesOnlyTheQueuedOneOfItsSubject(t *testing.T) {
	state, _ := newTestState("node-0")
	q := newMessageQueue(state.cfg.Log, state.view, nil)
	for i, msg := range []componentMessage{
		{node: "a", subject: "x"},
		{node: "b", subject: "x"},
		{node: "a"},
		{node: "a"},
		{node: "a", subject: "x"},
		{node: "a", subject: "x", failures: 1},
	} {
		msg.payload = []byte{'0' + byte(i)}
		q.pushMessage(msg)
	}

	sent := ""
	for msg, ok := q.popMessage(); ok; msg, ok = q.popMessage() {
		sent += string(msg.payload)
	}
	if sent != "4123" || len(q.bySubject) > 0 {
		t.Errorf("sent the messages %s; %d subjects remain", sent, len(q.bySubject))
	}
}

// A component with a hanging receiver can take longer to stop than memberlist remembers the node.
func TestDepartedNodeSurvivesASlowStop(t *testing.T) {
	inBubble(t, func(b *bubble) {
		x, y := b.start("node-0", nil), b.start("node-1", nil)
		b.awaitConverged(15*time.Second, "two serve", 2, x, y)
		if err := y.Leave(b.t.Context()); err != nil {
			t.Fatal(err)
		}

		b.advanceTime(2 * time.Minute)
		syncs.Notify(y.gossip.renew)
		b.advanceTime(time.Second)

		b.leave(y)
		b.awaitConverged(time.Second, "one serves", 1, x)
	})
}
