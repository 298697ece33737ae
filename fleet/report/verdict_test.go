package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// scrape simulates a scrape of the node's owned targets. The first n of all targets fail.
func (tn *testNode) scrape(n int) {
	tn.mu.Lock()
	defer tn.mu.Unlock()
	for i := range tn.targets {
		t := &tn.targets[i]
		if !isOwnedBy(t, tn.view.Load(), tn.name, time.Now()) {
			continue
		}
		t.Health, t.Scrape = status.Up, status.Scrape{Slot: time.Now(), At: time.Now(), Duration: time.Millisecond}
		if i < n {
			t.Health, t.Err = status.Down, "connection refused"
			t.Cause = t.Err
		}
	}
}

// An outage starts with the first failure after the last success.
func TestOutageBeginsWithTheFirstFailure(t *testing.T) {
	now := time.Now()
	f := func(errs string, want int) {
		t.Helper()
		var list []status.Scrape
		for i, e := range errs {
			list = append(list, status.Scrape{At: now.Add(time.Duration(i) * time.Second), Err: strings.Trim(string(e), ".")})
		}
		got := firstFailure(list)
		if (want < 0 && !got.IsZero()) || (want >= 0 && !got.Equal(now.Add(time.Duration(want)*time.Second))) {
			t.Errorf("%q: %s; want %d", errs, got, want)
		}
	}
	f("", -1)
	f("x.", -1)
	f("x.xx", 2)
	f("xxx", 0)
}

// problemsOf returns the problems that a node reports after its cache has expired.
func (tc *testCluster) problemsOf(node string) []Problem {
	time.Sleep(cacheTTL + time.Millisecond)
	list := tc.nodes[node].Fleet(tc.t.Context()).Problems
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
		w.setTargets(func(string) []string { return newAddresses(59) })
		stop := w.run()
		defer stop()
		began := time.Now()
		check := func(want ...Problem) {
			t.Helper()
			for _, h := range w.nodes {
				if h.stopped.Load() {
					continue
				}
				if got := w.problemsOf(h.name); !slices.Equal(got, want) {
					t.Errorf("%s reports %+v; want %+v", h.name, got, want)
				}
			}
		}
		check()
		for _, h := range w.nodes {
			h.cfg.Scrapes = func(_ string, key owner.Key) []status.Scrape {
				return []status.Scrape{{At: began.Add(-interval)}, {At: began, Err: "connection refused"}}
			}
		}
		for range 10 {
			for _, h := range w.nodes {
				h.scrape(11)
			}
			time.Sleep(interval)
		}
		const text = "11 of 59 targets down in job j: connection refused"
		down := Problem{
			Text: text, About: AboutTargets, Severity: SeverityWarning, Cause: text,
			Since: began.UTC(), Nodes: NewNodeSet("a", "b", "c"), Runbook: runbookTargetsDown,
			Code: condition.TargetsDown, Count: 11, Job: "j", Reason: "connection refused",
		}
		check(down)

		died := time.Now()
		w.nodes["b"].stopped.Store(true)
		w.changeMember("b", func(p *Peer) {
			p.Down = true
			p.Gone = true
			p.DownAt = died
		}, func(m *owner.Member) { m.Until = died })
		missing := Problem{
			Text: "node b died at " + humanize.TimeInUTC(died) + " and has not come back", About: AboutCluster,
			Severity: SeverityWarning, Cause: "the node died and has not come back",
			Since: died.UTC(), Nodes: NewNodeSet("b"), Runbook: runbookDeadNode,
			Code: condition.NodeGone, Endpoint: "b",
		}
		down.Nodes = NewNodeSet("a", "c")
		check(missing, down)
		w.nodes["a"].scrape(11)
		w.nodes["c"].scrape(11)
		time.Sleep(2 * time.Second)
		page, err := w.nodes["a"].Targets(t.Context(), Query{Health: status.Down})
		if err != nil || page.Matched != 11 {
			t.Fatalf("%d targets down, %v", page.Matched, err)
		}
		for _, p := range page.Targets {
			if !p.DownSince.Equal(began) {
				t.Errorf("%s of %s is down since %s; want %s", p.URL, p.Owner, p.DownSince, began)
			}
		}
		w.nodes["a"].scrape(0)
		w.nodes["c"].scrape(0)
		check(missing)
		time.Sleep(time.Until(died.Add(90 * time.Second)))
		check(missing)
		time.Sleep(30 * time.Second)
		check()
	})
}

