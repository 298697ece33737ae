package report

import (
	"testing"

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
