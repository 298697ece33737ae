package transport

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// joinPayloads returns the payloads of a batch.
func joinPayloads(batch []packet) string {
	var all []string
	for _, p := range batch {
		all = append(all, string(p.buf))
	}
	return strings.Join(all, " ")
}

func TestFullLaneDropsItsOldest(t *testing.T) {
	ls := laneSet{maxPackets: 3, maxBytes: 100, maxBatch: 100}
	drops := 0
	for s := range strings.FieldsSeq("1 2 3 4 5") {
		n, start := ls.push("a", packet{buf: []byte(s)})
		drops += n
		if start != (s == "1") {
			t.Errorf("packet %s: start a worker %v", s, start)
		}
	}
	if n, start := ls.push("b", packet{buf: []byte("x")}); n != 0 || !start {
		t.Errorf("other lane: dropped %d, start %v", n, start)
	}
	if got := joinPayloads(ls.popBatch("a")); got != "3 4 5" || drops != 2 {
		t.Errorf("lane holds %q after %d drops", got, drops)
	}
	if got := joinPayloads(ls.popBatch("b")); got != "x" {
		t.Errorf("other lane holds %q", got)
	}
	if ls.popBatch("a") != nil || ls.popBatch("b") != nil || len(ls.byPeer) != 0 || ls.packets != 0 || ls.bytes != 0 {
		t.Errorf("the lanes are not empty: %+v", &ls)
	}
}

func TestLanesShareTheirBytes(t *testing.T) {
	ls := laneSet{maxPackets: 10, maxBytes: 10, maxBatch: 100}
	f := func(peer, payload string, wantDropped int) {
		t.Helper()
		if n, _ := ls.push(peer, packet{buf: []byte(payload)}); n != wantDropped {
			t.Errorf("%s %q: %d dropped, want %d", peer, payload, n, wantDropped)
		}
	}
	f("a", "12345", 0)
	f("b", "123", 0)
	f("c", "123", 1)         // no room for a new lane
	f("b", "4567", 1)        // drops the lane's oldest packet
	f("b", "12345678901", 2) // drops the lane's packet and the new one, which still does not fit
	if got := joinPayloads(ls.popBatch("a")) + "," + joinPayloads(ls.popBatch("b")); got != "12345," {
		t.Errorf("lanes hold %q", got)
	}
	if ls.packets != 0 || ls.bytes != 0 {
		t.Errorf("counts are off: %+v", &ls)
	}
}

func TestBatchIsBounded(t *testing.T) {
	ls := laneSet{maxPackets: 10, maxBytes: 100, maxBatch: 4}
	for _, s := range []string{"12345", "1", "23", "4", "5"} {
		ls.push("a", packet{buf: []byte(s)})
	}
	var got []string
	for b := ls.popBatch("a"); b != nil; b = ls.popBatch("a") {
		got = append(got, joinPayloads(b))
	}
	if diff := cmp.Diff([]string{"12345", "1 23 4", "5"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestClearEndsWorkers(t *testing.T) {
	ls := laneSet{maxPackets: 10, maxBytes: 100, maxBatch: 4}
	ls.push("a", packet{buf: []byte("1")})
	ls.push("b", packet{buf: []byte("2")})
	if n := ls.clear(); n != 2 || ls.countPackets() != 0 || ls.popBatch("a") != nil || ls.popBatch("b") != nil || len(ls.byPeer) != 0 {
		t.Errorf("cleared %d, left %+v", n, &ls)
	}
	if _, start := ls.push("a", packet{buf: []byte("1")}); !start {
		t.Error("a lane that was cleared gets no worker")
	}
}
