package ui

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestTenantsAreVisibleWhileOneHasAProblem(t *testing.T) {
	render := func(e status.Endpoint) (visible, details string) {
		u, fleet := loadFixture(t, "whole")
		for i := range fleet.Status.Nodes {
			fleet.Status.Nodes[i].Queues = []status.Endpoint{{Name: "e", Sent: 1, Tenants: []status.Tenant{{Name: "shop"}}}}
		}
		fleet.Status.Nodes[len(fleet.Status.Nodes)-1].Queues[0] = e

		_, page := getMain(t, u, "/delivery")
		visible, details, _ = strings.Cut(page, "Nodes and details")
		return visible, details
	}

	const row = "<code>shop</code>"
	e := status.Endpoint{Name: "e", Sent: 1, Tenants: []status.Tenant{{Name: "shop"}}}
	visible, details := render(e)
	if strings.Contains(visible, row) || !strings.Contains(details, row) {
		t.Error("healthy tenants are not in the details")
	}

	e.Apart = 5
	e.Lag = time.Minute
	e.Tenants[0].Err = "HTTP 500"
	e.FailingTenants = &status.FailingTenants{Count: 1, First: []status.TenantFailure{{Name: "shop", Err: "HTTP 500"}}}
	visible, details = render(e)

	checkInOrder(t, visible, "some tenants fail", "1 tenant fails", "HTTP 500", "others are delivered",
		"Rejected or too old", row, "unknown", "not counted by tenant")
	if strings.Contains(visible, "Failing series") || strings.Contains(details, row) {
		t.Error("the page shows failing series, or the tenants twice")
	}
}
