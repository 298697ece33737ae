package report

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestWaitingTrailGetsOnlyTheErrorOfItsOwnTenant(t *testing.T) {
	queue := status.Endpoint{
		Component:      "writer",
		URL:            "http://receiver",
		LastFailure:    "401 Unauthorized",
		FailingTenants: status.NewFailingTenants([]status.TenantFailure{{Name: "bank", Err: "timeout"}}),
	}
	nodes := []fleet.Node{{Name: "a", Queues: []status.Endpoint{queue}}}

	f := func(tenant, want string) {
		t.Helper()
		waiting := explain.Trail{Awaited: queue.URL, AwaitedTenant: tenant, Steps: []explain.Step{{Component: "writer", Text: "waiting"}}}
		steps := addAwaitedError(waiting, nodes).Steps
		if got := steps[len(steps)-1].Text; got != want {
			t.Errorf("tenant %s: got %q; want %q", tenant, got, want)
		}
	}
	f("bank", "the requests of node a fail: timeout")
	f("shop", "waiting")
}

func TestItemIsUnknownWhileTheStatusReportsADeadNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		a := w.Nodes["a"]
		a.cfg.Follow = func(context.Context, explain.Query) explain.Report {
			return explain.Report{Trails: []explain.Trail{{Outcome: explain.NotFound, Nodes: []string{"a"}, Steps: []explain.Step{{}}}}}
		}
		a.applyConfig()
		defer w.Run()()
		time.Sleep(10 * time.Second)

		died := time.Now()
		w.Nodes["b"].Stopped.Store(true)
		w.ChangeMember("b", func(p *fleet.Peer) {
			p.Down = true
			p.Gone = true
			p.DownAt = died
		}, func(m *owner.Member) { m.Until = died })
		time.Sleep(time.Minute)

		a.Mu.Lock()
		a.Peers = slices.DeleteFunc(a.Peers, func(p fleet.Peer) bool { return p.Name == "b" })
		a.Mu.Unlock()

		f := func(after time.Duration, want explain.Outcome, wantNode string) {
			t.Helper()
			time.Sleep(after)
			got, err := a.Why(t.Context(), explain.Query{Text: "/var/log/audit.log"})
			if err != nil || len(got.Trails) != 1 || got.Trails[0].Outcome != want || got.Trails[0].Nodes[0] != wantNode {
				t.Errorf("after %s: got %+v, %v; want %s on %s", after, got.Trails, err, want, wantNode)
			}
		}
		f(time.Minute, explain.Unknown, "b")
		f(fleet.DeathReportPeriod, explain.NotFound, "a")
	})
}
