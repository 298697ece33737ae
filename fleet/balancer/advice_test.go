package balancer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A testCluster has nodes that share one View. Each node reports the costs of the targets that it
// owns.
type testCluster struct {
	view     *cell.Cell[owner.View]
	targets  []status.Cost
	advisers map[string]*Adviser
	lends    func(node string) bool // nil: all do
	configs  map[string]string
	memory   map[string][2]int64 // limit and usage by node
	silent   string              // a node that does not respond
	bytes    atomic.Int64        // total size of requests and responses

	mu sync.Mutex // held while loans or targets change
}

func newTestCluster(nodes, targets int, mode Mode) *testCluster {
	w := &testCluster{advisers: map[string]*Adviser{}, configs: map[string]string{}}
	var members []owner.Member
	for i := range nodes {
		members = append(members, owner.Member{Name: fmt.Sprint("node-", i)})
	}
	w.view = cell.New(owner.NewView(members...))
	rnd := rand.New(rand.NewPCG(1, 2))
	for i := range targets {
		series := int(1e6/math.Pow(float64(i+3), 0.8)) + 1
		w.targets = append(w.targets, status.Cost{Key: owner.Key(rnd.Uint64()), Shared: true, Series: series, SamplesPerSecond: float64(series) / 15})
	}
	for _, m := range members {
		w.advisers[m.Name] = w.newAdviser(m.Name, mode)
	}
	return w
}

func (tc *testCluster) newAdviser(name string, mode Mode) *Adviser {
	return New(Config{
		Self: name, Mode: mode, View: tc.view, Log: slog.New(slog.DiscardHandler),
		Costs: func() []status.Cost {
			tc.mu.Lock()
			defer tc.mu.Unlock()
			view, now := tc.view.Load(), time.Now()
			return slices.DeleteFunc(slices.Clone(tc.targets), func(c status.Cost) bool {
				m, _ := view.Owner(c.Key, now)
				return m.Name != name
			})
		},
		Capacity:   func() int64 { return tc.memory[name][0] },
		Used:       func() int64 { return tc.memory[name][1] },
		ConfigHash: func() string { return tc.configs[name] },
		Name:       func(key owner.Key) (name, unit string) { return fmt.Sprint("http://", uint64(key)), "" },
		Peers: func() (list []Peer) {
			for _, m := range tc.view.Load().Members() {
				list = append(list, Peer{Name: m.Name, Lends: tc.lends == nil || tc.lends(m.Name)})
			}
			return list
		},
		Ask: func(ctx context.Context, node string, request []byte) ([]byte, error) {
			if node == tc.silent {
				return nil, errors.New("no answer")
			}
			response, err := tc.advisers[node].Answer(ctx, name, request)
			tc.bytes.Add(int64(len(request) + len(response)))
			return response, err
		},
		Lend: func(date time.Time, take, giveUp []owner.Key) roster.Reply { return tc.lend(name, date, take, giveUp) },
	})
}

// lend changes the loans of a node as the roster would.
func (tc *testCluster) lend(name string, date time.Time, take, giveUp []owner.Key) roster.Reply {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	view := tc.view.Load()
	loans := view.Loans()
	for i := range loans {
		if l := &loans[i]; l.Holder == name && l.Until.IsZero() && slices.Contains(giveUp, l.At) {
			l.Until = date
		}
	}
	for _, key := range take {
		loans = append(loans, owner.Loan{At: key, Holder: name, From: date, Since: date})
	}
	tc.view.Set(view.WithLoans(loans))
	return roster.Taken
}

// run runs all advisers for d.
func (tc *testCluster) run(t *testing.T, d time.Duration) { tc.runDuring(t, func() { time.Sleep(d) }) }

// runDuring runs all advisers until f returns.
func (tc *testCluster) runDuring(t *testing.T, f func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for _, a := range tc.advisers {
		wg.Go(func() { a.Run(ctx) })
	}
	f()
	cancel()
	wg.Wait()
}

// maxLoadRatio returns the series of the busiest node divided by the mean.
func (tc *testCluster) maxLoadRatio() float64 {
	load, total := map[string]int{}, 0
	for _, c := range tc.targets {
		m, _ := tc.view.Load().Owner(c.Key, time.Now())
		load[m.Name] += c.Series
		total += c.Series
	}
	most := 0
	for _, l := range load {
		most = max(most, l)
	}
	return float64(most) * float64(tc.view.Load().Size(time.Now())) / float64(total)
}

func TestLoadBecomesEvenAndThenNothingMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(5, 300, On)
		before := w.maxLoadRatio()
		w.run(t, 10*time.Minute+time.Second)
		if after := w.maxLoadRatio(); after > 1.05 {
			t.Errorf("the busiest node has %.2f times the mean after ten minutes, and had %.2f", after, before)
		}
		loans := w.view.Load().Loans()
		w.run(t, time.Hour)
		if !slices.Equal(loans, w.view.Load().Loans()) {
			t.Error("targets move although the load is even")
		}
		for name, a := range w.advisers {
			if s := a.State(); (s != nil) != (name == "node-0") {
				t.Errorf("%s is the adviser: %t", name, s != nil)
			}
		}
	})
}

func TestAdviseModeOnlyReportsMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(5, 300, Advise)
		w.run(t, 5*time.Minute+time.Second)
		s := w.advisers["node-0"].State()
		if s == nil || s.Acts || s.Targets == 0 || s.After >= s.Worst || s.Paused != "" || len(s.Loads) != 5 {
			t.Errorf("the state is %+v", s)
		}
		if len(w.view.Load().Loans()) > 0 {
			t.Error("it moves targets")
		}
	})
}

func TestObstaclesPauseBalancing(t *testing.T) {
	f := func(reason string, change func(w *testCluster)) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(5, 300, On)
			change(w)
			w.run(t, 3*time.Minute+time.Second)
			for _, a := range w.advisers {
				if s := a.State(); s != nil && !strings.Contains(s.Paused, reason) {
					t.Errorf("Paused is %q; want it to contain %q", s.Paused, reason)
				}
			}
			if len(w.view.Load().Loans()) > 0 {
				t.Errorf("targets move: %s", reason)
			}
		})
	}
	f("node-3 does not support loans", func(w *testCluster) { w.lends = func(node string) bool { return node != "node-3" } })
	f("node-3 does not support loans", func(w *testCluster) { // it does not support the request either
		w.lends, w.silent = func(node string) bool { return node != "node-3" }, "node-3"
	})
	f("node-0 and node-2 run different configurations", func(w *testCluster) { w.configs["node-2"] = "new" })
	f("node-2 runs with --cluster.balance=advise", func(w *testCluster) { w.advisers["node-2"] = w.newAdviser("node-2", Advise) })
	f("are about to", func(w *testCluster) {
		members := slices.Clone(w.view.Load().Members())
		members[4].Until = time.Now().Add(time.Hour)
		w.view.Set(w.view.Load().With(members...))
	})
	f("node-1 did not report its load", func(w *testCluster) { w.silent = "node-1" })
}

// A target above a fair share is reported, and the other targets are balanced.
func TestOversizedTargetIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(5, 300, On)
		oversizedTarget := &w.targets[7]
		for _, c := range w.targets {
			oversizedTarget.Series += c.Series / 2
		}
		oversizedTarget.SamplesPerSecond = float64(oversizedTarget.Series) / 15
		w.run(t, 20*time.Minute+time.Second)
		s := w.advisers["node-0"].State()
		if len(s.OversizedTargets) != 1 || s.OversizedTargets[0].URL != fmt.Sprint("http://", uint64(oversizedTarget.Key)) || s.OversizedTargets[0].Share < 1.5 {
			t.Errorf("giants: %+v", s.OversizedTargets)
		}
		slices.SortFunc(s.Loads, func(a, b balance.Share) int { return int(1000 * (b.Load - a.Load)) })
		if s.Loads[1].Load > 1.05 {
			t.Errorf("loads are %+v", s.Loads)
		}
	})
}

func TestOversizedTargetOnAHostIsReportedOnlyWithoutRoom(t *testing.T) {
	f := func(usedMiB int64, want int) {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(3, 30, Advise)
			w.targets[0].Series *= 100
			w.targets[0].SamplesPerSecond *= 100

			w.memory = map[string][2]int64{}
			members := slices.Clone(w.view.Load().Members())
			for i, m := range members {
				members[i].Locality = owner.LocalityHost
				members[i].Host = owner.HostKey(m.Name)
				w.memory[m.Name] = [2]int64{1 << 30, usedMiB << 20}
			}
			w.view.Set(owner.NewView(members...))

			w.run(t, 5*time.Minute+time.Second)
			if s := w.advisers["node-0"].State(); len(s.OversizedTargets) != want {
				t.Errorf("with %d MiB in use, the giants are %+v; want %d", usedMiB, s.OversizedTargets, want)
			}
		})
	}
	f(100, 0)
	f(1000, 1)
}

