package demo

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// exampleState returns a state that fills every part of the screen.
func exampleState() state {
	return state{
		elapsed: 83 * time.Second, targets: 60, series: 12060, interval: 2 * time.Second,
		nodes: []nodeState{
			{name: "node1", stage: "killed", addr: "127.0.0.1:1"},
			{name: "node2", stage: "serving", addr: "127.0.0.1:2", responds: true,
				targets: 43, samples: 4321.5, backlog: 1155750, rss: 31_400_000, anonymous: 20 << 20, cpu: 0.034},
			{name: "node3", stage: "leaving", addr: "127.0.0.1:3", responds: true, targets: 17, samples: 1708, rss: 30_000_000, cpu: 0.02},
			{name: "node4", stage: "starting", addr: "127.0.0.1:4"},
		},
		served: 2400, crashed: slotErrors{missed: 1, doubled: 4}, maxGap: 2960 * time.Millisecond,
		scraped: 2404, delivered: 1500, late: 3, waiting: 901, killed: 3, rate: 5025.4, lag: 256 * time.Millisecond, down: true,
		lines: lineCount{written: 4800, waiting: 1200, gone: 300},
		events: []event{
			{12 * time.Second, "node1", "is started"},
			{time.Minute, "node1", "is killed (kill -9), without notice to its peers"},
			{60350 * time.Millisecond, "node1", "found dead by node2 after 350ms; others serve its targets"},
			{70 * time.Second, "", "the receiver is down; samples wait on the nodes' disks"},
			{81 * time.Second, "node3", "is asked to stop"},
			{82 * time.Second, "node4", "is started"},
		},
	}
}

// The screen explains each number.
func TestScreenExplainsItself(t *testing.T) {
	f := func(s state, rows int, want string) {
		t.Helper()
		got := s.renderScreen(rows)
		if diff := cmp.Diff(strings.Split(strings.Trim(want, "\n"), "\n"), got); diff != "" {
			t.Errorf("%d rows (-want +got):\n%s", rows, diff)
		}
		if len(got) > rows {
			t.Errorf("%d lines on %d rows", len(got), rows)
		}
	}
	f(exampleState(), 40, `
  divvy demo 1m23s   60 targets; each is due every 2s at one node: a slot
  in a browser: http://127.0.0.1:2/   any node shows the whole fleet

  node   stage     targets samples/s   backlog   memory  cpu
  node1  killed          -         -         -        -    -  a starts it again, with the data on its disk
  node2  serving        43     4,321 1,155,750   20 MiB  3 %  127.0.0.1:2
  node3  leaving        17     1,708         0   29 MiB  2 %  serves until its announced leave time
  node4  starting        -         -         -        -    -  begins

  slots    served      2,400   scraped by one node
           missed          0   not scraped; 1 more before a kill was detected
           doubled         0   scraped twice; 4 more before a kill was detected
           hole         3.0s   longest time between two scrapes of a target

  scrapes  made        2,404   answered by a target, which numbers them
           arrived     1,500   half of them within 256ms; now 5,025 samples/s
           waiting       901   ▇▇▇▇▇▇▇▇▇▇ on the nodes' disks
           late            3   arrived more than 10s after they were made
           killed          3   on a killed node's disk; its last 1/4 s is gone
           lost            0   each has arrived, is on its way or on a disk

  logs     4,800 lines written, 0 lost, 0 doubled; 1,200 on their way; 300 wait for nodes that have ended

  receiver down   returns 503; samples and lines wait on disks. r brings it back

  recent events
   1m22s  node4    is started
   1m21s  node3    is asked to stop
   1m10s           the receiver is down; samples wait on the nodes' disks
    1m0s  node1    found dead by node2 after 350ms; others serve its targets
    1m0s  node1    is killed (kill -9), without notice to its peers
     12s  node1    is started

  a add a node   s stop the youngest   k kill the oldest   r receiver   q quit
`)
	broken := exampleState()
	broken.nodes = nil
	broken.down = false
	broken.waiting = 4
	broken.lost = 2
	broken.planned = slotErrors{missed: 1, doubled: 2}
	f(broken, 20, `
  divvy demo 1m23s   60 targets; each is due every 2s at one node: a slot
  no node serves the UI yet
  node   stage     targets samples/s   backlog   memory  cpu
  slots    served      2,400   scraped by one node
           missed          1   not scraped WITHOUT A KILL; 1 more before a kill was detected
           doubled         2   scraped twice WITHOUT A KILL; 4 more before a kill was detected
           hole         3.0s   longest time between two scrapes of a target
  scrapes  made        2,404   answered by a target, which numbers them
           arrived     1,500   half of them within 256ms; now 5,025 samples/s
           waiting         4   on their way
           late            3   arrived more than 10s after they were made
           killed          3   on a killed node's disk; its last 1/4 s is gone
           lost            2   MISSING
  logs     4,800 lines written, 0 lost, 0 doubled; 1,200 on their way; 300 wait for nodes that have ended
  receiver up     r takes it down, and nothing is lost
  recent events
   1m22s  node4    is started
   1m21s  node3    is asked to stop
   1m10s           the receiver is down; samples wait on the nodes' disks
  a add a node   s stop the youngest   k kill the oldest   r receiver   q quit
`)
}

