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

	"github.com/divvy-collector/divvy/internal/long"
	"github.com/divvy-collector/divvy/internal/memnet"
	"github.com/divvy-collector/divvy/internal/receivers/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/vfs"
)

// A town is nodes that read logs, which move among them, and send them to one receiver.
type town struct {
	*loki.Loki
	t     *testing.T
	rnd   *rand.Rand
	net   *memnet.Net
	mu    sync.Mutex           // guards nodes where Writers look at it
	nodes map[string]*townNode // that run
	disks map[string]vfs.FS
	edit  func(*Config)
	logs  []*townLog
	still bool // no log moves
}

type townNode struct {
	*Writer
	end func() // leaves what is not delivered on its disk
}

// A townLog has a line now and then.
type townLog struct {
	*logs.Stream
	*logs.Origin
	owner string
	lines []time.Time
	read  int // lines that owners have appended
	safe  int // of them, those that the receiver had when it was last there
}

// newTown returns one without nodes.
func newTown(t *testing.T, seed uint64, edit func(*Config)) *town {
	w := &town{
		Loki: loki.New(loki.Config{}), t: t, rnd: rand.New(rand.NewPCG(seed, 1)), net: memnet.New(),
		nodes: map[string]*townNode{}, disks: map[string]vfs.FS{}, edit: edit,
	}
	server := &http.Server{Handler: w.Loki}
	listener := w.net.Listen("10.0.0.1:80")
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	for n := range 12 {
		w.logs = append(w.logs, &townLog{
			Stream: &logs.Stream{Labels: labels.FromStrings("pod", fmt.Sprint(n))}, Origin: &logs.Origin{Moves: true},
		})
	}
	return w
}

// start runs a node on what its disk has.
func (w *town) start(name string) {
	w.t.Helper()
	if w.disks[name] == nil {
		w.disks[name] = vfs.NewMem()
	}
	cfg := Config{
		Endpoints: []Endpoint{{
			URL: "http://10.0.0.1:80/loki/api/v1/push", Retry429: true, BatchWait: time.Second, Window: time.Hour,
		}},
		Dir: "log", FS: w.disks[name], Dial: w.net.Dialer("10.0.0.2"),
		Peers: func() []string {
			w.mu.Lock()
			defer w.mu.Unlock()
			return slices.DeleteFunc(slices.Sorted(maps.Keys(w.nodes)), func(s string) bool { return s == name })
		},
		SendMessage: func(node string, note []byte) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if to := w.nodes[node]; to != nil {
				time.AfterFunc(20*time.Millisecond, func() { to.ReceiveMessage(name, note) })
			}
		},
	}
	w.edit(&cfg)
	writer, err := New(cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = writer.Run(ctx)
	}()
	w.mu.Lock()
	w.nodes[name] = &townNode{writer, func() { cancel(); <-done }}
	w.mu.Unlock()
	synctest.Wait()
}

// stop ends a node. Its logs move.
func (w *town) stop(name string) {
	w.nodes[name].end()
	w.mu.Lock()
	delete(w.nodes, name)
	w.mu.Unlock()
	for _, l := range w.logs {
		if l.owner == name {
			w.move(l)
		}
	}
}

// kill ends a node whose cursors are lost: the heirs read again what the receiver had not.
func (w *town) kill(name string) {
	for _, l := range w.logs {
		if l.owner == name {
			l.read = l.safe
		}
	}
	w.stop(name)
}

// move gives a log to any node.
func (w *town) move(l *townLog) {
	names := slices.Sorted(maps.Keys(w.nodes))
	l.owner = names[w.rnd.IntN(len(names))]
}

// pass lets logs be written and read for a while.
func (w *town) pass(d time.Duration) {
	w.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Second) {
		for i, l := range w.logs {
			l.lines = append(l.lines, time.Now())
			var list []logs.Entry
			for ; l.read < len(l.lines); l.read++ {
				list = append(list, logs.Entry{
					Stream: l.Stream, Time: l.lines[l.read].UnixNano(), Line: fmt.Appendf(nil, "%d %d", i, l.read), Origin: l.Origin,
				})
			}
			if err := w.nodes[l.owner].Append(w.t.Context(), list); err != nil {
				w.t.Fatal(err)
			}
		}
		if !w.still && w.rnd.IntN(30) == 0 { // every ten minutes
			w.move(w.logs[w.rnd.IntN(len(w.logs))])
		}
	}
}

