package roster

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// newLendingRoster returns a roster that serves with the peers a and b, at second 20.
func newLendingRoster() *Roster {
	r := newTestRoster("a", "b")
	r.receivePulses(at(0), "a", "b")
	r.Ready(at(0))
	r.run(0, 20, func(now time.Time) { r.receivePulses(now, "a", "b"); r.receiveAcks(now, "a", "b") })
	r.Take()
	return r
}

// formatLoans returns the loans of the View in order, with times in seconds.
func (r *Roster) formatLoans() string {
	var list []string
	for _, l := range r.View().Loans() {
		text := fmt.Sprintf("%d: %s %g", l.At, l.Holder, l.From.Sub(epoch).Seconds())
		if !l.Until.IsZero() {
			text += fmt.Sprintf("..%g", l.Until.Sub(epoch).Seconds())
		}
		list = append(list, text)
	}
	return strings.Join(list, ", ")
}

func (r *Roster) wantLoans(t *testing.T, loans string) {
	t.Helper()
	if got := r.formatLoans(); got != loans {
		t.Errorf("loans are %q, want %q", got, loans)
	}
}

func TestLoansChangeAtTheEffectiveTime(t *testing.T) {
	r := newLendingRoster()
	if got := r.Lend(at(20), at(25), []owner.Key{1, 2, 2}, nil); got != Taken {
		t.Fatal(got)
	}
	if actions := r.drainActions(); actions != "announce, tell a, tell b" {
		t.Errorf("did %s", actions)
	}
	r.run(20, 30, func(now time.Time) { r.receivePulses(now, "a", "b"); r.receiveAcks(now, "a", "b") })
	r.wantLoans(t, "1: me 25, 2: me 25")
	r.Lend(at(30), at(36), []owner.Key{2, 3}, []owner.Key{1, 7})
	r.wantLoans(t, "1: me 25..36, 2: me 25, 3: me 36")
	r.run(30, 100, func(now time.Time) { r.receivePulses(now, "a", "b"); r.receiveAcks(now, "a", "b") })
	r.Lend(at(100), at(105), nil, nil)
	r.wantLoans(t, "2: me 25, 3: me 36") // the expired loan was dropped
}

func TestUnacknowledgedLoansAreCancelled(t *testing.T) {
	r := newLendingRoster()
	r.Lend(at(20), at(25), []owner.Key{1}, nil)
	r.run(20, 30, func(now time.Time) { r.receivePulses(now, "a", "b"); r.receiveAcks(now, "a", "b") })
	r.Lend(at(30), at(35), []owner.Key{2}, []owner.Key{1})
	r.run(30, 32.75, func(now time.Time) { r.receivePulses(now, "a", "b"); r.receiveAcks(now, "a") })
	r.wantLoans(t, "1: me 25..35, 2: me 35")
	r.run(33, 33, func(now time.Time) { r.receivePulses(now, "a", "b"); r.receiveAcks(now, "a") })
	r.wantLoans(t, "1: me 25")
	r.run(33.25, 40, func(now time.Time) { r.receivePulses(now, "a", "b") })
	r.wantLoans(t, "1: me 25")
}

func TestRejectedLoansHaveAReason(t *testing.T) {
	f := func(want Reply, r *Roster, effective float64, count int) {
		t.Helper()
		var take []owner.Key
		for i := range count {
			take = append(take, owner.Key(i))
		}
		if got := r.Lend(at(20), at(effective), take, nil); got != want {
			t.Errorf("the reply is %s, want %s", got, want)
		}
	}
	f(Late, newLendingRoster(), 24.9, 1)
	f(Full, newLendingRoster(), 25, maxLoans+1)
	f(Unfit, newTestRoster("a"), 25, 1)
	busy := newLendingRoster()
	f(Taken, busy, 30, 1)
	f(Busy, busy, 31, 1)
	apart := newLendingRoster()
	apart.Suspect(at(19.9), "a", idOf("a"))
	f(Unfit, apart, 25, 1)
	alloy := newLendingRoster()
	alloy.SetForeign(at(20), "x", true)
	f(Unfit, alloy, 25, 1)
}

