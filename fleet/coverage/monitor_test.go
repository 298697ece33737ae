package coverage

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/fleettest"
)

func TestViewsAreNotComparedAroundAPlannedChange(t *testing.T) {
	date := time.Unix(1000, 0)
	view := owner.NewView(owner.Member{Name: "a", From: date})
	for seconds, want := range map[time.Duration]bool{-7: false, -5: true, 5: true, 7: false} {
		if got := hasChangeNearby(view, date.Add(seconds*time.Second)); got != want {
			t.Errorf("%d s after the change: %t", seconds, got)
		}
	}
}

// A label that changes with each discovery refresh is reported, although no target lasts for a
// whole interval.
func TestVolatileLabelsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(30) })
		stop := w.Run()
		defer stop()
		time.Sleep(11 * time.Second)
		n := 0
		refresh := func() {
			w.SetTargets(func(node string) []string {
				n++
				return fleettest.WithLabel(fleettest.NewAddresses(30), fmt.Sprintf("__param_sig=%d", n))
			})
		}
		begin := time.Now()
		for time.Since(begin) < interval+2*time.Second {
			refresh()
			time.Sleep(interval / 5)
		}
		for _, node := range w.Names {
			c := w.Nodes[node].findCoverage()
			if len(c.Faults) == 0 || c.Unowned == 0 || !strings.Contains(c.Faults[0].Text, "URL parameter `sig` has a fresh value each time") {
				t.Errorf("%s reports %+v", node, c)
			}
			if c.Targets != 30 {
				t.Errorf("%s counts %d targets", node, c.Targets)
			}
		}
	})
}

func TestFaultStaysReportedIfTargetsChangeDuringAComparison(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		refresh := func() {
			w.SetTargets(func(node string) []string {
				return fleettest.WithLabel(fleettest.NewAddresses(30), fmt.Sprintf("__param_sig=%s%d", node, time.Now().Unix()))
			})
		}
		refresh()
		defer w.Run()()
		time.Sleep(2500 * time.Microsecond) // after the requests for briefs and keys, and before those for labels
		for second := range 30 {
			refresh()
			time.Sleep(time.Second)
			if c := w.Nodes["a"].findCoverage(); second > 10 && (c.Targets != 30 || len(c.Faults) != 30 || !strings.Contains(c.Faults[0].Text, "fresh value")) {
				t.Fatalf("after %d s: %d targets, %d faults, the first %+v", second, c.Targets, len(c.Faults), c.Faults[:min(1, len(c.Faults))])
			}
		}
	})
}

// Discovery updates may reach one node before another, however often that happens.
func TestDiscoveryLagIsNotAFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(5) })
		stop := w.Run()
		defer stop()
		for n := range 100 {
			targets := append(fleettest.NewAddresses(5), fmt.Sprintf("10.0.1.%d:9100", n))
			for _, node := range w.Names {
				w.Nodes[node].SetTargets(targets...)
				time.Sleep(700 * time.Millisecond)
				if c := w.Nodes["a"].findCoverage(); len(c.Faults)+c.Unowned+c.Multiple > 0 {
					t.Fatalf("after %d changes: %+v", n, c)
				}
			}
		}
	})
}

// A membership change may reach the nodes at slightly different times.
func TestMembershipChangesAreNotFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(30) })
		stop := w.Run()
		defer stop()
		for range 10 {
			members := w.Nodes["a"].View.Load().Members()
			leaves := append([]owner.Member{}, members...)
			leaves[2].Until = time.Now().Add(5 * time.Second)
			for _, view := range []owner.View{owner.NewView(leaves...), owner.NewView(members...)} {
				for _, h := range w.Nodes {
					h.View.Set(view)
					time.Sleep(300 * time.Millisecond)
				}
				for range 40 {
					time.Sleep(250 * time.Millisecond)
					if c := w.Nodes["a"].findCoverage(); len(c.Faults)+c.Unowned+c.Multiple > 0 {
						t.Fatalf("%+v", c)
					}
				}
			}
		}
	})
}

func TestComparisonsSpreadTheirRequestsOverAGroup(t *testing.T) {
	var group []string
	for i := range 100 {
		group = append(group, fmt.Sprint("new-", i))
	}

	requests := map[string]int{}
	for i := range 100 {
		c := targetComparer{cfg: &Config{Self: fmt.Sprint("old-", i)}}
		requests[c.chooseSource(group).Name]++
	}
	if most := slices.Max(slices.Collect(maps.Values(requests))); most > 10 {
		t.Errorf("one node gets %d of 100 requests", most)
	}
}
