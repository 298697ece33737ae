package roster

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// newRosterWithTombstone returns a roster in which an incarnation of a was ended by end and has
// expired. With hasSuccessor, a later process has the name.
func newRosterWithTombstone(t *testing.T, hasSuccessor bool, end func(*Entry)) *Roster {
	t.Helper()
	r := newTestRoster("a", "b")
	ended := newServingEntry("a")
	end(&ended)
	r.Learn(at(0), ended)
	if hasSuccessor {
		newer := newServingEntry("a")
		newer.Addr = "elsewhere:1"
		newer.Instance = NewInstance(at(1), 0)
		newer.From = at(6)
		r.Learn(at(1), newer)
	}
	r.run(1.25, 90, func(now time.Time) { r.Heard(now, "b", idOf("b")) })
	if r.table.peers.findPeer("a", idOf("a")) != nil {
		t.Fatal("the entry has not expired")
	}
	return r
}

// Two ways to end: announced, and found dead.
func markLeft(e *Entry) { e.Seq, e.Until = 3, at(5) }
func markDead(e *Entry) { e.Down, e.DownAt = true, at(0) }

func TestTombstonePreventsRevival(t *testing.T) {
	f := func(hasSuccessor bool, end func(*Entry), want string) {
		t.Helper()
		r := newRosterWithTombstone(t, hasSuccessor, end)
		r.Learn(at(90), newServingEntry("a"))
		r.wantMembers(t, want)
		ended := newServingEntry("a")
		end(&ended)
		if diff := cmp.Diff(ended, r.table.peers.findPeer("a", idOf("a")).Entry); diff != "" {
			t.Errorf("the entry differs from the tombstone:\n%s", diff)
		}
	}
	f(false, markLeft, "a -3600..5, b -3600")
	f(true, markLeft, "a -3600..5, a 6, b -3600")
	f(true, markDead, "a -3600..0, a 6, b -3600")
}

// A node that never received the report of its false death is accepted again.
func TestDeadNodeWithoutSuccessorCanRevive(t *testing.T) {
	r := newRosterWithTombstone(t, false, markDead)
	r.Learn(at(90), newServingEntry("a"))
	r.wantMembers(t, "a -3600, b -3600")
}

func TestHigherSeqOverridesTombstone(t *testing.T) {
	r := newRosterWithTombstone(t, false, markLeft)
	newer := newServingEntry("a")
	newer.Seq, newer.From = 4, at(100)
	r.Learn(at(90), newer)
	r.wantMembers(t, "a 100, b -3600")
	if len(r.table.tombstones) != 0 {
		t.Error("a live node has a tombstone")
	}
}

func TestTombstonesAreBoundedInNumberAndAge(t *testing.T) {
	var list tombstoneList
	for i := range maxTombstones + 10 {
		e := newServingEntry(fmt.Sprint(i))
		markLeft(&e)
		list.addAndExpire(at(float64(i)), []*peerState{{Entry: e}})
	}
	if len(list) != maxTombstones || list[0].Name != "10" {
		t.Errorf("%d tombstones, the first is %s's", len(list), list[0].Name)
	}
	list.addAndExpire(at(10+tombstoneRetention.Seconds()+0.5), nil)
	if len(list) != maxTombstones-1 {
		t.Errorf("%d tombstones after a day", len(list))
	}
	list.addAndExpire(at(2*tombstoneRetention.Seconds()), nil)
	if len(list) != 0 {
		t.Errorf("%d tombstones after two days", len(list))
	}
}
