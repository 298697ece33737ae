package kubeevents

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/vfs"
)

// Events of one second, repetitions, lists that are had again and restarts: each arrives once,
// with its time and labels.
func TestEachEventArrivesOnce(t *testing.T) {
	play(t, func(g *rig) {
		a := g.node("a")
		for i := range 1200 {
			g.event("shop", fmt.Sprint("old-", i), 1)
		}
		a.start()
		g.wait(time.Second)
		g.once()
		for i := range 5 {
			g.event("shop", "web", int32(i+1))
			g.event("other", "db", int32(i+1))
		}
		g.wait(0)
		g.once()
		if want := `00:00:01 {instance="loki.source.kubernetes_events.x", job="j", namespace="shop"} name=web kind=Pod eventRV=1202 count=1 msg="n=1201" `; g.lines[1200] != want {
			t.Errorf("got  %s\nwant %s", g.lines[1200], want)
		}

		g.Expire() // the API server has forgotten where watches were
		g.event("shop", "web", 6)
		g.wait(20 * time.Second)
		g.Delete("events", "shop", "old-7")
		a.stop()
		g.event("shop", "web", 7)
		a.start()
		g.wait(time.Minute)
		g.Down(true)
		g.event("shop", "web", 8)
		g.wait(time.Minute)
		if _, err := a.Err(); err == nil || !strings.Contains(err.Error(), "events") {
			t.Errorf("while the API server is away: %v", err)
		}
		g.Down(false)
		g.wait(20 * time.Second)
		if _, err := a.Err(); err != nil {
			t.Error(err)
		}
		g.once()
	})
}

// What a killed process had sent since it saved its position comes with the same numbers.
func TestMoreEventsThanFitAreReadInParts(t *testing.T) {
	play(t, func(g *rig) {
		for i := range 2345 {
			g.event("shop", fmt.Sprint(i%1000), 1)
			if i < 1000 {
				continue
			}
			g.made-- // it takes the place of another one
		}
		a := g.node("a")
		a.held = 100
		a.start()
		g.wait(time.Second)
		if n := g.Asked("list", "events"); len(g.lines) != 1000 || n < 10 {
			t.Errorf("%d lines of 1000, in %d lists", len(g.lines), n)
		}
	})
}

// A right that is missing is named within five seconds, and used once it is there.
func TestMissingRightIsNamed(t *testing.T) {
	play(t, func(g *rig) {
		g.set.Namespaces = []string{"shop", "other"}
		g.Deny("events", 403)
		a := g.node("a")
		a.start()
		g.wait(5 * time.Second)
		_, err := a.Err()
		for _, want := range []string{"list events in namespace shop", "list events in namespace other", "allow it in a role"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v does not say %q", err, want)
			}
		}
		g.event("shop", "web", 1)
		g.event("hidden", "web", 1)
		g.made-- // nobody asked for that
		g.Deny("events", 0)
		g.wait(10 * time.Second)
		if _, err := a.Err(); err != nil {
			t.Error(err)
		}
		g.once()
	})
}

// The position of Alloy is a time: what is older is not sent again.
func TestPositionsOfAlloyAreTakenOver(t *testing.T) {
	f := func(text, wrong string, sent int) {
		t.Helper()
		play(t, func(g *rig) {
			a := g.node("a")
			write(t, a.disk, "data/positions.yml", text)
			for i := range 5 {
				g.event("shop", fmt.Sprint(i), 1)
				g.wait(time.Second)
			}
			cursors, err := openPositions(a.disk, "data")
			if wrong != "" {
				if err == nil || !strings.Contains(err.Error(), wrong) {
					t.Errorf("%v does not say %q", err, wrong)
				}
				return
			}
			if err != nil || findCursor(cursors, "").Time.IsZero() != (sent == 5) {
				t.Errorf("%v: %+v", err, cursors)
			}
			a.start()
			g.wait(time.Second)
			if len(g.lines) != sent {
				t.Errorf("%d events were sent, want %d", len(g.lines), sent)
			}
		})
	}
	third := time.Date(2000, 1, 1, 0, 0, 2, 0, time.UTC).UnixMicro() // in a bubble it is the year 2000
	f(fmt.Sprintf("positions:\n  ? path: cursor-events\n    labels: \"\"\n  : \"%d\"\n", third), "", 3)
	f(fmt.Sprintf("positions:\n  ? path: cursor-events-other\n    labels: \"\"\n  : \"%d\"\n", third), "", 5)
	f("positions:\n  ? path: cursor-events\n    labels: \"\"\n  : \"x\"\n", "no number", 0)
	f("positions: [", "repair data/positions.yml", 0)
}

func write(t *testing.T, disk vfs.FS, name, text string) {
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

// see shows the nodes who takes part.
func (g *rig) see(members ...owner.Member) {
	for name, n := range g.nodes {
		for i := range members {
			members[i].Peer = members[i].Name != name
		}
		n.view.Set(owner.NewView(members...))
	}
}

// Namespaces move between nodes as planned, while events happen: each arrives once.
func TestNodesShareNamespaces(t *testing.T) {
	play(t, func(g *rig) {
		spaces := strings.Split("abcdefghijkl", "")
		g.set.Namespaces = spaces
		for _, name := range []string{"one", "two", "three"} {
			g.node(name)
		}
		began := time.Now().Round(0)
		at := func(seconds int) time.Time { return began.Add(time.Duration(seconds) * time.Second) }
		g.see(owner.Member{Name: "one"}, owner.Member{Name: "two", From: at(20)}, owner.Member{Name: "three", From: at(30), Until: at(60)})
		for _, n := range g.nodes {
			n.start()
		}
		readers := map[string]bool{}
		for i := range 400 {
			g.event(spaces[i%len(spaces)], fmt.Sprint(i%37), int32(i))
			g.wait(200 * time.Millisecond)
			for _, s := range g.nodes["one"].Status() {
				readers[s.Reader] = true
			}
		}
		g.wait(10 * time.Second)
		g.once()
		if len(readers) != 3 {
			t.Errorf("read by %v", readers)
		}
	})
}

// A node dies while its lines wait for the receiver. The heirs send them, and what they
// send again is the same.
func TestHeirsOfAKilledNodeMissNothing(t *testing.T) {
	play(t, func(g *rig) {
		g.node("one")
		g.node("two")
		g.see(owner.Member{Name: "one"}, owner.Member{Name: "two"})
		g.node("one").start()
		g.node("two").start()
		g.wait(time.Second)
		victim, heir := g.nodes[g.nodes["one"].Status()[0].Reader], g.nodes["one"]
		if victim == heir {
			heir = g.nodes["two"]
		}
		for i := range 200 {
			if i == 105 {
				victim.part(true)
			}
			g.event("shop", fmt.Sprint(i), 1)
			g.wait(100 * time.Millisecond)
		}
		victim.kill()
		heir.view.Set(owner.NewView(owner.Member{Name: heir.name}, owner.Member{Name: victim.name, Peer: true, Until: time.Now()}))
		g.wait(5 * time.Second)
		g.arrived(2)
		if again := len(g.lines) - g.made; again == 0 || again > 60 {
			t.Errorf("%d events were sent again", again)
		}
	})
}
