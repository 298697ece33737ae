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
