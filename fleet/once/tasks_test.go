package once

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/schedule"
)

// A testCluster is some nodes that share one task, and what they have noted. It lives in a synctest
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
				w.recordEvent("%s has to end what is its own", name)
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

func (w *testCluster) reaches(node string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.dead[node]
}

// kill has a node not be reached any more.
func (w *testCluster) kill(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dead[node] = true
}

func (w *testCluster) recordEvent(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, fmt.Sprintf(format, args...))
}

// expectEvents checks what was noted since the last time.
func (w *testCluster) expectEvents(want ...string) {
	w.t.Helper()
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.events, want) {
		w.t.Errorf("got  %q\nwant %q", w.events, want)
	}
	w.events = nil
}

// setMembers shows all nodes the same members.
func (w *testCluster) setMembers(members ...owner.Member) {
	for name, view := range w.views {
		for i := range members {
			members[i].Peer = members[i].Name != name
		}
		view.Set(owner.NewView(members...))
	}
}

// A task is begun by its owner, and goes to the next one at the date, with its state.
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
			t.Errorf("before the date %q has it", got)
		}
		time.Sleep(time.Second)
		w.expectEvents(`a ends for "b"`, `b begins with "state of a"`)

		w.stops["a"]()
		w.stops["b"]()
		w.expectEvents("b has to end what is its own", `b ends for ""`)
	})
}

// An heir goes on from the last copy of a dead node, at once.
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

// A process that was stopped finds that its task is not its own before it goes on.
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
			t.Fatal("the task was not begun")
		}
		time.Sleep(2 * time.Second)
		if turn.Mine() {
			t.Error("it goes on although the lease has lapsed")
		}
		lease.Renew(time.Now())
		if !turn.Mine() {
			t.Error("it does not go on with the lease")
		}
		cancel()
		<-done
	})
}

// A task that is taken off the list ends; one that comes back begins when it has ended.
func TestSetStopsAndRestartsTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a")
		w.setMembers(owner.Member{Name: "a"})
		w.expectEvents(`a begins with ""`)
		do := w.nodes["a"].do
		w.nodes["a"].Set(nil)
		w.expectEvents("a has to end what is its own", `a ends for ""`)
		w.nodes["a"].Set(do)
		w.expectEvents(`a begins with ""`)
		w.mu.Lock() // the task cannot end during these changes
		for range 2 {
			w.nodes["a"].Set(nil)
			w.nodes["a"].Set(do)
		}
		w.mu.Unlock()
		w.expectEvents("a has to end what is its own", `a ends for ""`, `a begins with "state of a"`)
		w.stops["a"]()
		w.expectEvents("a has to end what is its own", `a ends for ""`)
	})
}
