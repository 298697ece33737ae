package balancer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// silence makes the adviser's requests to these nodes fail.
func (tc *testCluster) silence(nodes ...string) {
	cfg := &tc.advisers["node-0"].cfg
	ask := cfg.Ask
	cfg.Ask = func(ctx context.Context, node string, request []byte) ([]byte, error) {
		if slices.Contains(nodes, node) {
			return nil, errors.New("no response")
		}
		return ask(ctx, node, request)
	}
}

// changeMember applies f to a member of the View.
func (tc *testCluster) changeMember(name string, f func(*owner.Member)) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	view := tc.view.Load()
	members := slices.Clone(view.Members())
	f(&members[slices.IndexFunc(members, func(m owner.Member) bool { return m.Name == name })])
	tc.view.Set(view.With(members...).WithLoans(view.Loans()))
}

// listOwned returns the keys of the targets that a node owns.
func (tc *testCluster) listOwned(node string) (keys []owner.Key) {
	for _, c := range tc.advisers[node].cfg.Costs() {
		keys = append(keys, c.Key)
	}
	return keys
}

func TestLargeClusterIsBalancedWhileNodesAreJoiningAndSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(20, 1000, On)
		for i := range w.targets {
			w.targets[i].Series, w.targets[i].SamplesPerSecond = 150, 10
		}
		w.silence("node-7")
		before := w.maxLoadRatio()
		silent := w.listOwned("node-7")
		joining := w.listOwned("node-9")
		w.runDuring(t, func() {
			for range 60 {
				w.changeMember("node-9", func(m *owner.Member) { m.From = time.Now() })
				time.Sleep(20*time.Second + time.Millisecond)
			}
		})
		s := w.advisers["node-0"].State()
		t.Logf("the busiest node had %.2f times the mean, and has %.2f", before, s.Worst)
		if s.Paused != "" || len(s.Loads) != 18 || s.Worst > 1.05 || before < 1.15 {
			t.Errorf("the state is %+v", s)
		}
		if !slices.Equal(silent, w.listOwned("node-7")) || !slices.Equal(joining, w.listOwned("node-9")) {
			t.Error("the targets of an excluded node have changed")
		}
	})
}

func TestNothingMovesIfTooManyNodesAreExcluded(t *testing.T) {
	f := func(size int, reason string, silent, leaving []string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(size, 500, On)
			w.silence(silent...)
			for _, name := range leaving {
				w.changeMember(name, func(m *owner.Member) { m.Until = time.Now().Add(time.Hour) })
			}
			w.run(t, time.Minute+time.Second)
			if s := w.advisers["node-0"].State(); !strings.Contains(s.Paused, reason) || len(w.view.Load().Loans()) > 0 {
				t.Errorf("%d nodes, silent %v, leaving %v: the state is %+v", size, silent, leaving, s)
			}
		})
	}
	f(16, "did not report", []string{"node-1"}, nil)
	f(16, "are about to", nil, []string{"node-1"})
	f(20, "did not report", []string{"node-1", "node-2", "node-3"}, nil)
	f(20, "are about to", nil, []string{"node-1", "node-2", "node-3"})
	f(20, "did not report", []string{"node-1"}, []string{"node-2", "node-3"})
}

// An autoscaler would remove nodes if the load of a silent node were missing from the total.
func TestNeededNodesAreUnknownWhileANodeIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(20, 500, Advise)
		w.memory = map[string][2]int64{}
		for name := range w.advisers {
			w.memory[name] = [2]int64{100, 70}
		}
		w.silence("node-7")
		w.run(t, time.Minute+time.Second)
		if s := w.advisers["node-0"].State(); s.Paused != "" || s.Room != (balance.Room{}) {
			t.Errorf("the state is %+v", s)
		}
	})
}

func TestMovedTargetsStayUntilATenthOfALargeClusterHasChanged(t *testing.T) {
	var history roundHistory
	start := time.Now()
	f := func(size int, wantReset bool) {
		t.Helper()
		var members []owner.Member
		for i := range size {
			members = append(members, owner.Member{Name: fmt.Sprint("node-", i)})
		}
		now := start.Add(time.Duration(size) * time.Minute)
		history.updateNodes(owner.NewView(members...), now)
		if history.changed.Equal(now) != wantReset || len(history.nodes) != size {
			t.Errorf("%d nodes: %+v", size, history)
		}
	}
	f(15, true)
	f(16, true)
	f(20, true)
	f(21, false)
	f(22, false)
	f(23, true)
}
