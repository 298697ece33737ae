package report

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// waitFor waits for cond to become true, and fails the test if that takes longer
// than limit. It returns how long it took.
func waitFor(t testing.TB, limit time.Duration, what string, cond func() bool) time.Duration {
	t.Helper()
	begin := time.Now()
	for !cond() {
		if time.Since(begin) > limit {
			t.Fatalf("%s: not within %s", what, limit)
		}
		time.Sleep(50 * time.Millisecond)
	}
	return time.Since(begin)
}

// Every node reports a fault within one scrape interval plus one check interval.
func TestFaultsAreReportedWithinAnInterval(t *testing.T) {
	f := func(name, want string, injectFault func(w *testCluster)) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTestCluster(t, "a", "b", "c")
				w.SetTargets(func(string) []string { return fleettest.NewAddresses(30) })
				stop := w.Run()
				defer stop()
				time.Sleep(17300 * time.Millisecond)
				if c := w.coverage("a"); c.Targets != 30 || c.Unowned+c.Multiple+len(c.Disagree)+len(c.Faults) > 0 {
					t.Fatalf("the coverage of a healthy cluster is %+v", c)
				}
				injectFault(w)
				for _, node := range w.Names {
					waitFor(t, interval+2*time.Second, "reported by "+node, func() bool {
						c := w.coverage(node)
						for _, f := range c.Faults {
							if strings.Contains(f.Text, want) {
								return c.Unowned+c.Multiple > 0
							}
						}
						return false
					})
				}
				c := w.coverage("a")
				if got := w.metric("b", "divvy_fleet_targets_unowned"); got != float64(c.Unowned) {
					t.Errorf("divvy_fleet_targets_unowned is %v; coverage has %d", got, c.Unowned)
				}
				if got := w.metric("b", "divvy_fleet_targets_multiple"); got != float64(c.Multiple) {
					t.Errorf("divvy_fleet_targets_multiple is %v; coverage has %d", got, c.Multiple)
				}
				if got := w.metric("b", "divvy_fleet_nodes_disagreeing"); got != float64(len(c.Disagree)) {
					t.Errorf("divvy_fleet_nodes_disagreeing is %v; coverage has %v", got, c.Disagree)
				}
				if name != "label" && c.Multiple == 0 {
					if verdict := w.Nodes["c"].Fleet(t.Context()).Verdict; len(verdict) > 0 {
						t.Errorf("discovery may only lag, and the verdict is %q", verdict)
					}
					time.Sleep(15*time.Second - interval) // the lag that the verdict allows
				}
				if verdict := w.Nodes["c"].Fleet(t.Context()).Verdict; len(verdict) == 0 || !strings.Contains(verdict[0], component) {
					t.Errorf("the verdict is %q", verdict)
				}
				w.SetTargets(func(string) []string { return fleettest.NewAddresses(30) })
				for _, h := range w.Nodes {
					h.View.Set(w.Nodes["a"].View.Load())
				}
				waitFor(t, maxCheckInterval, "the fault is cleared", func() bool {
					c := w.coverage("a")
					return c.Unowned+c.Multiple+len(c.Disagree)+len(c.Faults) == 0
				})
			})
		})
	}
	f("label", "label `instance` differs", func(w *testCluster) {
		w.SetTargets(func(node string) []string { return fleettest.WithLabel(fleettest.NewAddresses(30), "instance="+node) })
	})
	f("missing", "b does not find it", func(w *testCluster) { w.Nodes["b"].SetTargets(fleettest.NewAddresses(10)...) })
	f("no targets", "b does not find it", func(w *testCluster) { w.Nodes["b"].SetTargets() })
	f("unclustered", "b scrapes all targets", func(w *testCluster) {
		w.Nodes["b"].IsClustered = false
		w.Nodes["b"].SetTargets(fleettest.NewAddresses(30)...)
		w.Nodes["b"].IsClustered = true // for the next setTargets
	})
	f("views", "do not agree on who is in the cluster", func(w *testCluster) {
		v := w.Nodes["b"].View
		v.Set(owner.NewView(v.Load().Members()[:2]...))
	})
}

func TestAllTargetsAreUnownedBelowQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		for _, h := range w.Nodes {
			h.View.Set(h.View.Load().WithQuorum(owner.Quorum{Size: 3}))
		}
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(30) })
		stop := w.Run()
		defer stop()
		time.Sleep(2 * interval)
		if c := w.coverage("a"); c.Unowned != 30 {
			t.Errorf("%+v", c)
		}
		page, err := w.Nodes["a"].Targets(t.Context(), fleet.TargetQuery{})
		if err != nil || page.Targets[0].Owner != "" || page.Targets[0].Why != "fewer than 3 nodes serve, so none scrapes" {
			t.Errorf("%+v, %v", page.Targets[0], err)
		}
	})
}

