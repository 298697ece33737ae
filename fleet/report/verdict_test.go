package report

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// problemsOf returns the problems that a node reports after its cache has expired.
func (tc *testCluster) problemsOf(node string) []fleet.Problem {
	time.Sleep(poll.CacheTTL + time.Millisecond)
	list := tc.Nodes[node].Fleet(tc.T.Context()).Problems
	for i := range list {
		list[i].Since = list[i].Since.UTC()
	}
	return list
}

// Failing targets are a problem until they recover. The start of an outage survives a change of
// owner.
func TestDownTargetsAreReportedAcrossOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(59) })
		stop := w.Run()
		defer stop()
		began := time.Now()
		check := func(want ...fleet.Problem) {
			t.Helper()
			for _, h := range w.Nodes {
				if h.Stopped.Load() {
					continue
				}
				if got := w.problemsOf(h.Name); !slices.Equal(got, want) {
					t.Errorf("%s reports %+v; want %+v", h.Name, got, want)
				}
			}
		}
		check()
		for _, h := range w.Nodes {
			h.Mu.Lock()
			h.PastScrapes = []status.Scrape{{At: began.Add(-interval)}, {At: began, Err: "connection refused"}}
			h.Mu.Unlock()
		}
		for range 10 {
			for _, h := range w.Nodes {
				h.Scrape(11)
			}
			time.Sleep(interval)
		}
		const text = "11 of 59 targets down in job j: connection refused"
		down := fleet.Problem{
			Text: text, About: fleet.AboutTargets, Severity: fleet.SeverityWarning, Cause: text,
			Since: began.UTC(), Nodes: fleet.NewNodeSet("a", "b", "c"), Runbook: "runbooks#targets-are-down",
			Code: condition.TargetsDown, Count: 11, Job: "j", Reason: "connection refused",
		}
		check(down)

		died := time.Now()
		w.Nodes["b"].Stopped.Store(true)
		w.ChangeMember("b", func(p *fleet.Peer) {
			p.Down = true
			p.Gone = true
			p.DownAt = died
		}, func(m *owner.Member) { m.Until = died })
		missing := fleet.Problem{
			Text: "node b died at " + humanize.TimeInUTC(died) + " and has not come back", About: fleet.AboutCluster,
			Severity: fleet.SeverityWarning, Cause: "the node died and has not come back",
			Since: died.UTC(), Nodes: fleet.NewNodeSet("b"), Runbook: "runbooks#a-node-has-died",
			Code: condition.NodeGone, Endpoint: "b",
		}
		down.Nodes = fleet.NewNodeSet("a", "c")
		check(missing, down)
		w.Nodes["a"].Scrape(11)
		w.Nodes["c"].Scrape(11)
		time.Sleep(2 * time.Second)
		page, err := w.Nodes["a"].Targets(t.Context(), fleet.TargetQuery{Health: status.Down})
		if err != nil || page.Matched != 11 {
			t.Fatalf("%d targets down, %v", page.Matched, err)
		}
		for _, p := range page.Targets {
			if !p.DownSince.Equal(began) {
				t.Errorf("%s of %s is down since %s; want %s", p.URL, p.Owner, p.DownSince, began)
			}
		}
		w.Nodes["a"].Scrape(0)
		w.Nodes["c"].Scrape(0)
		check(missing)
		time.Sleep(time.Until(died.Add(90 * time.Second)))
		check(missing)
		time.Sleep(30 * time.Second)
		check()
	})
}

