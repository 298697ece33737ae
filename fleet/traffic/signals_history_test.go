package traffic

import (
	"context"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/fleettest"
)

// A steadyCluster has nodes that each read 10 lines per second.
type steadyCluster struct {
	*fleettest.Cluster[*testNode]
	ledgers map[string]*accounting.Ledger
}

// restart replaces the process of a node.
func (c steadyCluster) restart(name string, history []byte) {
	ledger := accounting.NewLedger()
	ledger.SetRole(accounting.RoleSource)
	c.ledgers[name] = ledger

	n := c.Nodes[name]
	n.start(Config{
		History: history,
		Balances: func(q accounting.Query) []accounting.Balance {
			return []accounting.Balance{ledger.Report("loki.source.file.a", q, time.Now())}
		},
	})
}

func (c steadyCluster) readFor(d time.Duration) {
	for range d / accounting.RecordEvery {
		time.Sleep(accounting.RecordEvery)
		for _, ledger := range c.ledgers {
			ledger.AddForwarded(accounting.Lines, 50, nil)
			ledger.Record(time.Now())
		}
	}
}

func TestHistorySurvivesRestarts(t *testing.T) {
	// Node b restarts with the result of edit in place of its saved history.
	f := func(name string, edit func([]byte) []byte, wantMissing float64) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			c := steadyCluster{newTestCluster(t, "a", "b"), map[string]*accounting.Ledger{}}
			c.restart("a", nil)
			c.restart("b", nil)
			c.readFor(20 * time.Minute)

			for _, node := range []string{"a", "b", "a"} {
				c.readFor(95 * time.Second)
				saved, err := c.Nodes[node].EncodeHistory()
				if err != nil {
					t.Fatal(err)
				}
				if node == "b" {
					saved = edit(saved)
				}
				c.restart(node, saved)
			}
			c.readFor(2 * time.Minute)

			points := c.Nodes["a"].Signals(t.Context()).Signals[0].History
			first, last := points[0], points[len(points)-1]
			if last.At.Sub(first.At) < 25*time.Minute || first.Missing != wantMissing || last.Missing != 0 {
				t.Errorf("%s: the history is from %+v to %+v", name, first, last)
			}
			for _, p := range points {
				if math.Abs(p.In-20*(1-p.Missing)) > 1e-9 {
					t.Errorf("%s: got %+v", name, p)
				}
			}
		})
	}

	f("intact", slices.Clone, 0)
	f("missing", func([]byte) []byte { return nil }, 0.5)
	f("truncated", func(data []byte) []byte { return data[:len(data)/2] }, 0.5)
	f("out of date", func([]byte) []byte { return []byte(`{"stopped":"2000-01-01T00:01:00Z"}`) }, 0.5)
}

func TestRatesOfANewProcess(t *testing.T) {
	// Both nodes run for a time. Then b restarts, reads a backlog, and runs for five seconds.
	f := func(name string, before time.Duration, isKilled bool, backlog int, want float64) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			c := steadyCluster{newTestCluster(t, "a", "b"), map[string]*accounting.Ledger{}}
			view := owner.NewView(owner.Member{Name: "a", From: time.Now()}, owner.Member{Name: "b"})
			for _, node := range c.Names {
				c.Nodes[node].View = cell.New(view)
				c.restart(node, nil)
			}
			c.readFor(before)

			saved, err := c.Nodes["b"].EncodeHistory()
			if err != nil {
				t.Fatal(err)
			}
			if isKilled {
				saved = nil
			}
			c.restart("b", saved)
			for range backlog {
				c.ledgers["b"].AddForwarded(accounting.Lines, 1, nil)
			}
			c.readFor(5 * time.Second)

			for _, node := range c.Names {
				got := c.Nodes[node].Signals(t.Context()).Signals[0].Rates.In
				if math.Abs(got-want) > 0.01 {
					t.Errorf("%s: %s reports %g lines/s; want %g", name, node, got, want)
				}
			}
		})
	}

	f("new fleet", 0, true, 0, 20)
	f("killed", 2*time.Minute, true, 550, 20)
	f("stopped", 125*time.Second, false, 0, 20)
	f("stopped in a new fleet", 20*time.Second, false, 0, 20)
}

func TestNodeThatRestartsInAnIntervalCountsOnce(t *testing.T) {
	view := owner.NewView(
		owner.Member{Name: "left", Until: at(-1)},
		owner.Member{Name: "restarts", Until: at(3)},
		owner.Member{Name: "restarts", From: at(9)},
		owner.Member{Name: "stops", Until: at(12)},
	)

	got := listServing(view, accounting.Interval{At: at(15), Window: accounting.ShortInterval})
	if !slices.Equal(got, []string{"restarts", "stops"}) {
		t.Errorf("got %q", got)
	}
}

// checkHistory checks that a node reports a rate for each of the first ten minutes after start.
func (c steadyCluster) checkHistory(node string, start time.Time, want float64) {
	c.T.Helper()
	var covered time.Duration
	for _, p := range c.Nodes[node].Signals(c.T.Context()).Signals[0].History {
		if p.At.Sub(start) > 10*time.Minute {
			break
		}

		covered += p.Window
		if math.Abs(p.In-want) > 1e-9 || p.Missing != 0 {
			c.T.Errorf("%s reports %+v; want %g lines/s", node, p, want)
		}
	}
	if covered != 10*time.Minute {
		c.T.Errorf("the history of %s covers %s", node, covered)
	}
}

// No page is open before the crash, so only b, the neighbour of c, has a copy.
func TestCrashDoesNotRewriteTheHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		c := steadyCluster{newTestCluster(t, "a", "b", "c"), map[string]*accounting.Ledger{}}
		for _, node := range c.Names {
			c.restart(node, nil)
		}

		ctx, cancel := context.WithCancel(t.Context())
		var followers sync.WaitGroup
		for _, n := range c.Nodes {
			followers.Go(func() { n.Run(ctx) })
		}
		c.readFor(10*time.Minute + 40*time.Second)
		cancel()
		followers.Wait()

		for _, n := range c.Nodes {
			n.Peers[2].Gone = true
		}
		c.readFor(time.Minute)
		c.checkHistory("a", start, 30)
		c.checkHistory("b", start, 30)

		// The copy survives a restart of b, and c returns without its disk.
		saved, err := c.Nodes["b"].EncodeHistory()
		if err != nil {
			t.Fatal(err)
		}
		c.restart("b", saved)
		c.restart("c", nil)
		c.readFor(10 * time.Minute)
		for _, node := range c.Names {
			c.checkHistory(node, start, 30)
		}
	})
}

func TestSingleNodeKeepsItsHistoryAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		c := steadyCluster{newTestCluster(t, "a"), map[string]*accounting.Ledger{}}
		c.restart("a", nil)
		c.readFor(10*time.Minute + 10*time.Second)

		checkpoint, err := c.Nodes["a"].EncodeCheckpoint()
		if err != nil {
			t.Fatal(err)
		}
		c.readFor(40 * time.Second)
		c.restart("a", checkpoint)
		c.checkHistory("a", start, 10)
	})
}

func at(seconds int) time.Time { return time.Date(2026, 1, 1, 12, 0, seconds, 0, time.UTC) }
