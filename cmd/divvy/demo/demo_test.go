package demo

import (
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/testkit/stall"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// Steps may be in any order, and an error names the invalid part.
func TestScriptParsing(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		var s Script
		err := s.Set(text)
		switch {
		case err == nil && s.String() == want:
		case err == nil || !strings.Contains(err.Error(), want):
			t.Errorf("%s: got %q, %v; want %q", text, s.String(), err, want)
		}
	}
	f("5s:add,12s:stop, 20s:kill,1m:receiver", "5s:add,12s:stop,20s:kill,1m0s:receiver")
	f("2s:stop,1s:kill,2s:add", "1s:kill,2s:stop,2s:add")
	f("add", `"add" is not TIME:ACTION, such as 5s:add`)
	f("", "is not TIME:ACTION")
	f("5:add", `"5" is not a time after the start, such as 5s`)
	f("-5s:add", "not a time after the start")
	f("5s:pause", `"pause" is none of add, stop, kill, receiver`)
}

// All invalid flags are reported together.
func TestConfigNamesFlags(t *testing.T) {
	good := Config{Nodes: 3, Targets: 1, Series: 1, Interval: time.Second}
	if err := good.Validate(); err != nil {
		t.Error(err)
	}
	bad := Config{Duration: -time.Second}
	err := bad.Validate()
	for _, flag := range []string{"--nodes", "--targets", "--series", "--interval", "--duration"} {
		if err == nil || !strings.Contains(err.Error(), flag) {
			t.Errorf("%s is not in %v", flag, err)
		}
	}
}

// A stall explains the slots that were missed during it and until the nodes serve again.
func TestStallExplainsOnlyMissedSlots(t *testing.T) {
	start := time.Unix(1000, 0)
	stalls := []stall.Stall{{Start: start, Duration: 5 * time.Second}}
	f := func(after time.Duration, scrapes int, want bool) {
		t.Helper()
		slip := testbed.Violation{Slot: start.Add(after), Scrapes: scrapes}
		if got := isCausedByStall(stalls, slip, 2*time.Second); got != want {
			t.Errorf("%d scrapes %s after the stall began: got %t", scrapes, after, got)
		}
	}
	f(-3*time.Second, 0, false)
	f(-time.Second, 0, true)
	f(14*time.Second, 0, true)
	f(16*time.Second, 0, false)
	f(time.Second, 2, false)

	s := state{planned: slotErrors{missed: 3}, stalls: stalls, missedInStall: 3}
	if want := "This machine stalled for 5.0s"; !strings.Contains(s.formatSummary(), want) || s.checkGuarantees() != nil {
		t.Errorf("got %q and %v; want %q and no error", s.formatSummary(), s.checkGuarantees(), want)
	}
	s.planned.missed++
	if s.checkGuarantees() == nil {
		t.Error("a slot that no stall explains is no error")
	}
}

// A kill explains only failed slots of the killed node's targets, and only until its peers detect
// it.
func TestKillExplainsOnlyItsOwnSlotErrors(t *testing.T) {
	start := time.Unix(1000, 0)
	kills := []nodeExit{{"a", start}}
	f := func(after time.Duration, by string, want bool) {
		t.Helper()
		slip := testbed.Violation{Slot: start.Add(after), By: strings.Fields(by)}
		if got := isCausedByKill(kills, slip, 2*time.Second); got != want {
			t.Errorf("%s after the kill, by %s: got %t", after, by, got)
		}
	}
	f(time.Second, "a", true)
	f(time.Second, "b", false)
	f(time.Second, "b a c", true)
	f(-time.Second, "a a b", true) // caught up by a peer that had no record of the first scrape
	f(-3*time.Second, "a", false)
	f(6*time.Second, "a", true)
	f(8*time.Second, "a", false)
}

// testDemo returns a demo without nodes, whose targets are scraped by hand.
func testDemo(t *testing.T) *demo {
	bed, err := testbed.Open(testbed.Config{Fleet: testbed.FleetConfig{Targets: 2, Series: 5}})
	if err != nil {
		t.Fatal(err)
	}
	lines, err := startLineTracker()
	if err != nil {
		t.Fatal(err)
	}
	d := &demo{cfg: Config{Targets: 2, Interval: time.Hour}, bed: bed, lines: lines, client: &http.Client{Transport: &http.Transport{}}, journal: &journal{started: time.Now()}}
	t.Cleanup(d.abort)
	return d
}

// scrape scrapes the first target as the given node, and discards the result.
func (d *demo) scrape(t *testing.T, node string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+d.bed.Addr()+"/t/0/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set(testbed.NodeHeader, node)
	res, err := d.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if _, err := io.Copy(io.Discard, res.Body); err != nil {
		t.Fatal(err)
	}
	d.client.CloseIdleConnections()
}

