package roster

import (
	"strings"
	"testing"
	"time"
)

// confirmDeath suspects a peer and lets all witnesses confirm its death.
func (r *Roster) confirmDeath(now time.Time, name string) {
	r.Suspect(now, name, idOf(name))
	for range maxWitnesses {
		r.Answered(now, name, idOf(name), false)
	}
}

// takeReports returns the deaths that were sent to each peer, with a semicolon after each message.
func (r *Roster) takeReports() map[string]string {
	reports := map[string]string{}
	for _, a := range r.Take() {
		if a.Do != Send || !a.Entries[0].Down {
			continue
		}
		var names []string
		for _, e := range a.Entries {
			names = append(names, e.Name)
		}
		reports[a.Peer] += strings.Join(names, " ") + ";"
	}
	return reports
}

func TestLargeClusterReportsDeathsInOneMessage(t *testing.T) {
	names := makeNames(30)
	r := newMemberOf("n000", names)
	r.receivePulses(at(0), makeNames(30)...)
	r.confirmDeath(at(0.1), "n001")
	r.confirmDeath(at(0.2), "n002")
	r.Suspect(at(0.2), "n003", idOf("n003"))
	r.Tick(at(0.25))
	got := r.takeReports()
	exceptions := map[string]string{"n000": "", "n001": "n001;", "n002": "n002;", "n003": ""}
	for _, name := range names {
		want, ok := exceptions[name]
		if !ok {
			want = "n001 n002;"
		}
		if got[name] != want {
			t.Errorf("%s receives %q, want %q", name, got[name], want)
		}
	}
}

func TestDeathReportsAreRateLimitedAndOmitRevivedNodes(t *testing.T) {
	r := newMemberOf("n000", makeNames(30))
	f := func(seconds float64, want string) {
		t.Helper()
		r.Tick(at(seconds))
		if got := r.takeReports()["n020"]; got != want {
			t.Errorf("at %g s: reported %q, want %q", seconds, got, want)
		}
	}
	r.receivePulses(at(0), makeNames(30)...)
	r.confirmDeath(at(0.1), "n001")
	f(0.1, "n001;")
	r.confirmDeath(at(0.15), "n002")
	r.confirmDeath(at(0.15), "n003")
	f(0.15, "")
	revived := newServingEntry("n002")
	revived.Seq++
	r.Learn(at(0.2), revived)
	f(0.35, "n003;")
	f(0.6, "")
}

func TestWitnessesAreRecentlyHeardPeersOrAVaryingSample(t *testing.T) {
	r := newMemberOf("n000", makeNames(100))
	r.receivePulses(at(10), "n050")
	asked := map[string]int{}
	for _, name := range makeNames(11)[1:] {
		r.Suspect(at(10.1), name, idOf(name))
		for _, a := range r.Take() {
			asked[a.Peer]++
		}
	}
	if asked["n050"] != 10 || len(asked) < 15 {
		t.Errorf("asked %v; want n050 about all 10 suspects, and mostly different peers beside it", asked)
	}
}

// newDeathReport returns the entry of a serving node that was found dead.
func newDeathReport(name string, seconds float64, isUnconfirmed bool) Entry {
	e := newServingEntry(name)
	e.Down = true
	e.DownAt = at(seconds)
	e.IsUnconfirmed = isUnconfirmed
	return e
}

func TestUnconfirmedDeathIsVerified(t *testing.T) {
	r := newTestRoster("a", "b")
	f := func(seconds float64, want string) {
		t.Helper()
		r.Learn(at(seconds), newDeathReport("a", 1, true))
		if got := r.drainActions(); got != want || r.Named("a")[0].Down {
			t.Errorf("at %g s: got %q and %+v, want %q and a live peer", seconds, got, r.Named("a"), want)
		}
	}
	f(10, "tell a")
	f(12, "tell a")
	r.Heard(at(12.5), "a", idOf("a"))
	f(13, "tell a")
	f(16, "tell a, ask b")
	r.Answered(at(16.1), "a", idOf("a"), false)
	if e := r.Named("a")[0]; !e.Down || e.IsUnconfirmed || !e.DownAt.Equal(at(1)) {
		t.Errorf("got %+v, want a confirmed death at the reported time", e)
	}
}

func TestConfirmationAndTimeOfDeathMergeInAnyOrder(t *testing.T) {
	confirmed, later := newDeathReport("a", 1, false), newDeathReport("a", 2, true)
	for _, reports := range [][]Entry{{confirmed, later}, {later, confirmed}} {
		r := newTestRoster()
		r.Learn(at(5), reports...)
		if e := r.Named("a")[0]; e.IsUnconfirmed || !e.DownAt.Equal(at(2)) {
			t.Errorf("%+v are merged to %+v", reports, e)
		}
	}
}

func TestLargeClusterExchangesEntriesSoonerAfterADeath(t *testing.T) {
	f := func(reports []Entry, seconds float64, want int) {
		t.Helper()
		r := newMemberOf("n000", makeNames(30))
		r.Compare(at(2), "n001", Pulse{Instance: idOf("n001"), Clock: at(2), Digest: 2}, -1)
		r.Learn(at(2.5), reports...)
		r.Tick(at(seconds))
		if r.Counts(at(seconds)).Disagreement != want {
			t.Errorf("%d deaths, at %g s: got %+v, want %d exchanges", len(reports), seconds, r.Counts(at(seconds)), want)
		}
	}
	death := []Entry{newDeathReport("n020", 0, false)}
	f(nil, 2.75, 0)
	f(death, 2.6, 0)
	f(death, 2.75, 1)
}
