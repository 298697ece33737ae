package fleet

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/cluster/owner"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func at(seconds int) time.Time { return noon.Add(time.Duration(seconds) * time.Second) }

// replayPeer returns the events that observer records for the states of one incarnation, one per
// second from noon.
func replayPeer(observer string, steps []Peer) (events []Event) {
	var before []Peer
	for i, p := range steps {
		p.Name, p.Instance = "b", "1"
		after := []Peer{p}
		for _, e := range diffPeers(before, after, at(i)) {
			e.Seen = observer
			events = append(events, e)
		}
		before = after
	}
	return events
}

// formatPeerEvents returns the kinds of the events of replayPeer with their effective times.
func formatPeerEvents(steps ...Peer) string {
	var got []string
	for _, e := range replayPeer("a", steps) {
		text := e.Kind
		if !e.Date.IsZero() {
			text += fmt.Sprintf("@%d", int(e.Date.Sub(noon).Seconds()))
		}
		got = append(got, text)
	}
	return strings.Join(got, " ")
}

func TestDeathJustAfterAJoinCountsTheMovedTargets(t *testing.T) {
	var events timeline
	keys := func() []owner.Locator { return make([]owner.Locator, 3) }
	events.update("a", nil, owner.View{}, at(0), keys)
	events.update("a", []Peer{{Name: "b", From: at(2)}}, owner.View{}.With(owner.Member{Name: "b", From: at(2)}), at(2), keys)
	events.update("a", []Peer{{Name: "b", From: at(2), Down: true, DownAt: at(1)}}, owner.View{}, at(3), keys)
	var got []string
	for _, e := range MergeEvents(events.listEvents()) {
		got = append(got, e.Text)
	}
	want := []string{"b joined and took over 3 targets", "b died; others took over 3 targets"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestPhaseChangesProduceEvents(t *testing.T) {
	f := func(want string, steps ...Peer) {
		t.Helper()
		if got := formatPeerEvents(steps...); got != want {
			t.Errorf("%q; want %q", got, want)
		}
	}
	viewer := Peer{}
	joins := Peer{From: at(3)}
	serves := Peer{From: at(0)}
	f("", viewer, viewer)
	f("joining@3 joined@3", viewer, joins, joins, joins, joins)
	f("joined@0", serves, serves)
	f("joined@0 leaving@2 left@2", serves, Peer{From: at(0), Until: at(2)}, Peer{From: at(0), Until: at(2)}, Peer{From: at(0), Until: at(2)})
	f("joining@3 joining@4 joined@4", joins, Peer{From: at(4)}, Peer{From: at(4)}, Peer{From: at(4)}, Peer{From: at(4)}) // the join was postponed
	f("joined@0 died@1", serves, serves, Peer{From: at(0), Down: true, DownAt: at(1)})
	aside := Peer{Aside: "it flaps", AsideAt: at(2)}
	f("joined@0 aside@2 joining@5 joined@5", serves, aside, aside, aside, Peer{From: at(5)}, Peer{From: at(5)})
	f("joined@0", serves, aside, serves, serves) // the step was cancelled
	f("aside@2 left@3", aside, aside, aside, Peer{Until: at(3)})
	f("joined@0 died@1 returned", serves, Peer{From: at(0), Down: true, DownAt: at(1)}, serves)
	f("died@1", viewer, viewer, Peer{Down: true, DownAt: at(1)})
	f("", Peer{Down: true, DownAt: at(-9)}) // dead before it was known, and it never served
	f("joined@0 fenced joining@5 joined@5", serves, viewer, Peer{From: at(5)}, Peer{From: at(5)}, Peer{From: at(5)}, Peer{From: at(5)})
	f("joined@0 left@1", serves, Peer{From: at(0), Until: at(1)}, Peer{From: at(0), Until: at(1)}) // announced and effective between two updates
	f("conflict", Peer{Displaced: true}, Peer{Displaced: true})
	f("", Peer{Foreign: true, From: at(0)})
}

func TestDuplicateEventsAreMerged(t *testing.T) {
	died := Event{At: at(1), Date: at(1), Node: "b", Kind: EventDied, Seen: "a", Moved: 3}
	f := func(want string, lists ...[]Event) {
		t.Helper()
		var got []string
		for _, e := range MergeEvents(lists...) {
			got = append(got, fmt.Sprintf("%d %s %s %s %d", int(e.At.Sub(noon).Seconds()), e.Seen, e.Kind, e.Node, e.Moved))
		}
		if diff := cmp.Diff(want, strings.Join(got, "; ")); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
	by := func(e Event, seen string, change func(*Event)) Event {
		e.Seen = seen
		if change != nil {
			change(&e)
		}
		return e
	}
	f("")
	f("1 a died b 3", []Event{died}, []Event{by(died, "c", nil)})
	f("1 a died b 3; 9 a died b 3", []Event{died, by(died, "a", func(e *Event) { e.At, e.Date = at(9), at(9) })})
	f("1 a died b 3; 1 a died d 3", []Event{died}, []Event{by(died, "a", func(e *Event) { e.Node = "d" })})
	// A node that started later has no count of moved targets.
	f("1 c died b 3", []Event{by(died, "c", func(e *Event) { e.Moved = -1 })}, []Event{died})
	// Events without an effective time are matched by time and observer.
	fenced := Event{At: at(1), Node: "b", Kind: EventFenced, Seen: "a", Moved: 3}
	f("1 a fenced b 3", []Event{fenced}, []Event{by(fenced, "c", func(e *Event) { e.At = at(4) })})
	f("1 a fenced b 3; 4 a fenced b 3", []Event{fenced, by(fenced, "a", func(e *Event) { e.At = at(4) })})
	f("1 a fenced b 3; 40 c fenced b 3", []Event{fenced}, []Event{by(fenced, "c", func(e *Event) { e.At = at(40) })})
	// Only nodes that observed the earlier failure report a join as a return.
	joined := Event{At: at(5), Date: at(5), Node: "b", Kind: EventJoined, Seen: "a", Moved: -1}
	f("5 a returned b 2", []Event{joined}, []Event{by(joined, "c", func(e *Event) { e.Kind, e.Moved = EventReturned, 2 })})
}

// A restarted node has no record of its death, so it reports a join where its peers report a return.
func TestReturnTakesPrecedenceOverJoin(t *testing.T) {
	for _, moved := range []int{-1, 2, 3} {
		own := Event{At: at(5), Date: at(5), Node: "b", Kind: EventJoined, Seen: "b", Moved: moved}
		peer := Event{At: at(5), Date: at(5), Node: "b", Kind: EventReturned, Seen: "a", Moved: 2}
		own.Text, peer.Text = describeEvent(&own), describeEvent(&peer)
		want := fmt.Sprintf("b is back and took over %d targets", max(moved, 2))
		if got := MergeEvents([]Event{own}, []Event{peer}); len(got) != 1 || got[0].Kind != EventReturned || got[0].Text != want {
			t.Errorf("got %+v; want %q", got, want)
		}
	}
}

func TestOldEventsAreDropped(t *testing.T) {
	r := NewObserver(Config{Self: "a", Describe: func() Node { return Node{Name: "a"} }})
	for i := range maxEvents + 10 {
		r.Reloaded(errors.New(fmt.Sprint("mistake ", i)))
	}
	list := r.timeline.listEvents()
	if len(list) != maxEvents || !strings.HasSuffix(list[0].Text, "mistake 10") || list[0].Kind != EventRefused {
		t.Errorf("%d events, the first: %+v", len(list), list[0])
	}
	if n := describeNode(r); len(n.Events) != maxNodeEvents {
		t.Errorf("the node reports %d events", len(n.Events))
	}
}

func TestEventsOfOneBatchCountTheirOwnTargets(t *testing.T) {
	var peers []Peer
	var members []owner.Member
	for i := range 50 {
		p := Peer{Name: fmt.Sprint("node-", i), From: at(-3600 - i)}
		if i < 10 {
			p.Until = at(5 + i/2)
		}
		peers = append(peers, p)
		members = append(members, owner.Member{Name: p.Name, From: p.From, Until: p.Until})
	}
	view := owner.NewView(members...)

	locators := make([]owner.Locator, 1000)
	for i := range locators {
		locators[i].Key = owner.StringKey(fmt.Sprint(i))
	}

	var events timeline
	events.update("a", nil, owner.View{}, at(0), nil)
	events.update("a", peers, view, at(1), func() []owner.Locator { return locators })
	if got := len(events.listEvents()); got != 60 {
		t.Fatalf("%d events, want 50 joins and 10 announcements", got)
	}

	for _, e := range events.listEvents() {
		want := 0
		for _, locator := range locators {
			if m, _ := view.OwnerOf(locator, e.Date.Add(-1)); m.Name == e.Node {
				want++
			}
		}
		if e.Kind == EventJoined {
			want = -1 // it was an hour ago
		}

		if e.Moved != want {
			t.Errorf("%s: %d targets, want %d", e.Text, e.Moved, want)
		}
	}
}