// Once a foreign node serves, all earlier loans are void, and each holder ends its own.
func TestLoansEndWhenAForeignNodeServes(t *testing.T) {
	r := newLendingRoster()
	r.Lend(at(20), at(25), []owner.Key{1}, nil)
	others := newServingEntry("a")
	others.Seq, others.Loans = 3, Loans{Seq: 3, List: []Loan{{At: 5, From: at(10), Since: at(10)}}}
	r.Learn(at(21), others)
	r.run(20, 30, func(now time.Time) { r.receivePulses(now, "a", "b"); r.receiveAcks(now, "a", "b") })
	r.wantLoans(t, "1: me 25, 5: a 10")
	r.run(30, 40, func(now time.Time) { r.receivePulses(now, "a", "b") })
	r.SetForeign(at(40), "x", true)
	r.wantLoans(t, "1: me 25..40, 5: a 10..40")
	r.run(40, 50, func(now time.Time) { r.receivePulses(now, "a", "b"); r.receiveAcks(now, "a", "b") })
	if l := r.Self().Loans.List[0]; !l.Until.Equal(at(40)) {
		t.Errorf("its loan ends at %s", l.Until)
	}
	r.SetForeign(at(50), "x", false)
	r.run(50, 120, func(now time.Time) { r.receivePulses(now, "a", "b"); r.receiveAcks(now, "a", "b") })
	r.wantMembers(t, "a -3600, b -3600, me 5")
	r.wantLoans(t, "1: me 25..40, 5: a 10") // a has to end its own
}

func TestForgedLoansAreCorrected(t *testing.T) {
	r := newLendingRoster()
	forged := r.Self()
	forged.Loans = Loans{Seq: forged.Seq, List: []Loan{{At: 9, From: at(1)}}}
	r.Learn(at(20), forged)
	if self := r.Self(); self.Loans.Seq <= forged.Loans.Seq || len(self.Loans.List) > 0 || r.drainActions() != "announce, tell a, tell b" {
		t.Errorf("the loans are %+v", self.Loans)
	}
}

// The wire format stays readable: the first build with loans wrote this message.
func TestLoansOfTheFirstBuildAreRead(t *testing.T) {
	want := Entry{Name: "a", Instance: 7, Seq: 9, From: time.UnixMilli(1790000000000), Loans: Loans{Seq: 8, List: []Loan{
		{At: 0xABCD, From: time.UnixMilli(1790000010000), Until: time.UnixMilli(1790000020000), Since: time.UnixMilli(1790000010000)},
		{At: 0xEF01, From: time.UnixMilli(1790000030000), Since: time.UnixMilli(1790000010000)},
	}}}
	const message = "22490a016119070000000000000020092880d8c1a28c346a1709cdab0000000000001090a6c2a28c3418a0f4c2a28c346a170901ef00000000000010b0c2c3a28c342090a6c2a28c347008"
	b, err := hex.DecodeString(message)
	if err != nil {
		t.Fatal(err)
	}
	l, err := DecodeMessage(b)
	if err != nil || !cmp.Equal(l.Entries, []Entry{want}) {
		t.Errorf("%v, %s\nit is written as %x", err, cmp.Diff([]Entry{want}, l.Entries), EncodeMessage(Message{Entries: []Entry{want}}))
	}
	if !slices.Equal(b, EncodeMessage(l)) {
		t.Error("the encoding has changed")
	}
}

func TestLoansOfAllNodesFitIntoAMessage(t *testing.T) {
	const maxMessageBytes = 4 << 20

	for _, nodes := range []int{50, 100, 250, 1000} {
		for _, zone := range []string{"", "australia-southeast1-a", strings.Repeat("z", MaxZone)} {
			e := newServingEntry(strings.Repeat("n", MaxName))
			loan := Loan{At: 1, From: at(25), Since: at(25), Zone: zone}
			for fitsShare(append(e.Loans.List, loan), nodes) {
				e.Loans.List = append(e.Loans.List, loan)
			}

			for i := range e.Loans.List { // the end of a loan is never rejected
				e.Loans.List[i].Until = at(30)
			}
			if size := nodes * len(appendEntry(nil, e)); size > maxMessageBytes || len(e.Loans.List) == 0 {
				t.Errorf("%d nodes with %d loans in zone %q need %d bytes", nodes, len(e.Loans.List), zone, size)
			}
		}
	}
}