// missing returns how many lines the receiver does not have.
func (w *town) missing() int {
	got, n := map[string]bool{}, 0
	for _, l := range w.Lines() {
		got[l.Text] = true
	}
	for i, l := range w.logs {
		for k := range l.lines {
			if !got[fmt.Sprintf("%d %d", i, k)] {
				n++
			}
		}
	}
	return n
}

// newest returns the time of the newest line that has arrived.
func (w *town) newest() (at time.Time) {
	for _, l := range w.Lines() {
		if l.Time.After(at) {
			at = l.Time
		}
	}
	return at
}

// outage lets three hours pass without a receiver, while logs move and nodes come and go,
// and then the time in which everything has to arrive.
func (w *town) outage() {
	w.t.Helper()
	for _, name := range []string{"a", "b", "c"} {
		w.start(name)
	}
	for _, l := range w.logs {
		w.move(l)
	}
	w.pass(10 * time.Minute)
	for _, l := range w.logs {
		l.safe = l.read
	}
	w.Fault(func(*http.Request) int { return []int{-1, 503, 429}[time.Now().Unix()%3] })
	w.pass(90 * time.Minute)
	w.kill("b")
	w.pass(15 * time.Minute)
	w.start("b")
	w.pass(40 * time.Minute)
	w.stop("c")
	w.start("c")
	w.pass(30 * time.Minute)
	w.start("d") // which has nothing old
	for range 6 {
		w.logs[w.rnd.IntN(len(w.logs))].owner = "d"
	}
	w.pass(5 * time.Minute)
	back := time.Now()
	w.Fault(nil)
	for w.pass(10 * time.Second); w.missing() > 0 && time.Since(back) < 10*time.Minute; {
		w.pass(10 * time.Second)
	}
	w.t.Logf("all has arrived %s after the receiver was back", time.Since(back).Round(time.Second))
}

// The receiver is away for three hours while logs move, nodes join, start again and are
// killed. Loki refuses what is an hour behind the newest line of its stream: there is none.
func TestBacklogOfAllNodesGoesFirst(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates six hours")
	}
	seeds := long.Pick[uint64](1, 5)
	f := func(seed uint64, window time.Duration) (refused int) {
		synctest.Test(t, func(t *testing.T) {
			w := newTown(t, seed, func(c *Config) { c.Endpoints[0].Window = window })
			w.outage()
			refused = w.Refused(loki.TooFarBehind)
			if n := w.missing(); window > 0 && (n > 0 || refused > 0) {
				t.Errorf("seed %d: %d lines are missing, %d were refused", seed, n, refused)
			}
			for _, n := range w.nodes {
				n.end()
			}
		})
		return refused
	}
	for seed := range seeds {
		f(seed, time.Hour)
	}
	if f(0, 0) == 0 {
		t.Error("without an order nothing is refused: the test shows nothing")
	}
}

// The receiver fails at all that one node has to send. The other waits for it for some minutes,
// and not at all if it reads nothing that moves between nodes.
func TestNodeThatIsAloneInTroubleHoldsOthersUpForMinutes(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates two hours")
	}
	f := func(moves bool, least, most time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			w := newTown(t, 1, func(*Config) {})
			w.still = true
			w.start("a")
			w.start("b")
			ofA := map[string]bool{}
			for i, l := range w.logs {
				l.owner, l.Moves = []string{"a", "b"}[i%2], moves
				ofA[l.Labels.String()] = i%2 == 0
			}
			w.Crash(func(_, labels string) bool { return ofA[labels] })
			worst := time.Duration(0)
			for range 60 {
				w.pass(time.Minute)
				worst = max(worst, time.Since(w.newest()))
			}
			if worst < least || worst > most {
				t.Errorf("where logs move: %v: the other's lines are up to %s late; want %s to %s", moves, worst, least, most)
			}
			for _, n := range w.nodes {
				n.end()
			}
		})
	}
	f(true, 9*time.Minute, 13*time.Minute)
	f(false, 0, 2*time.Minute)
}
