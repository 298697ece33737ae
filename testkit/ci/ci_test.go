package ci

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/stall"
)

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// parseRun reads events of package p, separated by semicolons: the second, the
// action, the test or - for the package, and the output.
func parseRun(t *testing.T, events string) *Run {
	t.Helper()
	var text strings.Builder
	for line := range strings.SplitSeq(events, ";") {
		fields := strings.Fields(line)
		var second int
		if _, err := fmt.Sscan(fields[0], &second); err != nil {
			t.Fatal(err)
		}
		json.NewEncoder(&text).Encode(event{
			Time: epoch.Add(time.Duration(second) * time.Second), Action: fields[1], Package: "p",
			Test: strings.TrimPrefix(fields[2], "-"), Output: strings.Join(fields[3:], " ") + "\n",
		})
	}
	run, err := ReadRun(strings.NewReader(text.String()), io.Discard, false)
	if err != nil {
		t.Fatal(err)
	}
	return run
}

func TestOnlyTestsThatRanDuringAStallAreRepeated(t *testing.T) {
	stalls := []stall.Stall{{Start: epoch.Add(10 * time.Second), Duration: time.Second}}
	f := func(events string, want ...string) {
		t.Helper()
		var got []string
		for _, r := range parseRun(t, events+"; 99 output - FAIL; 99 fail -").SelectRepeats(stalls) {
			got = append(got, r.Test.Test)
		}
		if !slices.Equal(got, want) {
			t.Errorf("repeated %q; want %q", got, want)
		}
	}
	f("5 run A; 15 fail A", "A")
	f("5 run A; 9 fail A")
	f("12 run A; 15 fail A")
	f("5 run A; 5 pause A; 12 cont A; 15 fail A")
	f("5 run A; 5 run B; 15 pass A; 15 fail B", "B")
	f("5 run A; 15 fail A; 16 run B; 17 fail B")
	f("5 run A; 5 run A/x; 15 fail A/x; 15 fail A", "A")
	f("5 run A; 5 run A/x; 15 pass A/x; 16 run A/y; 17 fail A/y; 17 fail A")
	f("5 run A; 5 run B; 15 fail A")
}

func TestFailureInAnyRunOfACountIsKept(t *testing.T) {
	run := parseRun(t, "1 run A; 2 fail A; 3 run A; 4 pass A; 5 output - FAIL; 5 fail -")
	if got := run.Failures(); !slices.Equal(got, []string{"p A: failed"}) {
		t.Errorf("got %q", got)
	}
}

func TestFailureQuotesTheOutputOfItsTest(t *testing.T) {
	run := parseRun(t, "1 run A; 1 output A got 3 lines; 2 output A --- FAIL: A; 2 fail A; 5 output - FAIL; 5 fail -")
	if got := run.Failures(); !slices.Equal(got, []string{"p A: failed\ngot 3 lines"}) {
		t.Errorf("got %q", got)
	}
}

func TestPackageWithoutAnEndFails(t *testing.T) {
	if got := parseRun(t, "0 start -; 1 run A; 2 pass A").Failures(); len(got) != 1 {
		t.Errorf("got %q", got)
	}
}

func TestInterruptedRunKeepsItsFailures(t *testing.T) {
	run := parseRun(t, "0 start -; 1 run A; 2 fail A; 3 run B")
	if finished, got := run.DropUnfinished(), run.Failures(); finished != nil || !slices.Equal(got, []string{"p A: failed"}) {
		t.Errorf("finished %q, failures %q", finished, got)
	}
}

func TestSkipNeedsTheListedNameAndReason(t *testing.T) {
	list, err := ParseSkipList("# comment\n\nTestAlloy*\tneeds Alloy\n")
	if err != nil {
		t.Fatal(err)
	}
	f := func(test, message string, allowed bool) {
		t.Helper()
		run := parseRun(t, fmt.Sprintf("1 run %[1]s; 1 output %[1]s a_test.go:1: %[2]s; 1 skip %[1]s", test, message))
		if got := list.Unlisted(run); (len(got) == 0) != allowed {
			t.Errorf("unlisted: %q; want allowed=%t", got, allowed)
		}
	}
	f("TestAlloyJoins", "needs Alloy", true)
	f("TestAlloyJoins/twice", "needs Alloy", true)
	f("TestAlloyJoins", "needs root", false)
	f("TestCortex", "needs Alloy", false)
}

func TestWrongSkipListIsRejected(t *testing.T) {
	for _, text := range []string{"\nTestA", "\nTest[ a reason"} {
		if _, err := ParseSkipList(text); err == nil || !strings.HasPrefix(err.Error(), "line 2: ") {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestSummaryListsTenSlowestFunctionsOnce(t *testing.T) {
	tests := []*Result{{Package: "p", Test: "Test3/slow", Elapsed: time.Minute}}
	for i := range 12 {
		tests = append(tests, &Result{Package: "p", Test: fmt.Sprint("Test", i), Elapsed: time.Duration(i) * time.Second})
	}
	got := strings.Fields(strings.Join(listSlowest(tests), " "))
	want := "1m0s p Test3/slow 11s p Test11 10s p Test10 9s p Test9 8s p Test8 7s p Test7 6s p Test6 5s p Test5 4s p Test4 2s p Test2"
	if strings.Join(got, " ") != want {
		t.Errorf("got %q", got)
	}
}

func TestChangesAffectImportersNearestFirst(t *testing.T) {
	packages := map[string]Package{
		"queue":       {},
		"deliver":     {Imports: []string{"queue"}},
		"cmd":         {Imports: []string{"deliver", "web"}},
		"web":         {TestImports: []string{"queue"}},
		"web/ui":      {Imports: []string{"web"}},
		"independent": {Imports: []string{"deleted"}},
	}
	f := func(files, want string) {
		t.Helper()
		if got := fmt.Sprint(FindAffected(packages, strings.Fields(files))); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f("queue/log.go", "[queue] [deliver web cmd]")
	f("queue/log_test.go queue/testdata/a.txt", "[queue] []")
	f("queue/log.go deliver/send_test.go", "[deliver queue] [web cmd]")
	f("web/assets/page.html", "[web] [cmd web/ui]")
	f("deleted/a.go", "[] [independent]")
	f("README.md docs/ui.md", "[] []")
	f("go.sum", "[cmd deliver independent queue web web/ui] []")
}