// A query 15 seconds after the failure reports it, regardless of when the previous query filled the
// cache.
func TestOutageOfAReceiverShowsWithin15Seconds(t *testing.T) {
	f := func(want string, queriedAfter time.Duration, fail func(e *status.Endpoint, since time.Time)) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, "a")
			stop := w.Run()
			defer stop()
			a, since := w.Nodes["a"], time.Now()
			set := func() {
				e := status.Endpoint{Component: "prometheus.remote_write.x", URL: "http://r/push"}
				fail(&e, since)
				a.Mu.Lock()
				defer a.Mu.Unlock()
				a.Status.Queues = []status.Endpoint{e}
			}
			for time.Since(since) < 15*time.Second {
				set()
				if time.Since(since) == queriedAfter {
					a.RecentStatus(t.Context())
				}
				time.Sleep(500 * time.Millisecond)
			}
			set()
			got := a.RecentStatus(t.Context()).Problems
			if len(got) != 1 || got[0].About != fleet.AboutDelivery || !strings.Contains(got[0].Text, want) {
				t.Errorf("problems: %+v; want %+v", got, want)
			}
		})
	}
	for after := time.Duration(0); after < 15*time.Second; after += 500 * time.Millisecond {
		f("cannot deliver to http://r/push since ", after, func(e *status.Endpoint, since time.Time) {
			e.FailingSince, e.Err = since, "connection refused"
		})
		f(" behind in sending to http://r/push", after, func(e *status.Endpoint, since time.Time) { e.Lag = time.Since(since) })
		f("receiver http://r/push rejects samples since ", after, func(e *status.Endpoint, since time.Time) {
			e.FailingSince = since
			e.Refused = true
			e.Err = "HTTP 400"
		})
	}
}

// The timeline names the target of any skipped scrape, but only several skipped scrapes are a
// problem.
func TestSkippedScrapesNameTheirTargets(t *testing.T) {
	f := func(skipped int64, wantProblem string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, "a")
			w.SetTargets(func(string) []string { return fleettest.NewAddresses(2) })
			a := w.Nodes["a"]
			gap := a.Listed[0].Key
			a.cfg.Targets.Scrapes = func(_ string, key owner.Key) (list []status.Scrape) {
				slot := time.Now().Add(-10 * interval)
				for i := range 10 {
					slot = owner.NextSlot(key, interval, slot)
					if i != 8 || key != gap {
						list = append(list, status.Scrape{Slot: slot, At: slot})
					}
				}
				return list
			}
			a.applyConfig()
			stop := w.Run()
			defer stop()
			time.Sleep(50 * time.Second) // skipped scrapes are sampled every minute
			a.Mu.Lock()
			a.Status.Load.SlotsMissed = skipped
			a.Mu.Unlock()
			for range 6 {
				time.Sleep(interval)
				a.Scrape(0)
			}
			events := slices.DeleteFunc(a.Events(t.Context()), func(e fleet.Event) bool { return e.Kind == fleet.EventUnobserved })
			if last := events[len(events)-1]; last.Kind != fleet.EventSkipped || !strings.HasSuffix(last.Text, "of http://10.0.0.0:9100/metrics") {
				t.Errorf("the last event is %+v", last)
			}
			got := w.problemsOf("a")
			if (wantProblem == "" && len(got) > 0) || (wantProblem != "" && (len(got) != 1 || !strings.Contains(got[0].Text, wantProblem))) {
				t.Errorf("problems: %+v; want %+v", got, wantProblem)
			}
		})
	}
	f(1, "")
	f(2, "2 scrapes skipped in the last")
}

// A failing receiver is reported once, although it also makes its component unhealthy and each node
// detects it at a different time.
func TestFailingReceiverIsOneProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		stop := w.Run()
		defer stop()
		for i, name := range []string{"a", "b"} {
			h := w.Nodes[name]
			h.Mu.Lock()
			since := time.Now().Add(time.Duration(-10-i) * time.Second)
			h.Status.Queues = []status.Endpoint{{Component: "prometheus.remote_write.x", URL: "http://r/push", FailingSince: since, Err: "404 Not Found"}}
			h.Status.Conditions = []condition.Condition{
				{Code: condition.WriterBlocked, Component: "prometheus.remote_write.x", Detail: "the receiver has accepted no samples"},
				{Code: condition.ComponentUnhealthy, Component: "prometheus.remote_write.y", Detail: "cannot write to /data: no space left"},
			}
			h.Mu.Unlock()
		}
		var got []string
		for _, p := range w.problemsOf("a") {
			got = append(got, p.Text)
		}
		if len(got) != 2 || !strings.HasPrefix(got[1], "a and b: prometheus.remote_write.y is unhealthy: ") ||
			!strings.HasPrefix(got[0], "a and b: prometheus.remote_write.x cannot deliver to http://r/push since ") {
			t.Errorf("%q", got)
		}
	})
}

