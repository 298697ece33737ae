package fleet

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestDeliveryProblemNamesTheCauseOfTheLag(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	since := now.Add(-time.Minute)
	f := func(e status.Endpoint, want string) {
		t.Helper()
		e.Component, e.URL = "w", "U"
		got := ""
		for _, p := range listDeliveryProblems(&Node{Queues: []status.Endpoint{e}}, now) {
			got += p.Text
		}
		if got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
	f(status.Endpoint{Lag: time.Second, Backlog: 5}, "")
	f(status.Endpoint{Lag: time.Minute, Backlog: 5}, "w is 1m0s behind in sending to U")
	f(status.Endpoint{FailingSince: since, Err: "EOF"}, "w cannot deliver to U since 11:59:00 UTC: EOF")

	f(status.Endpoint{Via: "b", FailingSince: since, Err: "EOF"}, "w sends to U through node b, because its own requests fail: EOF")
	f(status.Endpoint{Via: "b", Lag: time.Minute}, "w is 1m0s behind in sending to U through node b, because its own requests fail")

	f(status.Endpoint{WaitsFor: "b", Lag: 3 * time.Second}, "")
	f(status.Endpoint{WaitsFor: "b", Lag: time.Minute, Behind: 3 * time.Second}, "w is 1m0s behind in sending to U")
	f(status.Endpoint{WaitsFor: "b", Lag: time.Minute}, "w waits for node b, whose older samples must reach U first")
	f(status.Endpoint{WaitsFor: "b", FailingSince: since, Err: "EOF"}, "w waits for node b, whose older samples must reach U first; last error: EOF")

	const rejected = "w is 5m0s behind in sending failing series to U; they wait in a side queue, and all other samples are current"
	const mixed = "w is 5m0s behind in sending to U, with failing series in a side queue"
	f(status.Endpoint{Apart: 7, Lag: time.Second}, "")
	f(status.Endpoint{Apart: 7, Lag: 5 * time.Minute, LastFailure: "HTTP 500"}, rejected+"; last error: HTTP 500")
	f(status.Endpoint{Apart: 7, Lag: 5 * time.Minute, Unit: "samples"}, rejected)
	f(status.Endpoint{Apart: 7, Lag: 5 * time.Minute, Backlog: 5, Behind: time.Second}, rejected)
	f(status.Endpoint{Apart: 7, Lag: 5 * time.Minute, Backlog: 5, Behind: time.Minute}, mixed)
	f(status.Endpoint{Apart: 7, Lag: 5 * time.Minute, Backlog: 5}, mixed)
	f(status.Endpoint{Apart: 7, Lag: 5 * time.Minute, FailingSince: since, Err: "EOF"}, "w cannot deliver to U since 11:59:00 UTC: EOF")
	f(status.Endpoint{Apart: 7, Lag: 5 * time.Minute, Unit: status.Lines},
		"w is 5m0s behind in sending failing lines to U; they wait in a side queue, and all other lines are current")
}

func TestQueueIsAProblemOnlyIfItsItemsHaveWaited(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	f := func(lag, waited, want time.Duration) {
		t.Helper()
		n := Node{Queues: []status.Endpoint{{Component: "w", URL: "U", Backlog: 1, Lag: lag, Waited: waited}}}
		var tracker delayTracker
		tracker.observeQueues(n.Queues, now)
		got := listDeliveryProblems(&n, now)
		tracker.setStarts(got)

		if want == 0 {
			if len(got)+len(tracker.starts) > 0 {
				t.Errorf("lag %s, waited %s: got %+v and the starts %v", lag, waited, got, tracker.starts)
			}
			return
		}

		text := fmt.Sprintf("w is %s behind in sending to U", want)
		if len(got) != 1 || got[0].Text != text || !got[0].Since.Equal(now.Add(-want)) {
			t.Errorf("lag %s, waited %s: got %+v; want %q", lag, waited, got, text)
		}
	}

	f(2*time.Hour, time.Second, 0)
	f(2*time.Hour, time.Minute, time.Minute)
	f(0, time.Minute, time.Minute) // timestamps in the future
	f(time.Minute, 0, time.Minute) // the time of queuing is unknown
}

func TestBacklogsAreMergedAndSorted(t *testing.T) {
	now := time.Now()
	stranded := func(node string, items int64, age time.Duration) status.Backlog {
		return status.Backlog{Node: node, Items: items, Seen: now.Add(-age)}
	}
	nodes := []Node{
		{Name: "a", Queues: []status.Endpoint{
			{Name: "x", Backlog: 1, WaitsFor: "b", Stranded: []status.Backlog{stranded("b", 9, 0), stranded("dead", 10, time.Minute)}},
			{Name: "y", Apart: 2, Lag: time.Hour, Stranded: []status.Backlog{stranded("dead", 30, time.Minute)}},
		}},
		{Name: "b", Queues: []status.Endpoint{
			{Name: "x", Held: []status.Backlog{{Node: "c", Items: 3}, {Node: "left", Items: 4}}, Stranded: []status.Backlog{stranded("dead", 20, time.Second)}},
		}},
		{Name: "c", Queues: []status.Endpoint{
			{Name: "x", Backlog: 5, Via: "b", Stranded: []status.Backlog{stranded("dead", 15, time.Hour)}},
			{Name: "y", Backlog: 6, Lag: time.Hour},
		}},
	}
	var got []string
	for _, b := range mergeBacklogs(nodes) {
		got = append(got, fmt.Sprintf("%s %s: %s %s", b.Node, b.Endpoint, b.FormatItems(), b.DescribeState()))
	}
	want := []string{
		"dead x: 20 samples stranded",
		"dead y: 30 samples stranded",
		"c x: 3 samples held by b",
		"left x: 4 samples held by b",
		"c x: 5 samples sent through b",
		"a x: 1 sample waits for b",
		"a y: 2 samples failing, in a side queue",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestNodeThatHoldsItsOwnBacklogIsNotNamedAsAPeer(t *testing.T) {
	if got := (Backlog{Node: "a", State: BacklogHeld, Peer: "a"}).DescribeState(); got != "returned after a restart" {
		t.Errorf("got %q", got)
	}
}

func TestSideQueueIsListedWhileTheReceiverRejectsEverything(t *testing.T) {
	e := status.Endpoint{Unit: status.Lines, Apart: 160, Refused: true, Err: "HTTP 400"}
	got := mergeBacklogs([]Node{{Name: "a", Queues: []status.Endpoint{e}}})
	if len(got) != 1 || got[0].State != BacklogRejected || got[0].Items != 160 {
		t.Errorf("got %+v", got)
	}
}

func TestBacklogNamesItsOnlySignal(t *testing.T) {
	f := func(e status.Endpoint, want string) {
		t.Helper()
		e.Unit = "items"
		b := mergeBacklogs([]Node{{Name: "a", Queues: []status.Endpoint{e}}})[0]
		if got := b.FormatItems(); got != want || b.Unit != "items" {
			t.Errorf("got %q with the unit %q; want %q", got, b.Unit, want)
		}
	}

	counts := func(logs int64) []status.SignalCounts {
		return []status.SignalCounts{{Unit: "log records", Sent: 5, Backlog: logs}, {Unit: "spans", Backlog: 36}}
	}
	f(status.Endpoint{Via: "b", Backlog: 36, Signals: counts(0)}, "36 spans")
	f(status.Endpoint{Via: "b", Backlog: 37, Signals: counts(1)}, "37 items")

	points := []status.Backlog{{Node: "b", Items: 1, SignalUnit: "data points"}}
	mixed := status.AddBacklog(points, status.Backlog{Node: "b", Items: 2, SignalUnit: "spans"})
	f(status.Endpoint{Stranded: points, Signals: counts(0)}, "1 data point")
	f(status.Endpoint{Held: mixed}, "3 items")
}

func TestStrandedBacklogHasNoURLOfAnotherNode(t *testing.T) {
	f := func(secondURL, want string) {
		t.Helper()
		s := Status{At: time.Now()}
		for _, url := range []string{"U", secondURL} {
			stranded := []status.Backlog{{Node: "gone", Items: 5, Seen: s.At}}
			s.Nodes = append(s.Nodes, Node{Queues: []status.Endpoint{{Component: "w", Name: "main", URL: url, Stranded: stranded}}})
		}

		s.Judge()
		if len(s.Problems) != 1 || !strings.Contains(s.Problems[0].Text, want) || s.Problems[0].Runbook != runbookStranded {
			t.Errorf("got %+v; want %q", s.Problems, want)
		}
	}

	f("U", "5 samples for U (w)")
	f("V", "5 samples for the endpoint main (w)")
}
