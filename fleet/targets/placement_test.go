package targets

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestAnyNodeListsAllTargetsOfSharedDiscovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := fleettest.NewSharedDiscoveryCluster(t, newTestNode, 5)
		for _, h := range w.Nodes {
			page, _ := h.Targets(t.Context(), fleet.TargetQuery{Limit: 1000})
			if page.Total != fleettest.SharedPods || len(page.Targets) != fleettest.SharedPods {
				t.Fatalf("%s lists %d of %d targets", h.Name, len(page.Targets), page.Total)
			}
			for _, p := range page.Targets {
				m, _ := p.Target.Owner(h.View.Load(), time.Now())
				if p.Owner != m.Name || len(p.Known) != 2 || !strings.Contains(p.Why, "its host, "+p.Place.Location().Host) {
					t.Fatalf("%s reports %+v", h.Name, p)
				}
			}
		}
	})
}

func TestThePlacementNamesTheLocality(t *testing.T) {
	f := func(l owner.Locality, at owner.Location, loans []owner.Loan, want string) {
		t.Helper()
		view := owner.NewView(
			owner.Member{Name: "a", Zone: "x", Host: owner.HostKey("h"), Locality: l},
			owner.Member{Name: "b", Zone: "y", Locality: l}, owner.Member{Name: "c", Zone: "y", Locality: l},
		).WithLoans(loans)
		all := targetTable{at: noon, view: view, history: ownerHistory{view: view}}
		r := targetRow{Key: 1, Clustered: true, Place: owner.NewPlace(at), owners: []string{"a"}}
		if got := all.buildPlacement(&r).Why; got != want {
			t.Errorf("%q; want %q", got, want)
		}
	}
	f(owner.LocalityOff, owner.Location{Zone: "x"}, nil, "first of 3 nodes clockwise from its key on the ring")
	f(owner.LocalityHost, owner.Location{Host: "h"}, nil, "a runs on its host, h")
	f(owner.LocalityZone, owner.Location{Zone: "x"}, nil, "the only node that serves in its zone, x")
	f(owner.LocalityZone, owner.Location{Zone: "y"}, nil, "first of the 2 nodes in zone y clockwise from its key on the ring")
	f(owner.LocalityZone, owner.Location{Zone: "z"}, nil, "first of 3 nodes clockwise from its key on the ring; no node serves in its zone, z")
	f(owner.LocalityZone, owner.Location{Zone: "y"}, []owner.Loan{{At: 1, Holder: "a", Zone: "y", Since: noon}},
		"lent since 12:00:00 UTC, so that the load is even; the nodes in its zone, y, are overloaded")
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