// Each check waits for a node that has stopped responding, so that is when the node is found dead.
func TestDeathDuringACheckIsAProblemAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(30) })
		w.Nodes["c"].Stopped.Store(true)
		defer w.Run()()

		time.Sleep(poll.Timeout / 4)
		now := time.Now()
		markDead := func(p *fleet.Peer) {
			p.Down = true
			p.Gone = true
			p.DownAt = now
		}
		w.ChangeMember("c", markDead, func(m *owner.Member) { m.Until = now })
		synctest.Wait()

		isDeath := func(p fleet.Problem) bool { return p.Code == condition.NodeGone }
		if got := w.Nodes["a"].Fleet(t.Context()).Problems; !slices.ContainsFunc(got, isDeath) {
			t.Errorf("the problems are %+v", got)
		}
	})
}

func TestStrandedBacklogIsOneProblemOnEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		stop := w.Run()
		defer stop()
		report := func(node string) {
			for _, h := range w.Nodes {
				h.Mu.Lock()
				h.Status.Queues = []status.Endpoint{{
					Component: "loki.write.x", URL: "http://r/push", Unit: status.Lines,
					Stranded: []status.Backlog{{Node: node, Items: 1200, Seen: time.Now().Add(-time.Minute)}},
				}}
				h.Mu.Unlock()
			}
		}
		report("dead")
		for name := range w.Nodes {
			got := w.problemsOf(name)
			if len(got) != 1 || got[0].About != fleet.AboutDelivery || !got[0].IsOfLogs() ||
				!strings.HasPrefix(got[0].Text, "node dead last reported a backlog of 1,200 lines for http://r/push (loki.write.x) at ") {
				t.Errorf("%s reports %+v", name, got)
			}
		}
		report("b")
		if got := w.problemsOf("a"); len(got) > 0 {
			t.Errorf("b responds, and the problems are %+v", got)
		}
	})
}

// The component's health claims that no data is delivered, which is false for a relaying node.
func TestRelayingAndWaitingNodesAreNotReportedAsFailing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		stop := w.Run()
		defer stop()
		for name, e := range map[string]status.Endpoint{
			"a": {WaitsFor: "d", Lag: time.Minute}, "b": {WaitsFor: "d", Lag: time.Hour}, "c": {Via: "a"},
		} {
			e.Component = "w"
			e.URL = "U"
			e.FailingSince = time.Now().Add(-time.Minute)
			h := w.Nodes[name]
			h.Mu.Lock()
			h.Status.Queues = []status.Endpoint{e}
			h.Status.Conditions = []condition.Condition{{Code: condition.WriterBlocked, Component: "w", Detail: "the receiver has accepted no samples"}}
			h.Mu.Unlock()
		}
		since := time.Now().Add(-time.Minute).UTC()
		want := []fleet.Problem{{
			Text: "a and b: w waits for node d, whose older samples must reach U first", About: fleet.AboutDelivery, Component: "w",
			Severity: fleet.SeverityDelayed, Cause: "older samples of node d must arrive first",
			Code: condition.QueueWaiting, Endpoint: "U",
			Since: since, Nodes: fleet.NewNodeSet("a", "b"), Runbook: "runbooks#divvybackloggrowing",
		}, {
			Text: "c: w sends to U through node a, because its own requests fail", About: fleet.AboutDelivery, Component: "w",
			Severity: fleet.SeverityWarning, Cause: "its own requests fail, so it sends through node a",
			Code: condition.QueueRelayed, Endpoint: "U",
			Since: since, Nodes: fleet.NewNodeSet("c"), Runbook: "runbooks#divvybackloggrowing",
		}}
		if got := w.problemsOf("b"); !slices.Equal(got, want) {
			t.Errorf("got %+v; want %+v", got, want)
		}
	})
}

