package report

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
)

func TestAnyNodeReportsTheCoverageOfSharedDiscovery(t *testing.T) {
	for _, size := range []int{5, 24} {
		synctest.Test(t, func(t *testing.T) {
			w := newSharedDiscoveryCluster(t, size)
			defer w.Run()()
			check := func(unowned int) {
				t.Helper()
				time.Sleep(4 * interval)
				for _, h := range w.Nodes {
					f := h.Fleet(t.Context())
					c := f.Coverage[0]
					if c.Targets != fleettest.SharedPods || c.Unowned != unowned || c.Multiple != 0 || len(c.Faults) != unowned || (len(f.Verdict) == 0) != (unowned == 0) {
						t.Fatalf("%d nodes: %s reports %+v and %q; want %d unowned", size, h.Name, c, f.Verdict, unowned)
					}
				}
			}
			check(0)
			stale, _ := w.Nodes[w.Names[0]].View.Load().Owner(owner.HostKey(fleettest.NameHost(7)), time.Now())
			w.Nodes[stale.Name].ListPods(func(pod int) bool { return fleettest.NameHost(pod) != fleettest.NameHost(7) })
			check(fleettest.SharedPods / 50)
			for _, h := range w.Nodes {
				page, _ := h.Targets(t.Context(), fleet.TargetQuery{URL: "http://10.0.0.7:9100/metrics"})
				if len(page.Targets) != 1 || page.Targets[0].Why != stale.Name+" should scrape it but does not know it" {
					t.Fatalf("%s finds %+v", h.Name, page.Targets)
				}
			}
			w.Nodes[stale.Name].ListPods(func(int) bool { return true })
			check(0)
		})
	}
}

func TestCoverageReportsUnlistedHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSharedDiscoveryCluster(t, 5)
		w.Nodes["n001"].Status.UnlistedHosts = []string{"x", "y"}
		want := component + ": the pods of 2 hosts are scraped by nobody: at host x, n001 has not listed"
		if f := w.Nodes["n000"].Fleet(t.Context()); len(f.Verdict) != 1 || !strings.HasPrefix(f.Verdict[0], want) {
			t.Errorf("the verdict is %q", f.Verdict)
		}
	})
}

func TestEventsAddUpTheTargetsThatEachNodeHasSeenMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSharedDiscoveryCluster(t, 5)
		defer w.Run()()
		time.Sleep(time.Second)
		owned, date := w.Nodes["n001"].Node().Load.Owned, time.Now().Add(5*time.Second)
		w.ChangeMember("n001", func(p *fleet.Peer) { p.Until = date }, func(m *owner.Member) { m.Until = date })
		time.Sleep(10 * time.Second)
		events := w.Nodes["n000"].Events(t.Context())
		if last := events[len(events)-1]; last.Moved != owned || last.Text != fmt.Sprintf("n001 left; others took over %d targets", owned) {
			t.Errorf("the last event is %+v; want %d targets", last, owned)
		}
	})
}