// A completed scrape that never arrives is lost, unless its node was killed afterwards.
func TestLossIsDetected(t *testing.T) {
	d := testDemo(t)
	f := func(wantWaiting, wantKilled, wantLost int64) {
		t.Helper()
		// A scrape is recorded shortly after its response arrives.
		for d.bed.Fleet.Answered() != wantWaiting+wantKilled+wantLost && t.Context().Err() == nil {
			runtime.Gosched()
		}
		s := d.collectState()
		if s.waiting != wantWaiting || s.killed != wantKilled || s.lost != wantLost {
			t.Errorf("waiting %d, killed %d, lost %d; want %d, %d, %d", s.waiting, s.killed, s.lost, wantWaiting, wantKilled, wantLost)
		}
	}
	d.scrape(t, "a")
	f(1, 0, 0)
	d.closed = true
	f(0, 0, 1)
	d.kills = []nodeExit{{"a", time.Now()}}
	f(0, 1, 0)
	d.scrape(t, "b")
	f(0, 1, 1)
	d.scrape(t, "a") // by the process that was started after the kill
	f(0, 1, 2)
}

// The stage of a node comes from its log, and a death that several peers log is recorded once.
func TestJournalFollowsLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var file fakeFile
		j := &journal{started: time.Now()}
		a := &logTail{node: "a", journal: j, file: &file}
		b := &logTail{node: "b", journal: j, file: &file}
		write := func(l *logTail, text string) {
			if n, err := l.Write([]byte(text)); n != len(text) || err != nil {
				t.Errorf("wrote %d, %v", n, err)
			}
		}
		if got := a.currentStage(); got != "" {
			t.Errorf("stage %q before the first log line", got)
		}
		write(a, `{"msg":"cluster stage","stage":"serving"}`)
		time.Sleep(time.Second)
		write(a, "\nnonsense\n{\"msg\":\"other\"}\n"+`{"msg":"cluster sta`)
		if got := a.currentStage(); got != "serving" {
			t.Errorf("stage %q", got)
		}
		write(a, `ge","stage":"viewing"}`+"\n")
		if got := a.currentStage(); got != "viewing" {
			t.Errorf("stage %q", got)
		}
		if a.hasBacklog() {
			t.Error("a backlog is reported before the node has stopped")
		}
		write(a, `{"msg":"stopped before everything was delivered; the rest stays on disk and is sent when the endpoint runs again"}`+"\n")
		if !a.hasBacklog() {
			t.Error("no backlog is reported")
		}
		death := `{"msg":"a node is dead; the others scrape its targets","node":"c","after":"351.2ms"}` + "\n"
		write(a, death)
		write(b, death)
		time.Sleep(time.Minute)
		write(b, death)
		text := " after 350ms; others serve its targets"
		want := []event{
			{time.Second, "a", "serves its share"},
			{time.Second, "c", "found dead by a" + text},
			{61 * time.Second, "c", "found dead by b" + text},
		}
		if diff := cmp.Diff(want, j.listEvents(), cmp.AllowUnexported(event{})); diff != "" {
			t.Errorf("events (-want +got):\n%s", diff)
		}
		if got := a.lastLines(); strings.Count(got, "\n") != 4 || !strings.HasSuffix(got, strings.TrimSpace(death)) {
			t.Errorf("end is %s", got)
		}
	})
}

// fakeFile fails every write, which logTail must ignore.
type fakeFile struct{}

func (fakeFile) Write([]byte) (int, error) { return 0, io.ErrShortWrite }
func (fakeFile) Close() error              { return nil }

// The series of a metric are summed, and invalid lines are skipped.
func TestSumMetrics(t *testing.T) {
	got, err := sumMetrics(strings.NewReader("# HELP a b 1\na 1\nb{x=\"1 2\"} 2\nb{x=\"}\"} 3e1\n\nnonsense\nc NaNa\n"))
	if diff := cmp.Diff(map[string]float64{"a": 1, "b": 32}, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

func TestRateUsesSlidingWindow(t *testing.T) {
	var r rateMeter
	start := time.Unix(0, 0)
	f := func(second int, count, want float64) {
		t.Helper()
		if got := r.perSecond(start.Add(time.Duration(second)*time.Second), count); got != want {
			t.Errorf("after %d s: %g, want %g", second, got, want)
		}
	}
	f(0, 100, 0)
	f(1, 110, 10)
	f(2, 110, 5)
	f(4, 110, 2.5)
	f(6, 110, 0)
	f(8, 150, 10)
	f(9, 10, 0) // another process
	f(10, 30, 20)
}