func TestNodeLearnsOfAChangeFromItsDiskOrItsPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		a := w.Nodes["a"]
		a.Status.Started = time.Now()
		defer w.Run()()

		f := func(r *Reporter, want bool) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := r.Node().FollowsChange; got != want {
				t.Errorf("got %t; want %t", got, want)
			}
		}
		configure := func(n *testNode) {
			n.Mu.Lock()
			defer n.Mu.Unlock()
			n.Hash = "next"
		}

		cfg := a.cfg
		cfg.Registry = nil
		cfg.Traffic.History, _ = a.EncodeHistory()
		f(a.Reporter, false)
		f(New(cfg), false)

		configure(a)
		f(New(cfg), true)
		configure(w.Nodes["b"])
		f(a.Reporter, true)

		time.Sleep(maxRollout)
		f(a.Reporter, false)
	})
}

func TestSlowRolloutIsAProblemOnlyIfItStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c", "d", "e")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(30) })
		defer w.Run()()

		for _, name := range w.Names[:4] {
			n := w.Nodes[name]
			n.Mu.Lock()
			n.Hash = "next"
			n.Mu.Unlock()
			n.SetTargets(fleettest.NewAddresses(40)...)

			for range 45 {
				time.Sleep(poll.CacheTTL)
				if f := w.Nodes["e"].Fleet(t.Context()); len(f.Problems) > 0 || len(f.Drift) > 0 {
					t.Fatalf("after %s: %q with the drift %+v", name, f.Verdict, f.Drift)
				}
			}
		}

		time.Sleep(driftGracePeriod / 2)
		isDrift := func(p fleet.Problem) bool {
			return p.Severity == fleet.SeverityWarning && p.Nodes == fleet.NewNodeSet("e") && strings.HasPrefix(p.Cause, "the configuration differs")
		}
		if got := w.problemsOf("a"); !slices.ContainsFunc(got, isDrift) {
			t.Errorf("got %+v", got)
		}
	})
}

func TestLeaveAfterAnOutageIsNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(20) })
		defer w.Run()()

		scrape := func(down int) {
			time.Sleep(time.Second)
			w.Nodes["a"].Scrape(down)
			w.Nodes["b"].Scrape(down)
		}
		for range 2*outagePollInterval/time.Second + 1 {
			scrape(20)
		}
		scrape(0)
		time.Sleep(2 * poll.CacheTTL)

		until := time.Now().Add(5 * time.Second)
		w.ChangeMember("b", func(p *fleet.Peer) { p.Until = until }, func(m *owner.Member) { m.Until = until })
		for time.Now().Before(until) {
			if got := w.Nodes["a"].Node().Load.Failing; got > 0 {
				t.Fatalf("%d targets fail %s before the leave", got, time.Until(until))
			}
			time.Sleep(100 * time.Millisecond)
		}

		w.Nodes["b"].Stopped.Store(true)
		if got := w.problemsOf("a"); len(got) > 0 {
			t.Errorf("got %+v", got)
		}
	})
}

func TestHealthyFleetHasEmptyListsInJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		defer w.Run()()

		text, _ := json.Marshal(w.Nodes["a"].Fleet(t.Context()))
		for _, null := range regexp.MustCompile(`"(\w+)":null`).FindAllStringSubmatch(string(text), -1) {
			if null[1] != "files" && null[1] != "components" { // maps that Config.Describe provides
				t.Errorf("%s is null", null[1])
			}
		}
	})
}