func TestDeadNodeIsAProblemUntilItReturns(t *testing.T) {
	at := time.Now()
	died := Event{At: at.Add(-time.Minute), Date: at.Add(-time.Minute), Seen: "a", Node: "b", Kind: eventDied}
	back := Event{At: at, Date: at, Seen: "a", Node: "b", Kind: eventReturned}
	f := func(want int, nodes ...Node) {
		t.Helper()
		if got := listProblems(&Fleet{At: at, Nodes: nodes}); len(got) != want {
			t.Errorf("%+v; want %d", got, want)
		}
	}
	f(1, Node{Name: "a", Events: []Event{died}})
	f(0, Node{Name: "a", Events: []Event{died, back}})
	f(0, Node{Name: "a", Events: []Event{died}}, Node{Name: "b"})
	f(1, Node{Name: "a", Events: []Event{died, back}}, Node{Name: "c", Events: []Event{died}}, Node{Name: "d", Events: []Event{
		{At: at.Add(time.Second), Date: at.Add(time.Second), Seen: "d", Node: "b", Kind: eventDied}}})
}

// A death is dated before the last proof of life, and so may precede the node's latest event.
func TestDeathJustAfterAnotherEventIsAProblem(t *testing.T) {
	f := func(want int, observations ...[]Peer) {
		t.Helper()
		fleet := Fleet{At: at(60)}
		for i, steps := range observations {
			name := fmt.Sprint("observer", i)
			fleet.Nodes = append(fleet.Nodes, Node{Name: name, Events: replayPeer(name, steps)})
		}
		if got := listProblems(&fleet); len(got) != want {
			t.Errorf("%+v; want %d", got, want)
		}
	}
	kill := func(p Peer, second int) Peer {
		p.Down, p.DownAt = true, at(second)
		return p
	}
	joins := Peer{From: at(2)}
	serves := Peer{From: at(-9)}
	aside := Peer{Aside: "it flaps", AsideAt: at(2)}
	f(1, []Peer{joins, joins, joins, kill(joins, 1)})
	f(1, []Peer{joins, joins, joins, kill(joins, 2)})
	f(1, []Peer{serves, aside, aside, kill(aside, 1)})
	f(1, []Peer{serves, kill(serves, 0), serves, serves, kill(serves, 1)})
	// The observers have different proofs of life, or learn of the death at different times.
	f(1, []Peer{joins, joins, joins, kill(joins, 1)}, []Peer{joins, joins, joins, kill(joins, 3)})
	f(1, []Peer{joins, kill(joins, 1)}, []Peer{joins, joins, joins, kill(joins, 1)})
	// Each observer sees one of two deaths.
	first := []Peer{serves, kill(serves, 0), serves}
	f(1, first, []Peer{serves, serves, serves, serves, kill(serves, 3)})
	f(0, first, []Peer{serves, serves, serves, serves, kill(serves, 3), serves})
}

