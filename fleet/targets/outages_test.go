package targets

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// expectNoTargetDown checks the status and the list of targets of a node.
func (tn *testNode) expectNoTargetDown(t *testing.T) {
	t.Helper()
	time.Sleep(2 * poll.CacheTTL)
	if got := tn.describeTargets().Load.Failing; got > 0 {
		t.Errorf("%d targets fail", got)
	}

	page, err := tn.Targets(t.Context(), fleet.TargetQuery{Health: status.Down})
	if err != nil || page.Matched > 0 {
		t.Errorf("%d targets are listed as down: %v", page.Matched, err)
	}
}

// The owner dies between two polls, and nobody has asked for its status.
func TestDeathAfterAnOutageRevivesNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(20) })
		defer w.Run()()

		for range 2*outagePollInterval/time.Second + 1 {
			time.Sleep(time.Second)
			w.Nodes["b"].Scrape(20)
		}
		time.Sleep(time.Second)
		w.Nodes["b"].Scrape(0)
		time.Sleep(3 * poll.CacheTTL)

		died := time.Now()
		w.Nodes["b"].Stopped.Store(true)
		w.ChangeMember("b", func(p *fleet.Peer) {
			p.Down = true
			p.Gone = true
			p.DownAt = died
		}, func(m *owner.Member) { m.Until = died })
		w.Nodes["a"].expectNoTargetDown(t)
	})
}

func TestFormerFailureDoesNotCountAfterTheViewHasForgottenTheOtherOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(20) })
		defer w.Run()()

		a := w.Nodes["a"]
		a.Scrape(20)
		time.Sleep(time.Millisecond)
		start := time.Now()
		a.View.Set(owner.NewView(owner.Member{Name: "b"}))
		time.Sleep(2 * outagePollInterval)

		a.View.Set(owner.NewView(owner.Member{Name: "a", From: start.Add(-time.Hour)}))
		a.expectNoTargetDown(t)
	})
}

func TestEachJobAndCauseIsAProblem(t *testing.T) {
	f := func(want string, down int, outages ...outage) {
		t.Helper()
		node := fleet.Node{Name: "a", Load: fleet.Load{Failing: down}, Down: groupOutages(outages, nil, nil), Jobs: []fleet.Job{{Name: "db", Up: 7, Down: 2}}}

		var got []string
		for _, p := range judgeNode(node) {
			got = append(got, p.Text)
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	db := outage{Job: "db", Cause: "HTTP 500"}
	api := outage{Job: "api", Cause: "connection refused"}

	f("2 of 9 targets down in job db: HTTP 500", 2, db, db)
	f("1 of 9 targets down in job db: HTTP 500; 2 targets down in job api: connection refused", 3, db, api, api)
	f("1 of 9 targets down in job db: HTTP 401; 1 of 9 targets down in job db: HTTP 500", 2, db, outage{Job: "db", Cause: "HTTP 401"})

	// The number of groups is limited, so they may not cover all targets.
	f("3 targets down", 3)
	f("1 of 9 targets down in job db: HTTP 500; 2 targets down", 3, db)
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