// Without a terminal, each state is one machine-readable line, preceded by one line per new event.
func TestLineDisplayPrintsEachEventOnce(t *testing.T) {
	var out strings.Builder
	l := &lineDisplay{w: &out}
	s := exampleState()
	s.nodes, s.events = s.nodes[:2], s.events[:1]
	l.show(s)
	s.events = append(s.events, event{84 * time.Second, "node2", "serves its share"})
	l.show(s)
	line := "  83s  nodes=2 targets=60 series=12060 served=2400 missed=0 doubled=0 kill_missed=1 kill_doubled=4 hole=3.0s" +
		" scraped=2404 delivered=1500 waiting=901 late=3 killed=3 lost=0 receiver=down samples_per_second=5025" +
		" lines=4800 lines_waiting=1200 lines_gone=300 lines_lost=0 lines_doubled=0" +
		" node1{stage=killed targets=0 samples_per_second=0 backlog=0 rss_mb=0.0 cpu=0.00}" +
		" node2{stage=serving targets=43 samples_per_second=4322 backlog=1155750 rss_mb=31.4 cpu=0.03}\n"
	want := "     12s  node1    is started\n" + line + "   1m24s  node2    serves its share\n" + line
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Error(diff)
	}
}

// The summary lists the effects of kills separately. Only violated guarantees cause an error.
func TestSummaryAndGuarantees(t *testing.T) {
	f := func(s state, wantText, wantErr string) {
		t.Helper()
		if diff := cmp.Diff(wantText, s.formatSummary()); diff != "" {
			t.Error(diff)
		}
		if got := fmt.Sprint(s.checkGuarantees()); got != wantErr {
			t.Errorf("got error %s, want %s", got, wantErr)
		}
	}
	s := state{elapsed: 30 * time.Second, targets: 60, served: 890, scraped: 900, delivered: 900, lines: lineCount{written: 1800}}
	f(s, "890 slots of 60 targets in 30s: 0 missed, 0 doubled. 900 scrapes: 900 delivered, 0 late, 0 lost.\n"+
		"1,800 lines written, 0 lost, 0 doubled.", "<nil>")
	s.crashed = slotErrors{missed: 1, doubled: 2}
	s.killed = 3
	s.delivered = 897
	s.lines.gone = 40
	f(s, "891 slots of 60 targets in 30s: 0 missed, 0 doubled. 900 scrapes: 897 delivered, 0 late, 0 lost.\n"+
		"1,800 lines written, 0 lost, 0 doubled.\n"+
		"Because of killed nodes: 1 slots missed, 2 doubled, 3 scrapes not delivered.\n"+
		"40 lines wait for nodes that have ended.", "<nil>")
	s = state{elapsed: 30 * time.Second, targets: 60, served: 890, scraped: 900, delivered: 898, lost: 2, planned: slotErrors{missed: 1, doubled: 5}, lines: lineCount{written: 9, lost: 1, doubled: 2}}
	f(s, "891 slots of 60 targets in 30s: 1 missed, 5 doubled. 900 scrapes: 898 delivered, 0 late, 2 lost.\n"+
		"9 lines written, 1 lost, 2 doubled.",
		"2 scrapes are lost\n1 lines of logs are lost and 2 doubled\n1 slots were missed and 5 doubled although no node was killed")
}

// A line that is too long for the terminal would move all others.
func TestTruncateKeepsCharactersWhole(t *testing.T) {
	for columns, want := range map[int]string{0: "", 2: "a▇", 3: "a▇b", 9: "a▇b"} {
		if got := truncateLine("a▇b", columns); got != want {
			t.Errorf("%d columns: %q, want %q", columns, got, want)
		}
	}
}
