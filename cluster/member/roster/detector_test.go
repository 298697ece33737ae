package roster

import (
	"strings"
	"testing"
	"time"
)

// newWatchingRoster returns a roster that has received pulses from its peers until second 10.
func newWatchingRoster(peers ...string) *Roster {
	r := newTestRoster(peers...)
	r.run(0, 10, func(now time.Time) { r.receivePulses(now, peers...) })
	r.Take()
	return r
}

func TestADeathNeedsAWitness(t *testing.T) {
	r := newWatchingRoster("a", "b", "c")
	r.Suspect(at(10.1), "a", idOf("a"))
	if got := r.drainActions(); got != "ask b, ask c" {
		t.Error(got)
	}
	r.Answered(at(10.2), "a", idOf("a"), false)
	r.wantMembers(t, "a -3600, b -3600, c -3600") // the other witness may still reach it
	r.Answered(at(10.3), "a", idOf("a"), false)
	r.wantMembers(t, "a -3600..9.75, b -3600, c -3600") // until storeLag before its last pulse, by its own clock
	if got := r.drainActions(); got != "tell a, tell b, tell c" {
		t.Errorf("%s: want a report to all peers, including a", got)
	}
	if d := r.Deaths(); len(d) != 1 || !d[0].Proof.Equal(at(10)) || !d[0].Known.Equal(at(10.3)) {
		t.Errorf("%v", d)
	}
}

func TestOneWitnessIsEnoughIfTheOtherIsSilent(t *testing.T) {
	r := newWatchingRoster("a", "b", "c")
	r.Suspect(at(10.1), "a", idOf("a"))
	r.Answered(at(10.2), "a", idOf("a"), false)
	r.run(10.5, 10.75, func(now time.Time) { r.receivePulses(now, "b", "c") })
	r.wantMembers(t, "a -3600..9.75, b -3600, c -3600")
}

func TestSuspectReachedByAWitnessStaysAlive(t *testing.T) {
	r := newWatchingRoster("a", "b", "c")
	r.Suspect(at(10.1), "a", idOf("a"))
	r.run(10.25, 30, func(now time.Time) {
		r.receivePulses(now, "b", "c")
		r.Answered(now, "a", idOf("a"), true) // by b
		r.Answered(now, "a", idOf("a"), false)
	})
	r.wantMembers(t, "a -3600, b -3600, c -3600")
}

// Two nodes cannot connect to each other, and a third reaches both. One failed probe may then be
// due to a lost message, but two are not.
func TestOneFailedProbeAfterManySuccessesIsRetried(t *testing.T) {
	r := newWatchingRoster("a", "b")
	r.Suspect(at(10.1), "a", idOf("a"))
	reach := func(now time.Time) { r.receivePulses(now, "b"); r.Answered(now, "a", idOf("a"), true) }
	for _, from := range []float64{10.25, 17} {
		r.run(from, from+4, reach)
		r.run(from+4.25, from+5.5, func(now time.Time) { r.receivePulses(now, "b") })
		r.Take()
		r.Answered(at(from+5.6), "a", idOf("a"), false)
		r.wantMembers(t, "a -3600, b -3600")
		if got := r.drainActions(); got != "ask b" {
			t.Errorf("did %s", got)
		}
	}
	r.Answered(at(22.7), "a", idOf("a"), false)
	r.wantMembers(t, "a -3600..9.75, b -3600")
}

func TestSuspicionSufficesWithoutWitnesses(t *testing.T) {
	r := newWatchingRoster("a")
	r.Suspect(at(10.1), "a", idOf("a"))
	r.wantMembers(t, "a -3600..9.75")
}

func TestSilentPeerBecomesSuspect(t *testing.T) {
	r := newWatchingRoster("a", "b")
	r.run(10.25, 12.5, func(now time.Time) { r.receivePulses(now, "b") })
	if got := r.drainActions(); strings.Contains(got, "ask") {
		t.Error(got)
	}
	r.run(12.75, 12.75, func(now time.Time) { r.receivePulses(now, "b") })
	if got := r.drainActions(); !strings.Contains(got, "ask b") {
		t.Error(got)
	}
}

// A starved node does not declare its peers dead.
func TestLateTickRestartsSilenceTimeouts(t *testing.T) {
	r := newWatchingRoster("a", "b")
	r.Tick(at(15))
	r.run(15.25, 17, nil)
	r.wantMembers(t, "a -3600, b -3600")
	r.run(17.25, 20, nil)
	r.wantMembers(t, "a -3600..9.75, b -3600..9.75")
}

func TestIntactLifelineOverridesDeathReport(t *testing.T) {
	r := newWatchingRoster("a", "b")
	dead := newServingEntry("a")
	dead.Down, dead.DownAt = true, at(9)
	r.Learn(at(10), dead)
	r.wantMembers(t, "a -3600, b -3600")
	if got := r.drainActions(); got != "tell a" { // so that a can refute the report
		t.Error(got)
	}
	r.Learn(at(11.5), dead)
	r.wantMembers(t, "a -3600..9, b -3600")
}

func TestFalseDeathIsRefuted(t *testing.T) {
	r := newTestRoster("a")
	r.receivePulses(at(0), "a")
	r.Ready(at(0))
	r.run(0.25, 6, func(now time.Time) { r.receiveAcks(now, "a"); r.receivePulses(now, "a") })
	report := r.Self()
	report.Down, report.DownAt = true, at(6)
	r.drainActions()
	r.Learn(at(7), report)
	if got := r.drainActions(); got != "announce, tell a" {
		t.Error(got)
	}
	if now := r.Self(); now.Seq != report.Seq+1 || !now.From.Equal(report.From) || r.Counts(at(7)).FalseDeaths != 1 {
		t.Errorf("%+v", now)
	}
	other := newTestRoster("x")
	other.Learn(at(7), report)
	other.Learn(at(7), r.Self())
	other.wantMembers(t, "x -3600") // other has the same identity, so it does not store the entry
}
