package roster

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// formatCutOff describes the cut-off at a time.
func (r *Roster) formatCutOff(seconds float64) string {
	c := r.View().CutOff()
	if !c.Overlaps(at(seconds), at(seconds)) {
		return "none"
	}
	return fmt.Sprintf("%s, minority: %t", c.Until.Sub(c.From), c.IsMinority)
}

func TestOnlySilentPeersCutANodeOff(t *testing.T) {
	f := func(living, silent, crashed, left, want string) {
		t.Helper()
		r := newTestRoster(strings.Fields(living + " " + silent + " " + crashed + " " + left)...)
		r.Ready(epoch)
		r.run(0, 10, func(now time.Time) { r.receivePulses(now, r.LivingNames(now)...) })

		for name := range strings.FieldsSeq(crashed) {
			r.Suspect(at(10), name, idOf(name))
		}
		for name := range strings.FieldsSeq(left) {
			e := newLeavingEntry(name, 11)
			r.Learn(at(10), e)
		}
		r.run(10, 30, func(now time.Time) {
			r.receivePulses(now, strings.Fields(living)...)
			for name := range strings.FieldsSeq(silent + " " + crashed) {
				r.Answered(now, name, idOf(name), false)
			}
		})

		if got := r.formatCutOff(30); got != want {
			t.Errorf("the cut-off is %q, want %q", got, want)
		}
	}

	f("", "a b", "", "", "5m0s, minority: true")
	f("a", "b c d", "", "", "5m0s, minority: true")
	f("a", "b", "", "", "none")
	f("", "a", "", "", "1m0s, minority: true")
	f("", "z", "", "", "1m0s, minority: false")
	f("a", "b c", "", "", "1m0s, minority: false")
	f("", "", "a", "", "none")
	f("", "", "a b", "", "none")
	f("", "", "", "a", "none")
	f("", "", "a", "b c", "none")
	f("", "b c", "a", "", "5m0s, minority: true")
}

func TestCutOffEndsAtItsLimitOrWithAMajority(t *testing.T) {
	for _, returns := range []bool{false, true} {
		r := newTestRoster("a", "b")
		r.run(0, 200, nil)
		if r.formatCutOff(200) == "none" {
			t.Fatal("the cut-off has ended with the entries of the peers")
		}

		end := 320.0
		if returns {
			e := newServingEntry("a")
			e.Seq++
			r.Learn(at(200), e)
			end = 201
		}
		r.run(200, end, nil)
		if got := r.formatCutOff(end); got != "none" {
			t.Errorf("the cut-off is %q after %g s", got, end)
		}
	}
}
