package push

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/testenv"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// A testCluster is a set of nodes that send logs to one receiver. The logs move between the nodes.
type testCluster struct {
	*loki.Loki
	t           *testing.T
	rnd         *rand.Rand
	net         *testnet.Net
	mu          sync.Mutex           // guards nodes against the Writers' callbacks
	nodes       map[string]*testNode // the running nodes
	disks       map[string]vfs.FS
	edit        func(*Config)
	logs        []*testLog
	fixedOwners bool // no log moves
}

type testNode struct {
	*Writer
	stop func() // leaves the backlog on disk
}

// A testLog is a simulated log with its owner and position.
type testLog struct {
	*logs.Stream
	*logs.Origin
	owner string
	lines []time.Time
	read  int // lines that owners have appended
	safe  int // lines that were delivered before the outage
}

// newTestCluster returns a cluster without nodes.
func newTestCluster(t *testing.T, seed uint64, edit func(*Config)) *testCluster {
	tc := &testCluster{
		Loki: loki.New(loki.Config{}), t: t, rnd: rand.New(rand.NewPCG(seed, 1)), net: testnet.New(),
		nodes: map[string]*testNode{}, disks: map[string]vfs.FS{}, edit: edit,
	}
	server := &http.Server{Handler: tc.Loki}
	listener := tc.net.Listen("10.0.0.1:80")
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	for n := range 12 {
		tc.logs = append(tc.logs, &testLog{
			Stream: &logs.Stream{Labels: labels.FromStrings("pod", fmt.Sprint(n))}, Origin: &logs.Origin{Moves: true},
		})
	}
	return tc
}

// start runs a node, on its previous disk if it has one.
func (tc *testCluster) start(name string) {
	tc.t.Helper()
	if tc.disks[name] == nil {
		tc.disks[name] = vfs.NewMem()
	}
	cfg := Config{
		Endpoints: []Endpoint{{
			URL: "http://10.0.0.1:80/loki/api/v1/push", Retry429: true, BatchWait: time.Second, Window: time.Hour,
		}},
		Dir: "log", FS: tc.disks[name], Dial: tc.net.Dialer("10.0.0.2"),
		Peers: func() []string {
			tc.mu.Lock()
			defer tc.mu.Unlock()
			return slices.DeleteFunc(slices.Sorted(maps.Keys(tc.nodes)), func(s string) bool { return s == name })
		},
		SendMessage: func(node string, message []byte) {
			tc.mu.Lock()
			defer tc.mu.Unlock()
			if to := tc.nodes[node]; to != nil {
				time.AfterFunc(20*time.Millisecond, func() { to.ReceiveMessage(name, message) })
			}
		},
	}
	tc.edit(&cfg)
	writer, err := New(cfg)
	if err != nil {
		tc.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = writer.Run(ctx)
	}()
	tc.mu.Lock()
	tc.nodes[name] = &testNode{writer, func() { cancel(); <-done }}
	tc.mu.Unlock()
	synctest.Wait()
}

// stop stops a node and moves its logs.
func (tc *testCluster) stop(name string) {
	tc.nodes[name].stop()
	tc.mu.Lock()
	delete(tc.nodes, name)
	tc.mu.Unlock()
	for _, l := range tc.logs {
		if l.owner == name {
			tc.moveLog(l)
		}
	}
}

// kill stops a node and loses its cursors, so that the new owners read the undelivered lines again.
func (tc *testCluster) kill(name string) {
	for _, l := range tc.logs {
		if l.owner == name {
			l.read = l.safe
		}
	}
	tc.stop(name)
}

// moveLog assigns a log to a random node.
func (tc *testCluster) moveLog(l *testLog) {
	names := slices.Sorted(maps.Keys(tc.nodes))
	l.owner = names[tc.rnd.IntN(len(names))]
}

// runFor writes and reads the logs for the duration d.
func (tc *testCluster) runFor(d time.Duration) {
	tc.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Second) {
		for i, l := range tc.logs {
			l.lines = append(l.lines, time.Now())
			var list []logs.Entry
			for ; l.read < len(l.lines); l.read++ {
				list = append(list, logs.Entry{
					Stream: l.Stream, Time: l.lines[l.read].UnixNano(), Line: fmt.Appendf(nil, "%d %d", i, l.read), Origin: l.Origin,
				})
			}
			if err := tc.nodes[l.owner].Append(tc.t.Context(), list); err != nil {
				tc.t.Fatal(err)
			}
		}
		if !tc.fixedOwners && tc.rnd.IntN(30) == 0 { // every ten minutes
			tc.moveLog(tc.logs[tc.rnd.IntN(len(tc.logs))])
		}
	}
}

