package kubeevents

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// Each event arrives once with its timestamp and labels, despite equal timestamps, repetitions,
// relists and restarts.
func TestEachEventArrivesOnce(t *testing.T) {
	runFixture(t, func(fx *fixture) {
		a := fx.node("a")
		for i := range 1200 {
			fx.emitEvent("shop", fmt.Sprint("old-", i), 1)
		}
		a.start()
		fx.wait(time.Second)
		fx.checkExactlyOnce()
		for i := range 5 {
			fx.emitEvent("shop", "web", int32(i+1))
			fx.emitEvent("other", "db", int32(i+1))
		}
		fx.wait(0)
		fx.checkExactlyOnce()
		if want := `00:00:01 {instance="loki.source.kubernetes_events.x", job="j", namespace="shop"} name=web kind=Pod eventRV=1202 count=1 msg="n=1201" `; fx.lines[1200] != want {
			t.Errorf("got  %s\nwant %s", fx.lines[1200], want)
		}

		fx.Expire() // the resource versions of the watches expire
		fx.emitEvent("shop", "web", 6)
		fx.wait(20 * time.Second)
		fx.Delete("events", "shop", "old-7")
		a.stop()
		fx.emitEvent("shop", "web", 7)
		a.start()
		fx.wait(time.Minute)
		fx.SetDown(true)
		fx.emitEvent("shop", "web", 8)
		fx.wait(time.Minute)
		if _, err := a.Err(); err == nil || !strings.Contains(err.Error(), "events") {
			t.Errorf("while the API server is down: %v", err)
		}
		fx.SetDown(false)
		fx.wait(20 * time.Second)
		if _, err := a.Err(); err != nil {
			t.Error(err)
		}
		fx.checkExactlyOnce()
	})
}

// A list of more than maxHeld events is read in several passes.
func TestLargeEventListIsReadInPasses(t *testing.T) {
	runFixture(t, func(fx *fixture) {
		for i := range 2345 {
			fx.emitEvent("shop", fmt.Sprint(i%1000), 1)
			if i < 1000 {
				continue
			}
			fx.created-- // the event replaces an earlier one
		}
		a := fx.node("a")
		a.heldLimit = 100
		a.start()
		fx.wait(time.Second)
		if n := fx.RequestCount("list", "events"); len(fx.lines) != 1000 || n < 10 {
			t.Errorf("%d lines of 1000, in %d lists", len(fx.lines), n)
		}
	})
}

// A missing permission is reported within five seconds, and reading starts once it is granted.
func TestMissingPermissionIsReported(t *testing.T) {
	runFixture(t, func(fx *fixture) {
		fx.set.Namespaces = []string{"shop", "other"}
		fx.Deny("events", 403)
		a := fx.node("a")
		a.start()
		fx.wait(5 * time.Second)
		_, err := a.Err()
		for _, want := range []string{"list events in namespace shop", "list events in namespace other", "allow it in a role"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v does not contain %q", err, want)
			}
		}
		fx.emitEvent("shop", "web", 1)
		fx.emitEvent("hidden", "web", 1)
		fx.created-- // this namespace is not configured
		fx.Deny("events", 0)
		fx.wait(10 * time.Second)
		if _, err := a.Err(); err != nil {
			t.Error(err)
		}
		fx.checkExactlyOnce()
	})
}

// Alloy's position is a timestamp. Older events are not sent again.
func TestAlloyPositionsAreImported(t *testing.T) {
	f := func(text, wantErr string, sent int) {
		t.Helper()
		runFixture(t, func(fx *fixture) {
			a := fx.node("a")
			writeFile(t, a.disk, "data/positions.yml", text)
			for i := range 5 {
				fx.emitEvent("shop", fmt.Sprint(i), 1)
				fx.wait(time.Second)
			}
			cursors, err := openPositions(a.disk, "data")
			if wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), wantErr) {
					t.Errorf("%v does not contain %q", err, wantErr)
				}
				return
			}
			if err != nil || findCursor(cursors, "").Time.IsZero() != (sent == 5) {
				t.Errorf("%v: %+v", err, cursors)
			}
			a.start()
			fx.wait(time.Second)
			if len(fx.lines) != sent {
				t.Errorf("%d events were sent, want %d", len(fx.lines), sent)
			}
		})
	}
	third := time.Date(2000, 1, 1, 0, 0, 2, 0, time.UTC).UnixMicro() // in a bubble it is the year 2000
	f(fmt.Sprintf("positions:\n  ? path: cursor-events\n    labels: \"\"\n  : \"%d\"\n", third), "", 3)
	f(fmt.Sprintf("positions:\n  ? path: cursor-events-other\n    labels: \"\"\n  : \"%d\"\n", third), "", 5)
	f("positions:\n  ? path: cursor-events\n    labels: \"\"\n  : \"x\"\n", "not a number", 0)
	f("positions: [", "repair data/positions.yml", 0)
}

