package accounting

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// simulate calls step and records the ledger every RecordEvery, for the duration d.
func simulate(l *Ledger, d time.Duration, step func(elapsed time.Duration)) {
	for elapsed := time.Duration(0); elapsed < d; elapsed += RecordEvery {
		step(elapsed)
		time.Sleep(RecordEvery)
		l.Record(time.Now())
	}
}

func TestRatesOfBurstsAreExactForAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLedger()
		l.AddDropped(Lines, 0)
		simulate(l, 3*time.Hour+35*time.Second, func(elapsed time.Duration) {
			if elapsed%(15*time.Second) == 0 {
				l.AddForwarded(Samples, 300, nil)
			}
			if got := l.Report("a", Query{Window: 30 * time.Second}, time.Now()).Totals[1].Rates.Out; elapsed >= 30*time.Second && got != 20 {
				t.Fatalf("after %s the rate is %v; want 20", elapsed, got)
			}
		})
		points := l.Report("a", Query{Component: "a"}, time.Now()).Totals[1].History
		for _, p := range points {
			if p.Rates.Out != 20 {
				t.Errorf("the rate at %s is %v; want 20", p.At, p.Rates.Out)
			}
		}
		if age := time.Since(points[0].At); age < 59*time.Minute {
			t.Errorf("the history begins %s ago", age)
		}
		if idle, busy := len(l.totals[0].history), len(l.totals[1].history); idle > 0 || busy > 120 {
			t.Errorf("the accounts keep %d and %d readings", idle, busy)
		}
	})
}

func formatFindings(list []Finding) string {
	var texts []string
	for _, f := range list {
		texts = append(texts, strings.TrimSpace(fmt.Sprintf("%s %d/%d %s %s", f.Kind, f.Count, f.Total, f.Unit, f.Step)))
	}
	return strings.Join(texts, "; ")
}

func TestFindingsAreReportedAndExpire(t *testing.T) {
	failure := Failure{Error: "no"}
	f := func(want string, entries ...Entry) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			l := NewLedger()
			for _, e := range entries {
				e.Failure = failure
				l.Add(e)
			}
			if got := formatFindings(l.Diagnose("a", time.Now())); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			simulate(l, findingSpan+RecordEvery, func(time.Duration) {})
			if got := l.Diagnose("a", time.Now()); len(got) > 0 {
				t.Errorf("%v is still reported", got)
			}
		})
	}
	f("", Entry{Unit: Lines, Dropped: 100})
	f("fails 1/100 spans", Entry{Unit: Spans, Out: 99, Failed: 1})
	f("", Entry{Unit: Lines, Out: 99, Failed: 9, Returned: 9})
	f("returns 9/9 lines", Entry{Unit: Lines, Failed: 9, Returned: 9})
	f("fails 2/2 requests", Entry{Unit: Requests, Failed: 2})
	f("fails 8/8 spans", Entry{Unit: Requests, Failed: 2}, Entry{Unit: Spans, Failed: 8})
	f("", Entry{Step: "json", Unit: Lines, Out: 100, Errors: 10})
	f("has-errors 9/9 lines json", Entry{Step: "json", Unit: Lines, Out: 9, Errors: 9}, Entry{Step: "time", Unit: Lines, Out: 9, Errors: 9})
}

func TestJumpOfDropsAfterReloadIsFound(t *testing.T) {
	unit := Lines
	// Each number is the percentage that the second rule drops until the next reload.
	f := func(want string, shareBefore float64, percentages ...int) {
		t.Helper()
		l := NewLedger()
		for i, dropped := range percentages {
			if i > 0 {
				l.NoteReload(time.Now())
			}
			steps := l.SetSteps(unit, []string{"first", "second"})
			steps.AddDropped(1, dropped)
			steps.AddForwarded(100-dropped, nil)
		}
		found := l.Diagnose("a", time.Now())
		if got := formatFindings(found); got != want || (got != "" && found[0].ShareBefore != shareBefore) {
			t.Errorf("%v: got %+v, want %q", percentages, found, want)
		}
		if got := l.Diagnose("a", time.Now().Add(dropReportSpan)); len(got) > 0 {
			t.Errorf("%v is still reported", got)
		}
	}
	f("", 0, 100)
	f("", 0, 100, 100)
	f("", 0, 25, 90)
	f("", 0, 25, 100, 25)
	f("drops-all 99/100 lines second", 0.25, 25, 99)
	f("drops-all 100/100 lines second", 0.25, 25, 100, 100)
	f("", 0, 0, 93)
	unit = Samples
	f("drops-all 93/100 samples second", 0, 0, 93)
}

func TestOnlyTheCauseOfAChainIsReported(t *testing.T) {
	returns, fails := Finding{Kind: Returns}, Finding{Kind: Fails}
	if got := RemoveEffects([]Finding{returns, fails, returns}); len(got) != 1 || got[0] != fails {
		t.Errorf("got %v", got)
	}
	if got := RemoveEffects([]Finding{returns, returns}); len(got) != 1 {
		t.Errorf("without a cause: %v", got)
	}
}

func TestMergeSumsReportsOfNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nodes [][]Balance
		for _, name := range []string{"early", "late"} {
			l := NewLedger()
			simulate(l, time.Minute, func(time.Duration) { l.AddForwarded(Lines, 5, errors.New(name)) })
			var decoded Balance
			text, _ := json.Marshal(l.Report("a", Query{}, time.Now()))
			if err := json.Unmarshal(text, &decoded); err != nil || !strings.Contains(string(text), `"in":60`) {
				t.Fatalf("%s: %v", text, err)
			}
			nodes = append(nodes, []Balance{decoded})
		}
		if got := Merge(nodes)[0].Totals[0]; got.Counts.In() != 120 || got.Rates.Failed != 2 || got.Last.Error != "late" {
			t.Errorf("got %+v", got)
		}
	})
}

func TestKeptShareCountsQueuedSamplesButNotStaleMarkers(t *testing.T) {
	l := NewLedger()
	l.AddForwarded(Samples, 100, nil)
	l.NoteReload(time.Now())
	l.Add(Entry{Unit: Samples, Dropped: 95, Held: 100})
	if got := l.Diagnose("a", time.Now()); len(got) > 0 {
		t.Errorf("during an outage: %+v", got)
	}
	l.ExcludeMarkers(func() int { return 95 })
	if got := l.Diagnose("a", time.Now()); len(got) != 1 || got[0].Count != 95 || got[0].Total != 100 {
		t.Errorf("without markers: %+v", got)
	}
}