func TestTargetsAreUnownedWhileNoNodeServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		setView := func(members ...owner.Member) {
			for _, h := range w.Nodes {
				h.View.Set(owner.NewView(members...))
			}
		}
		f := func(wait time.Duration, want int) {
			t.Helper()
			time.Sleep(wait)
			if c := w.coverage("a"); c.Unowned != want {
				t.Errorf("%+v; want %d unowned", c, want)
			}
		}

		setView()
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(30) })
		stop := w.Run()
		defer stop()
		f(3*time.Second, 0) // a normal start
		f(4*time.Second, 30)

		setView(owner.Member{Name: "a", From: time.Now().Add(5 * time.Second)})
		f(2*time.Second, 0)
	})
}

// The report names the differing files and components.
func TestDriftIsReportedAfterAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		for _, h := range w.Nodes {
			h.Status.Config = fleet.Configuration{Files: map[string]string{"x.alloy": "1", "y.alloy": "1"}, Components: map[string]string{"k.a": "1", "k.b": "1"}}
		}
		stop := w.Run()
		defer stop()
		time.Sleep(10 * time.Second)
		b := w.Nodes["b"]
		b.Mu.Lock()
		b.Hash = "other"
		b.Status.Config.Files = map[string]string{"x.alloy": "1", "y.alloy": "2"}
		b.Status.Config.Components = map[string]string{"k.a": "1", "k.b": "2", "k.c": "1"}
		b.Mu.Unlock()
		time.Sleep(55 * time.Second)
		if f := w.Nodes["c"].Fleet(t.Context()); len(f.Drift) > 0 || len(f.Problems) > 0 {
			t.Errorf("after 55 s: %+v with the problems %+v", f.Drift, f.Problems)
		}
		time.Sleep(15 * time.Second)
		for _, node := range w.Names {
			f := w.Nodes[node].Fleet(t.Context())
			if len(f.Drift) != 1 || fmt.Sprint(f.Drift[0].Nodes, f.Drift[0].Files, f.Drift[0].Components) != "[b] [y.alloy] [k.b k.c]" {
				t.Errorf("%s: %+v", node, f.Drift)
			}
			if len(f.Verdict) != 1 || !strings.Contains(f.Verdict[0], "node b runs another configuration than a since") {
				t.Errorf("%s: %q", node, f.Verdict)
			}
			if got := w.metric(node, "divvy_fleet_config_drift_nodes"); got != 1 {
				t.Errorf("%s: divvy_fleet_config_drift_nodes is %v", node, got)
			}
		}
	})
}

// A frozen node is reported as silent, and delays a query by at most two seconds.
func TestRequestsToSilentNodesTimeOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(30) })
		c := w.Nodes["c"]
		c.Stopped.Store(true)
		begin := time.Now()
		f := w.Nodes["a"].Fleet(t.Context())
		if took := time.Since(begin); took > poll.Timeout+10*time.Millisecond {
			t.Errorf("status took %s", took)
		}
		if len(f.Nodes) != 2 || len(f.Silent) != 1 || f.Silent[0].Name != "c" || f.Silent[0].Reason != "no answer within 2s" {
			t.Errorf("%+v", f)
		}
		begin = time.Now()
		page, err := w.Nodes["a"].Targets(t.Context(), fleet.TargetQuery{Owner: "c", Limit: 100})
		if took := time.Since(begin); err != nil || took > poll.Timeout+10*time.Millisecond {
			t.Errorf("targets took %s, %v", took, err)
		}
		if page.Total != 30 || page.Matched == 0 || len(page.Silent) != 1 {
			t.Errorf("%d of %d targets are the silent node's; silent: %v", page.Matched, page.Total, page.Silent)
		}
	})
}

// The page header shows the result of the last poll while the next one runs.
func TestProblemsAreRefreshedInBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.Nodes["c"].Stopped.Store(true)
		a := w.Nodes["a"]
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() { defer close(ended); a.Run(ctx) }()
		if first := a.RecentStatus(t.Context()).Problems; len(first) == 0 {
			t.Error("a silent node is not reported")
		}
		w.Nodes["c"].Stopped.Store(false)
		for range 5 {
			time.Sleep(3 * time.Second)
			begin := time.Now()
			a.RecentStatus(t.Context())
			if took := time.Since(begin); took != 0 {
				t.Errorf("verdict took %s", took)
			}
		}
		if last := a.RecentStatus(t.Context()).Problems; len(last) != 0 {
			t.Errorf("the problems were not refreshed after all nodes responded: %+v", last)
		}
		cancel()
		<-ended
	})
}

