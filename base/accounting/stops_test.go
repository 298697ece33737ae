package accounting

import (
	"testing"
	"testing/synctest"
	"time"
)

// simulateLines adds a line every RecordEvery, for the duration d.
func simulateLines(l *Ledger, d time.Duration) {
	simulate(l, d, func(time.Duration) { l.AddForwarded(Lines, 1, nil) })
}

func simulateSilence(l *Ledger, d time.Duration) { simulate(l, d, func(time.Duration) {}) }

func TestSilenceIsReportedAgainAfterRollback(t *testing.T) {
	f := func(fault, recovery time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			l := NewLedger()
			simulateLines(l, time.Minute)

			for attempt := range 4 {
				l.ExpectItems(time.Now())
				l.AddForwarded(Lines, 1, nil) // in flight
				simulateSilence(l, minWindow-RecordEvery)
				if !l.MayBecomeSilent(time.Now()) {
					t.Fatalf("%s, %s: attempt %d awaits no lines", fault, recovery, attempt)
				}

				simulateSilence(l, RecordEvery)
				if got := formatFindings(l.Diagnose("a", time.Now())); got != "is-silent 0/0 lines" {
					t.Fatalf("%s, %s: attempt %d has the findings %q", fault, recovery, attempt, got)
				}

				simulateSilence(l, fault-minWindow)
				l.ExpectItems(time.Now()) // the rollback
				l.AddForwarded(Lines, 1, nil)
				simulateLines(l, recovery)
			}
		})
	}

	f(35*time.Second, 30*time.Second)
	f(35*time.Second, 0)              // the history has no line since the rollback
	f(10*time.Minute, 10*time.Minute) // the history is thinned
}

func TestPauseWithoutReloadDelaysSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLedger()
		simulateLines(l, time.Minute)
		l.ExpectItems(time.Now())
		simulateLines(l, 30*time.Second)
		simulateSilence(l, 35*time.Second)
		simulateLines(l, 30*time.Second)

		l.ExpectItems(time.Now())
		simulateSilence(l, 155*time.Second)
		if got := formatFindings(l.Diagnose("a", time.Now())); got != "" {
			t.Errorf("before four times the pause, the findings are %q", got)
		}

		simulateSilence(l, RecordEvery)
		if got := formatFindings(l.Diagnose("a", time.Now())); got != "is-silent 0/0 lines" {
			t.Errorf("after four times the pause, the findings are %q", got)
		}
	})
}

func TestNewComponentWithoutReceiversHasNoFinding(t *testing.T) {
	l := NewLedger()
	l.SetDeadEnds([]Unit{Samples})
	l.NoteReload(time.Now())
	l.AddDropped(Samples, 1000)

	if got := formatFindings(l.Diagnose("a", time.Now())); got != "" {
		t.Errorf("the findings are %q", got)
	}
}
