package singleton

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

// A testCluster is a set of nodes that share one task and record its events. It runs in a synctest
// bubble.
type testCluster struct {
	t     *testing.T
	key   owner.Key
	nodes map[string]*Tasks
	views map[string]*cell.Cell[owner.View]
	stops map[string]func()

	mu     sync.Mutex
	dead   map[string]bool
	events []string
}

func newTestCluster(t *testing.T, names ...string) *testCluster {
	w := &testCluster{
		t: t, key: owner.StringKey("task"), nodes: map[string]*Tasks{}, views: map[string]*cell.Cell[owner.View]{},
		stops: map[string]func(){}, dead: map[string]bool{},
	}
	for _, name := range names {
		w.views[name] = cell.New(owner.View{})
		w.nodes[name] = New(Config{
			Self: name, View: w.views[name],
			Reaches:     w.reaches,
			SendMessage: func(node string, payload []byte) { w.nodes[node].ReceiveMessage(name, payload) },
		})
		w.nodes[name].Set(map[owner.Key]Do{w.key: func(ctx context.Context, turn *Turn) []byte {
			w.recordEvent("%s begins with %q", name, turn.State)
			turn.Copy([]byte("copy of " + name))
			<-ctx.Done()
			if turn.Mine() {
				w.recordEvent("%s stops while it owns the task", name)
			}
			if moved, ok := context.Cause(ctx).(Moved); ok {
				w.recordEvent("%s ends for %q", name, moved.To)
			}
			return []byte("state of " + name)
		}})
	}
	for name, tasks := range w.nodes {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			tasks.Run(ctx)
		}()
		w.stops[name] = func() { cancel(); <-done }
	}
	return w
}

func (c *testCluster) reaches(node string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.dead[node]
}

// kill makes a node unreachable.
func (c *testCluster) kill(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dead[node] = true
}

func (c *testCluster) recordEvent(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, fmt.Sprintf(format, args...))
}

// expectEvents checks the events since its previous call.
func (c *testCluster) expectEvents(want ...string) {
	c.t.Helper()
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.events, want) {
		c.t.Errorf("got  %q\nwant %q", c.events, want)
	}
	c.events = nil
}

// setMembers gives all nodes a View of the same members.
func (c *testCluster) setMembers(members ...owner.Member) {
	for name, view := range c.views {
		for i := range members {
			members[i].Peer = members[i].Name != name
		}
		view.Set(owner.NewView(members...))
	}
}

// The task moves exactly at the effective time.
func TestTaskMovesWithItsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		w.expectEvents()
		now := time.Now().Round(0)
		w.setMembers(owner.Member{Name: "a"})
		w.expectEvents(`a begins with ""`)

		effectiveTime := now.Add(5 * time.Second)
		w.setMembers(owner.Member{Name: "a", Until: effectiveTime}, owner.Member{Name: "b", From: now.Add(time.Second)})
		time.Sleep(5*time.Second - 1)
		w.expectEvents()
		if got := w.nodes["b"].Owner(w.key); got != "a" {
			t.Errorf("before the effective time the owner is %q", got)
		}
		time.Sleep(time.Second)
		w.expectEvents(`a ends for "b"`, `b begins with "state of a"`)

		w.stops["a"]()
		w.stops["b"]()
		w.expectEvents("b stops while it owns the task", `b ends for ""`)
	})
}

// The successor of a dead node does not wait for a handover.
func TestSuccessorResumesFromLastCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		w.setMembers(owner.Member{Name: "a"}, owner.Member{Name: "b"})
		time.Sleep(time.Minute)
		first := w.nodes["a"].Owner(w.key)
		successor := map[string]string{"a": "b", "b": "a"}[first]
		w.expectEvents(fmt.Sprintf(`%s begins with ""`, first))
		w.kill(first)
		w.views[successor].Set(owner.NewView(owner.Member{Name: successor}, owner.Member{Name: first, Until: time.Now(), Peer: true}))
		w.expectEvents(fmt.Sprintf(`%s begins with "copy of %s"`, successor, first))
		w.stops["a"]()
		w.stops["b"]()
	})
}

// A process that was suspended must not act on its old View.
func TestMineRequiresTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lease := schedule.NewLease(time.Second, time.Now())
		key := owner.StringKey("x")
		tasks := New(Config{Self: "a", View: cell.New(owner.Alone("a")), Lease: lease})
		var turn *Turn
		tasks.Set(map[owner.Key]Do{key: func(ctx context.Context, mine *Turn) []byte {
			turn = mine
			<-ctx.Done()
			return nil
		}})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			tasks.Run(ctx)
		}()
		synctest.Wait()
		if turn == nil || !turn.Mine() {
			t.Fatal("the task did not start")
		}
		time.Sleep(2 * time.Second)
		if turn.Mine() {
			t.Error("Mine is true although the lease has lapsed")
		}
		lease.Renew(time.Now())
		if !turn.Mine() {
			t.Error("Mine is false after the lease was renewed")
		}
		cancel()
		<-done
	})
}

// A removed task stops. If it is added again, it restarts only after it has stopped.
func TestSetStopsAndRestartsTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a")
		w.setMembers(owner.Member{Name: "a"})
		w.expectEvents(`a begins with ""`)
		do := w.nodes["a"].do
		w.nodes["a"].Set(nil)
		w.expectEvents("a stops while it owns the task", `a ends for ""`)
		w.nodes["a"].Set(do)
		w.expectEvents(`a begins with ""`)
		w.mu.Lock() // the task cannot end during these changes
		for range 2 {
			w.nodes["a"].Set(nil)
			w.nodes["a"].Set(do)
		}
		w.mu.Unlock()
		w.expectEvents("a stops while it owns the task", `a ends for ""`, `a begins with "state of a"`)
		w.stops["a"]()
		w.expectEvents("a stops while it owns the task", `a ends for ""`)
	})
}