// Shares are proportional to memory limits. A node that is short of memory sheds targets. If all
// nodes are, the state reports how many more are needed.
func TestSharesFollowMemory(t *testing.T) {
	f := func(check func(w *testCluster, s *balance.State) bool, memory ...[2]int64) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(4, 400, On)
			w.memory = map[string][2]int64{}
			for i, m := range memory {
				w.memory[fmt.Sprint("node-", i)] = m
			}
			w.run(t, 20*time.Minute+time.Second)
			if s := w.advisers["node-0"].State(); s == nil || !check(w, s) {
				t.Errorf("with %v the state is %+v", memory, s)
			}
		})
	}
	f(func(w *testCluster, s *balance.State) bool {
		return w.seriesFraction("node-3") > 0.38 && w.seriesFraction("node-3") < 0.42 && s.Worst < 1.05 && s.Room == balance.Room{Needed: 2}
	}, [2]int64{100, 30}, [2]int64{100, 30}, [2]int64{100, 30}, [2]int64{200, 60})
	f(func(w *testCluster, s *balance.State) bool {
		return w.seriesFraction("node-1") < 0.22 && slices.Equal(s.Full, []string{"node-1"}) && s.Room.Missing == 0
	}, [2]int64{100, 60}, [2]int64{100, 95}, [2]int64{100, 60}, [2]int64{100, 60})
	f(func(_ *testCluster, s *balance.State) bool {
		return s.Targets == 0 && len(s.Full) == 4 && s.Room.Needed == 5 && s.Room.Missing == 1 && s.Room.Series > 0
	}, [2]int64{100, 95}, [2]int64{100, 95}, [2]int64{100, 95}, [2]int64{100, 95})
}

// A log has no series. It counts as metrics that cost as much.
func TestANodeThatIsBusyWithLogsHasFewerMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(4, 400, On)
		total := 0
		for _, c := range w.targets {
			total += c.Series
		}
		view := w.view.Load()
		for key := owner.Key(1); len(w.targets) < 450; key += 1 << 50 { // all are node-2's
			if m, _ := view.Owner(key, time.Now()); m.Name == "node-2" {
				w.targets = append(w.targets, status.Cost{Key: key, Memory: float64(total) / 500 * 100, CPU: 1e-9})
			}
		}
		w.run(t, 20*time.Minute+time.Second)
		if part := w.seriesFraction("node-2"); part > 0.20 || part < 0.16 { // (1.1/4 - 0.1) / 1
			t.Errorf("it has %.2f of the series", part)
		}
	})
}

// seriesFraction returns the fraction of all series that a node owns.
func (tc *testCluster) seriesFraction(name string) float64 {
	has, total := 0, 0
	for _, c := range tc.targets {
		if m, _ := tc.view.Load().Owner(c.Key, time.Now()); m.Name == name {
			has += c.Series
		}
		total += c.Series
	}
	return float64(has) / float64(total)
}

// Planning terminates for any load reports.
func FuzzHoldings(f *testing.F) {
	f.Add([]byte(`[{"capacity":5,"arcs":[{"r":[{"e":"7","n":1,"l":[900,9]},{"e":"9","n":40,"l":[50,5]}]}]},{"capacity":1,"load":[3,1]}]`))
	f.Add([]byte(`[{"arcs":[{"r":[{"e":"7","n":-1,"l":[-900,1e300]},{"n":0,"l":[1e308,1]}]},{"h":true,"r":null}]},{"load":[1e308,1e308]}]`))
	f.Add([]byte(`[{"capacity":5,"used":5,"load":[9,1],"arcs":[{"r":[{"e":"7","n":1,"l":[9,1]}]}]},{"capacity":9,"used":1}]`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var list []loadReport
		if json.Unmarshal(text, &list) == nil {
			advice := balance.Plan(toPlanNodes(list))
			advice.State(time.Time{}, func(owner.Key) (name, unit string) { return "", "" })
			computeRoom(list)
			describeDisagreement(list)
		}
	})
}