// Ten open pages cause only one poll.
func TestConcurrentQueriesShareOnePoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(30) })
		for range 10 {
			go w.Nodes["a"].Fleet(t.Context())
			go w.Nodes["a"].Targets(t.Context(), fleet.TargetQuery{})
			go w.Nodes["a"].Events(t.Context())
		}
		synctest.Wait()
		synctest.Sleep(10 * time.Millisecond)
		if got := w.Nodes["b"].Requests; got != 3 {
			t.Errorf("b received %d requests; want 3", got)
		}
		time.Sleep(poll.CacheTTL)
		w.Nodes["a"].Fleet(t.Context())
		if got := w.Nodes["b"].Requests; got != 4 {
			t.Errorf("b received %d requests after a second; want 4", got)
		}
	})
}

func TestRolloutOfALabelIsReportedWithoutUnownedTargets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		members := slices.Clone(w.Nodes["a"].View.Load().Members())
		for i := range members {
			members[i].KnowsFetchKeys = true
		}
		for _, h := range w.Nodes {
			h.View.Set(owner.NewView(members...))
		}
		w.SetTargets(func(string) []string { return fleettest.WithLabel(fleettest.NewAddresses(30), "team=old") })
		defer w.Run()()
		for _, node := range []string{"a", "b"} {
			w.Nodes[node].SetTargets(fleettest.WithLabel(fleettest.NewAddresses(30), "team=new")...)
			time.Sleep(3 * interval)
			c := w.coverage("c")
			if c.Targets != 30 || c.Unowned+c.Multiple > 0 || len(c.Faults) == 0 || !strings.Contains(c.Faults[0].Text, "expected while a change is rolled out") {
				t.Fatalf("after the reload of %s: %+v", node, c)
			}
			page, err := w.Nodes["c"].Targets(t.Context(), fleet.TargetQuery{})
			lacksSingleOwner := func(p targets.Placement) bool { return p.Owner == "" || len(p.Owners) > 0 }
			if err != nil || len(page.Targets) != 30 || slices.ContainsFunc(page.Targets, lacksSingleOwner) {
				t.Errorf("after the reload of %s, %d targets are listed; want 30 with one owner each: %v", node, len(page.Targets), err)
			}
		}
	})
}

// An Alloy peer is reported as the owner of its targets, and as silent.
func TestAlloyPeersAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		members := append([]owner.Member{{Name: "alloy", Peer: true}}, w.Nodes["a"].View.Load().Members()...)
		for _, h := range w.Nodes {
			h.View.Set(owner.NewView(members...))
			h.Peers = append(h.Peers, fleet.Peer{Name: "alloy", Addr: "alloy:1", State: "participant", Foreign: true})
		}
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(30) })
		page, err := w.Nodes["a"].Targets(t.Context(), fleet.TargetQuery{Owner: "alloy"})
		if err != nil || page.Matched == 0 || page.Silent[0].Reason != "it is a node of Grafana Alloy, which does not report" {
			t.Errorf("%d targets, silent %v, %v", page.Matched, page.Silent, err)
		}
		stop := w.Run()
		defer stop()
		time.Sleep(3 * interval)
		if f := w.Nodes["a"].Fleet(t.Context()); len(f.Verdict) > 0 || w.metric("a", "divvy_fleet_silent_nodes") != 0 {
			t.Errorf("the verdict is %q", f.Verdict)
		}
	})
}

func TestSingleNodeReportsWithoutCluster(t *testing.T) {
	r := New(Config{Self: "me", View: cell.New(owner.Alone("me")), Targets: targets.Config{List: func() []status.Target {
		return []status.Target{{Component: "x", Key: 1, URL: "http://h/", Interval: time.Minute, Clustered: true, Health: status.Unknown}}
	}}})
	f := r.Fleet(t.Context())
	if len(f.Nodes) != 1 || f.Nodes[0].Name != "me" || len(f.Silent) != 0 || f.Nodes[0].Load.Owned != 1 {
		t.Errorf("%+v", f)
	}
	page, err := r.Targets(t.Context(), fleet.TargetQuery{URL: "http://h/"})
	if err != nil || page.Matched != 1 || page.Targets[0].Owner != "me" || page.Targets[0].Why != "the only node that serves" {
		t.Errorf("%+v, %v", page, err)
	}
	if _, err := r.Detail(t.Context(), "x", 2); err == nil || err.Error() != `no node knows a target of "x" with the key 2` {
		t.Errorf("%v", err)
	}
}