func writeFile(t *testing.T, disk vfs.FS, name, text string) {
	t.Helper()
	dir, _, _ := strings.Cut(name, "/")
	if err := disk.MkdirAll(dir); err != nil {
		t.Fatal(err)
	}
	f, err := disk.Create(name, true)
	if err == nil {
		_, err = f.WriteAt([]byte(text), 0)
	}
	if err != nil || f.Close() != nil {
		t.Fatal(err)
	}
}

// setMembers gives all nodes a View with these members.
func (fx *fixture) setMembers(members ...owner.Member) {
	for name, n := range fx.nodes {
		for i := range members {
			members[i].Peer = members[i].Name != name
		}
		n.view.Set(owner.NewView(members...))
	}
}

// Namespaces move between nodes as planned, while events happen: each arrives once.
func TestNodesShareNamespaces(t *testing.T) {
	runFixture(t, func(fx *fixture) {
		namespaces := strings.Split("abcdefghijkl", "")
		fx.set.Namespaces = namespaces
		for _, name := range []string{"one", "two", "three"} {
			fx.node(name)
		}
		began := time.Now().Round(0)
		at := func(seconds int) time.Time { return began.Add(time.Duration(seconds) * time.Second) }
		fx.setMembers(owner.Member{Name: "one"}, owner.Member{Name: "two", From: at(20)}, owner.Member{Name: "three", From: at(30), Until: at(60)})
		for _, n := range fx.nodes {
			n.start()
		}
		readers := map[string]bool{}
		for i := range 400 {
			fx.emitEvent(namespaces[i%len(namespaces)], fmt.Sprint(i%37), int32(i))
			fx.wait(200 * time.Millisecond)
			for _, s := range fx.nodes["one"].Status() {
				readers[s.Reader] = true
			}
		}
		fx.wait(10 * time.Second)
		fx.checkExactlyOnce()
		if len(readers) != 3 {
			t.Errorf("read by %v", readers)
		}
	})
}

// A node is killed while its lines wait for the receiver. The successor sends them, and any
// duplicates are identical.
func TestSuccessorOfKilledNodeLosesNoEvents(t *testing.T) {
	runFixture(t, func(fx *fixture) {
		fx.node("one")
		fx.node("two")
		fx.setMembers(owner.Member{Name: "one"}, owner.Member{Name: "two"})
		fx.node("one").start()
		fx.node("two").start()
		fx.wait(time.Second)
		victim, successor := fx.nodes[fx.nodes["one"].Status()[0].Reader], fx.nodes["one"]
		if victim == successor {
			successor = fx.nodes["two"]
		}
		for i := range 200 {
			if i == 105 {
				victim.setPartitioned(true)
			}
			fx.emitEvent("shop", fmt.Sprint(i), 1)
			fx.wait(100 * time.Millisecond)
		}
		victim.kill()
		successor.view.Set(owner.NewView(owner.Member{Name: successor.name}, owner.Member{Name: victim.name, Peer: true, Until: time.Now()}))
		fx.wait(5 * time.Second)
		fx.checkArrived(2)
		if again := len(fx.lines) - fx.created; again == 0 || again > 60 {
			t.Errorf("%d events were sent again", again)
		}
	})
}

// All nodes stop at once, right after an event. Whichever starts first continues after it.
func TestRestartOfAllNodesRepeatsNoEvent(t *testing.T) {
	names := []string{"one", "two", "three"}
	for _, first := range names {
		runFixture(t, func(fx *fixture) {
			var members []owner.Member
			for _, name := range names {
				fx.node(name)
				members = append(members, owner.Member{Name: name, Until: time.Now().Add(time.Minute)})
			}
			fx.setMembers(members...)
			for _, n := range fx.nodes {
				n.start()
			}

			for i := range 60 {
				fx.emitEvent("shop", fmt.Sprint(i), 1)
				fx.wait(time.Second)
			}
			fx.wait(100 * time.Millisecond)
			for _, n := range fx.nodes {
				n.stop()
			}

			fx.emitEvent("shop", "later", 1)
			fx.setMembers(owner.Member{Name: first})
			fx.nodes[first].start()
			fx.wait(10 * time.Second)
			fx.checkExactlyOnce()
		})
	}
}

func TestDamagedPositionsOnlyRepeatEvents(t *testing.T) {
	runFixture(t, func(fx *fixture) {
		a := fx.node("a")
		writeFile(t, a.disk, "data/positions.json", `{"version":1,"names`)
		fx.emitEvent("shop", "web", 1)
		a.start()
		fx.wait(time.Second)
		fx.checkExactlyOnce()
	})
}
