package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const sharedPods = 200

func nameHost(pod int) string { return fmt.Sprint("h", pod%50) }

// newSharedDiscoveryCluster returns that many nodes with shared discovery, which list their parts of the pods.
func newSharedDiscoveryCluster(t *testing.T, size int) *testCluster {
	w := newWatchingCluster(t, size)
	for _, h := range w.nodes {
		members := slices.Clone(h.view.Load().Members())
		for i := range members {
			members[i].Sharing.From = members[i].From
		}
		h.view.Set(owner.NewView(members...))
		h.cfg.HasPartialTargets = func(string) bool { return true }
		h.applyConfig()
		h.listPods(func(int) bool { return true })
	}
	return w
}

// listPods sets the node's targets to the pods of its hosts that isFound accepts.
func (tn *testNode) listPods(isFound func(pod int) bool) {
	var found []string
	for pod, target := range newAddresses(sharedPods) {
		if isFound(pod) {
			found = append(found, fmt.Sprintf("%s %s=%s", target, owner.PodHostLabel, nameHost(pod)))
		}
	}
	tn.setTargets(found...)
	tn.mu.Lock()
	defer tn.mu.Unlock()
	for i := range tn.targets {
		tn.targets[i].Place = owner.PlaceOf(tn.discoveredLabels[tn.targets[i].Key])
	}
	tn.targets = slices.DeleteFunc(tn.targets, func(t status.Target) bool {
		partner, _ := findPartner(&t, tn.view.Load(), tn.name, time.Now())
		return partner == ""
	})
}

func TestAnyNodeReportsTheCoverageOfSharedDiscovery(t *testing.T) {
	for _, size := range []int{5, 24} {
		synctest.Test(t, func(t *testing.T) {
			w := newSharedDiscoveryCluster(t, size)
			defer w.run()()
			check := func(unowned int) {
				t.Helper()
				time.Sleep(4 * interval)
				for _, h := range w.nodes {
					f := h.Fleet(t.Context())
					c := f.Coverage[0]
					if c.Targets != sharedPods || c.Unowned != unowned || c.Multiple != 0 || len(c.Faults) != unowned || (len(f.Verdict) == 0) != (unowned == 0) {
						t.Fatalf("%d nodes: %s reports %+v and %q; want %d unowned", size, h.name, c, f.Verdict, unowned)
					}
				}
			}
			check(0)
			stale, _ := w.nodes[w.names[0]].view.Load().Owner(owner.HostKey(nameHost(7)), time.Now())
			w.nodes[stale.Name].listPods(func(pod int) bool { return nameHost(pod) != nameHost(7) })
			check(sharedPods / 50)
			for _, h := range w.nodes {
				page, _ := h.Targets(t.Context(), fleet.TargetQuery{URL: "http://10.0.0.7:9100/metrics"})
				if len(page.Targets) != 1 || page.Targets[0].Why != stale.Name+" should scrape it but does not know it" {
					t.Fatalf("%s finds %+v", h.name, page.Targets)
				}
			}
			w.nodes[stale.Name].listPods(func(int) bool { return true })
			check(0)
		})
	}
}

func TestAnyNodeListsAllTargetsOfSharedDiscovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSharedDiscoveryCluster(t, 5)
		for _, h := range w.nodes {
			page, _ := h.Targets(t.Context(), fleet.TargetQuery{Limit: 1000})
			if page.Total != sharedPods || len(page.Targets) != sharedPods {
				t.Fatalf("%s lists %d of %d targets", h.name, len(page.Targets), page.Total)
			}
			for _, p := range page.Targets {
				m, _ := p.Target.Owner(h.view.Load(), time.Now())
				if p.Owner != m.Name || len(p.Known) != 2 || !strings.Contains(p.Why, "its host, "+p.Place.Location().Host) {
					t.Fatalf("%s reports %+v", h.name, p)
				}
			}
		}
	})
}

func TestEachDroppedPodIsReportedByOneNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSharedDiscoveryCluster(t, 5)
		for _, h := range w.nodes {
			h.cfg.Explain = func(wanted func(before, after telemetry.Labels) bool) (relabellings []status.Relabelling) {
				for _, t := range h.listTargets() {
					if wanted(h.discoveredLabels[t.Key], labels.EmptyLabels()) {
						relabellings = append(relabellings, status.Relabelling{Before: h.discoveredLabels[t.Key]})
					}
				}
				return relabellings
			}
			h.applyConfig()
		}
		for _, h := range w.nodes {
			found := h.FindDroppedByPeers(t.Context(), fleet.DroppedQuery{Text: ":9100", Limit: 3})
			own := h.cfg.Explain(func(before, _ telemetry.Labels) bool { return !h.IsReportedByPeer(before) })
			if found.Count+len(own) != sharedPods || len(found.Targets) != 4*3 {
				t.Errorf("%s finds %d itself, and %d with %d rows on its peers", h.name, len(own), found.Count, len(found.Targets))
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

func TestCoverageReportsUnlistedHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSharedDiscoveryCluster(t, 5)
		w.nodes["n001"].node.UnlistedHosts = []string{"x", "y"}
		want := component + ": the pods of 2 hosts are scraped by nobody: at host x, n001 has not listed"
		if f := w.nodes["n000"].Fleet(t.Context()); len(f.Verdict) != 1 || !strings.HasPrefix(f.Verdict[0], want) {
			t.Errorf("the verdict is %q", f.Verdict)
		}
	})
}

func TestEventsAddUpTheTargetsThatEachNodeHasSeenMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSharedDiscoveryCluster(t, 5)
		defer w.run()()
		time.Sleep(time.Second)
		owned, date := w.nodes["n001"].Node().Load.Owned, time.Now().Add(5*time.Second)
		w.changeMember("n001", func(p *fleet.Peer) { p.Until = date }, func(m *owner.Member) { m.Until = date })
		time.Sleep(10 * time.Second)
		events := w.nodes["n000"].Events(t.Context())
		if last := events[len(events)-1]; last.Moved != owned || last.Text != fmt.Sprintf("n001 left; others took over %d targets", owned) {
			t.Errorf("the last event is %+v; want %d targets", last, owned)
		}
	})
}