// countMissing returns how many lines the receiver does not have.
func (tc *testCluster) countMissing() int {
	got, n := map[string]bool{}, 0
	for _, l := range tc.Lines() {
		got[l.Text] = true
	}
	for i, l := range tc.logs {
		for k := range l.lines {
			if !got[fmt.Sprintf("%d %d", i, k)] {
				n++
			}
		}
	}
	return n
}

// newestTimestamp returns the time of the newest line that has arrived.
func (tc *testCluster) newestTimestamp() (at time.Time) {
	for _, l := range tc.Lines() {
		if l.Time.After(at) {
			at = l.Time
		}
	}
	return at
}

// simulateOutage makes the receiver fail for three hours while logs move and nodes start and stop.
// It then waits up to ten minutes for all lines.
func (tc *testCluster) simulateOutage() {
	tc.t.Helper()
	for _, name := range []string{"a", "b", "c"} {
		tc.start(name)
	}
	for _, l := range tc.logs {
		tc.moveLog(l)
	}
	tc.runFor(10 * time.Minute)
	for _, l := range tc.logs {
		l.safe = l.read
	}
	tc.SetFault(func(*http.Request) int { return []int{-1, 503, 429}[time.Now().Unix()%3] })
	tc.runFor(90 * time.Minute)
	tc.kill("b")
	tc.runFor(15 * time.Minute)
	tc.start("b")
	tc.runFor(40 * time.Minute)
	tc.stop("c")
	tc.start("c")
	tc.runFor(30 * time.Minute)
	tc.start("d") // has no backlog
	for range 6 {
		tc.logs[tc.rnd.IntN(len(tc.logs))].owner = "d"
	}
	tc.runFor(5 * time.Minute)
	back := time.Now()
	tc.SetFault(nil)
	for tc.runFor(10 * time.Second); tc.countMissing() > 0 && time.Since(back) < 10*time.Minute; {
		tc.runFor(10 * time.Second)
	}
	tc.t.Logf("all has arrived %s after the receiver was back", time.Since(back).Round(time.Second))
}

// The receiver is down for three hours while logs move and nodes join, restart and are killed. No
// line arrives an hour behind the newest of its stream, which Loki would reject.
func TestBacklogsAreOrderedAcrossNodes(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates six hours")
	}
	seeds := testenv.Pick[uint64](1, 5)
	f := func(seed uint64, window time.Duration) (rejected int) {
		synctest.Test(t, func(t *testing.T) {
			tc := newTestCluster(t, seed, func(c *Config) { c.Endpoints[0].Window = window })
			tc.simulateOutage()
			rejected = tc.Rejected(loki.TooFarBehind)
			if n := tc.countMissing(); window > 0 && (n > 0 || rejected > 0) {
				t.Errorf("seed %d: %d lines are missing, %d were rejected", seed, n, rejected)
			}
			for _, n := range tc.nodes {
				n.stop()
			}
		})
		return rejected
	}
	for seed := range seeds {
		f(seed, time.Hour)
	}
	if f(0, 0) == 0 {
		t.Error("no lines are rejected even without ordering, so the test is ineffective")
	}
}

// The receiver fails all requests of one node. The other node waits for it for some minutes, or not
// at all if its logs cannot move between nodes.
func TestFailingNodeDelaysOthersOnlyUntilPeerTimeout(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates two hours")
	}
	f := func(moves bool, minDelay, maxDelay time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			tc := newTestCluster(t, 1, func(*Config) {})
			tc.fixedOwners = true
			tc.start("a")
			tc.start("b")
			ofA := map[string]bool{}
			for i, l := range tc.logs {
				l.owner, l.Moves = []string{"a", "b"}[i%2], moves
				ofA[l.Labels.String()] = i%2 == 0
			}
			tc.SetCrash(func(_, labels string) bool { return ofA[labels] })
			worst := time.Duration(0)
			for range 60 {
				tc.runFor(time.Minute)
				worst = max(worst, time.Since(tc.newestTimestamp()))
			}
			if worst < minDelay || worst > maxDelay {
				t.Errorf("where logs move: %v: the other's lines are up to %s late; want %s to %s", moves, worst, minDelay, maxDelay)
			}
			for _, n := range tc.nodes {
				n.stop()
			}
		})
	}
	f(true, time.Minute, 4*time.Minute)
	f(false, 0, 2*time.Minute)
}