// A query 15 seconds after the failure reports it, regardless of when the previous query filled the
// cache.
func TestOutageOfAReceiverShowsWithin15Seconds(t *testing.T) {
	f := func(want string, queriedAfter time.Duration, fail func(e *status.Endpoint, since time.Time)) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, "a")
			stop := w.run()
			defer stop()
			a, since := w.nodes["a"], time.Now()
			set := func() {
				e := status.Endpoint{Component: "prometheus.remote_write.x", URL: "http://r/push"}
				fail(&e, since)
				a.mu.Lock()
				defer a.mu.Unlock()
				a.node.Queues = []status.Endpoint{e}
			}
			for time.Since(since) < 15*time.Second {
				set()
				if time.Since(since) == queriedAfter {
					a.Problems(t.Context())
				}
				time.Sleep(500 * time.Millisecond)
			}
			set()
			got := a.Problems(t.Context())
			if len(got) != 1 || got[0].About != AboutDelivery || !strings.Contains(got[0].Text, want) {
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
			w.setTargets(func(string) []string { return newAddresses(2) })
			a := w.nodes["a"]
			gap := a.targets[0].Key
			a.cfg.Scrapes = func(_ string, key owner.Key) (list []status.Scrape) {
				slot := time.Now().Add(-10 * interval)
				for i := range 10 {
					slot = owner.NextSlot(key, interval, slot)
					if i != 8 || key != gap {
						list = append(list, status.Scrape{Slot: slot, At: slot})
					}
				}
				return list
			}
			stop := w.run()
			defer stop()
			time.Sleep(sampleInterval - 10*time.Second)
			a.mu.Lock()
			a.node.Load.SlotsMissed = skipped
			a.mu.Unlock()
			for range 6 {
				time.Sleep(interval)
				a.scrape(0)
			}
			events := a.Events(t.Context())
			if last := events[len(events)-1]; last.Kind != eventSkipped || !strings.HasSuffix(last.Text, "of http://10.0.0.0:9100/metrics") {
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
		stop := w.run()
		defer stop()
		for i, name := range []string{"a", "b"} {
			h := w.nodes[name]
			h.mu.Lock()
			since := time.Now().Add(time.Duration(-10-i) * time.Second)
			h.node.Queues = []status.Endpoint{{Component: "prometheus.remote_write.x", URL: "http://r/push", FailingSince: since, Err: "404 Not Found"}}
			h.node.Conditions = []condition.Condition{
				{Code: condition.WriterBlocked, Component: "prometheus.remote_write.x", Detail: "the receiver has accepted no samples"},
				{Code: condition.ComponentUnhealthy, Component: "prometheus.remote_write.y", Detail: "cannot write to /data: no space left"},
			}
			h.mu.Unlock()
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

// Clustering does not apply to an exporter in the node's own process.
func TestInProcessExporterPlacementIsExplained(t *testing.T) {
	f := func(target status.Target, want string) {
		t.Helper()
		if got := new(targetTable).explainOwner(&targetRow{Target: target}, &Placement{}); !strings.Contains(got, want) {
			t.Errorf("%q; want %q", got, want)
		}
	}
	f(status.Target{Own: true}, "belongs to the node's own process")
	f(status.Target{}, "not clustered: every node scrapes it")
}

func TestAbsenceOfAStarvedNodeIsAShortageUntilItLasts(t *testing.T) {
	at := time.Now()
	died := func(age time.Duration) []Event {
		return []Event{{At: at.Add(-age), Date: at.Add(-age), Seen: "a", Node: "b", Kind: eventDied}}
	}
	f := func(want condition.Code, a Node, silent ...Silent) {
		t.Helper()
		a.Name = "a"
		got := listProblems(&Fleet{At: at, Nodes: []Node{a}, Silent: silent})
		if len(got) != 1 || got[0].Code != want || got[0].Nodes != NewNodeSet("b") {
			t.Errorf("%+v; want only %s", got, want)
		}
	}

	b := []string{"b"}
	f(condition.CPUShortage, Node{Starved: b}, Silent{Name: "b"})
	f(condition.CPUShortage, Node{Starved: b}, Silent{Name: "b", Aside: "it was paused"})
	f(condition.CPUShortage, Node{Starved: b, Events: died(10 * time.Second)}, Silent{Name: "b", Aside: "it was paused"})
	f(condition.NodeGone, Node{Starved: b, Events: died(time.Minute)})
	f(condition.NodeGone, Node{Events: died(10 * time.Second)})
	f(condition.NodeSilent, Node{}, Silent{Name: "b"})
}

// Each check waits for a node that has stopped responding, so that is when the node is found dead.
func TestDeathDuringACheckIsAProblemAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.setTargets(func(string) []string { return newAddresses(30) })
		w.nodes["c"].stopped.Store(true)
		defer w.run()()

		time.Sleep(requestTimeout / 4)
		now := time.Now()
		markDead := func(p *Peer) {
			p.Down = true
			p.Gone = true
			p.DownAt = now
		}
		w.changeMember("c", markDead, func(m *owner.Member) { m.Until = now })
		synctest.Wait()

		isDeath := func(p Problem) bool { return p.Code == condition.NodeGone }
		if got := w.nodes["a"].Fleet(t.Context()).Problems; !slices.ContainsFunc(got, isDeath) {
			t.Errorf("the problems are %+v", got)
		}
	})
}
