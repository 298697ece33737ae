package roster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// epoch is second 0 of every test.
var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// at returns the time that many seconds after epoch.
func at(seconds float64) time.Time {
	return epoch.Add(time.Duration(seconds * float64(time.Second))).Truncate(time.Millisecond)
}

// newTestRoster returns the roster of the node "me" with serving peers.
func newTestRoster(peers ...string) *Roster {
	r := New(Config{Name: "me", Addr: "me:1", Instance: NewInstance(epoch, 0)})
	for _, p := range peers {
		r.Learn(epoch, newServingEntry(p))
	}
	r.Take()
	return r
}

// newServingEntry returns the entry of a node that has served for an hour.
func newServingEntry(name string) Entry {
	return Entry{Name: name, Addr: name + ":1", Instance: NewInstance(at(-3600), 0), Seq: 2, From: at(-3600), Loans: Loans{Seq: 1}}
}

// idOf returns the instance that newServingEntry uses.
func idOf(string) Instance { return NewInstance(at(-3600), 0) }

// receivePulses delivers a pulse with a matching digest from each named peer.
func (r *Roster) receivePulses(now time.Time, names ...string) {
	for _, name := range names {
		r.Compare(now, name, Pulse{Instance: idOf(name), Clock: now, Digest: r.Digest(now)}, time.Millisecond)
	}
}

// receiveAcks makes the named peers acknowledge the latest announcement.
func (r *Roster) receiveAcks(now time.Time, names ...string) {
	for _, name := range names {
		r.Acked(now, name, idOf(name), r.Self().Seq)
	}
}

// drainActions removes the pending actions and formats each as "kind peer", without repetitions.
func (r *Roster) drainActions() string {
	var list []string
	for _, a := range r.Take() {
		list = append(list, strings.TrimSpace(a.Do.String()+" "+a.Peer))
	}
	return strings.Join(slices.Compact(list), ", ")
}

// run ticks four times a second, and calls each, unless it is nil, before every tick.
func (r *Roster) run(from, to float64, each func(now time.Time)) {
	for s := from; s <= to; s += 0.25 {
		if each != nil {
			each(at(s))
		}
		r.Tick(at(s))
	}
}

// formatMembers returns the members of the View, with times in seconds.
func (r *Roster) formatMembers() string {
	var list []string
	for _, m := range r.View().Members() {
		text := fmt.Sprintf("%s %g", m.Name, m.From.Sub(epoch).Seconds())
		if !m.Until.IsZero() {
			text += fmt.Sprintf("..%g", m.Until.Sub(epoch).Seconds())
		}
		list = append(list, text)
	}
	return strings.Join(list, ", ")
}

func (r *Roster) wantMembers(t *testing.T, members string) {
	t.Helper()
	if got := r.formatMembers(); got != members {
		t.Errorf("members are %q, want %q", got, members)
	}
}

func (r *Roster) wantStage(t *testing.T, s Stage) {
	t.Helper()
	if r.Stage() != s {
		t.Errorf("stage is %s, want %s", r.Stage(), s)
	}
}
func TestDepartedEntriesExpire(t *testing.T) {
	r := newTestRoster("a")
	gone := newServingEntry("b")
	gone.Until = at(-30)
	r.Learn(at(0), gone)
	r.wantMembers(t, "a -3600, b -3600..-30")
	r.run(0, 61, func(now time.Time) { r.receivePulses(now, "a") })
	r.wantMembers(t, "a -3600")
	r.Learn(at(61), gone)
	r.wantMembers(t, "a -3600") // not again
}

func TestEntriesDoNotExpireBelowTheQuorum(t *testing.T) {
	r := New(Config{Name: "me", Addr: "me:1", Instance: 1 << 20, Quorum: owner.Quorum{Size: 2, Timeout: 5 * time.Minute}})
	r.Ready(at(-10))
	gone := newServingEntry("b")
	gone.Until = at(0)
	r.Learn(at(-5), gone)
	r.run(0, 200, nil)
	r.wantMembers(t, "b -3600..0, me -10")
	if since, below := r.View().Below(at(200)); !below || !since.Equal(at(0)) {
		t.Error(since, below)
	}
}

func TestChangesOfForeignNodesApplyAtOnce(t *testing.T) {
	r := newTestRoster()
	r.SetForeign(at(1), "x", true)
	r.SetForeign(at(2), "x", true)
	r.wantMembers(t, "x 1")
	r.Ready(at(3))
	r.wantMembers(t, "me 8, x 1") // the join needs a lead, because x participates
	r.SetForeign(at(4), "x", false)
	r.wantMembers(t, "me 8, x 1..4")
	if v := r.View(); v.RingKey(1, 2, at(3)) != 2 || v.RingKey(1, 2, at(4)) != 1 {
		t.Error("its keys count while it takes part, and only then")
	}
	r.run(5, 70, nil)
	r.wantMembers(t, "me 6, me 8..8") // the join moves forward, because no node serves
}

// relayEntry returns e as it arrives from its node, or through the gossip.
func relayEntry(e Entry, isGossip bool) Entry {
	if isGossip {
		e.Loans = Loans{Seq: 1}
	}
	return e
}

// Nodes that exchange their entries in any order end up with the same ones, if
// each comes whole at least once.
func TestMergingIsIndependentOfOrder(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var entries []Entry
		for range 12 {
			e := newServingEntry(fmt.Sprint("n", rnd.IntN(3)))
			e.Seq = uint32(rnd.IntN(5))
			e.From = at(float64(e.Seq)) // entries with the same Seq have the same content
			e.Loans.Seq = e.Seq / 2 * 2
			if e.Loans.Seq > 0 {
				e.Loans.List = []Loan{{At: owner.Key(e.Loans.Seq), From: at(float64(e.Loans.Seq))}}
			}
			if rnd.IntN(3) == 0 {
				e.Down, e.DownAt = true, at(float64(rnd.IntN(4)))
			}
			entries = append(entries, e, relayEntry(e, rnd.IntN(2) == 0))
		}
		var want []Entry
		for range 5 {
			rnd.Shuffle(len(entries), func(i, j int) { entries[i], entries[j] = entries[j], entries[i] })
			r := newTestRoster()
			for _, e := range append(entries, entries...) {
				r.Learn(at(0), e)
			}
			if want == nil {
				want = r.Entries()
			}
			if diff := cmp.Diff(want, r.Entries()); diff != "" {
				t.Fatal(diff)
			}
		}
	}
}

func TestNumberOfEntriesIsBounded(t *testing.T) {
	r := newTestRoster()
	for i := range maxPeers + 10 {
		r.Learn(at(0), newServingEntry(fmt.Sprint("n", i)))
	}
	if n := len(r.Entries()); n != maxPeers+1 {
		t.Errorf("%d entries", n)
	}
	r = newTestRoster()
	for i := range maxNamesakes + 10 {
		e := newServingEntry("n")
		e.Addr, e.Instance = fmt.Sprint(i), Instance(i+1)
		r.Learn(at(0), e)
	}
	if n := len(r.Entries()); n != maxNamesakes+1 {
		t.Errorf("%d entries of one name", n)
	}
}
