package balance

import (
	"fmt"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// newZonedCluster returns that many nodes in each zone. Target i is in zones[i mod len(zones)].
func newZonedCluster(seed uint64, nodes []int, zones ...int) *testCluster {
	w := newTestCluster(seed, 30, 6000, "zipf 0.8", 0.5)
	w.setZones(nodes)
	for i := range w.targets {
		w.targets[i].Place = owner.NewPlace(owner.Location{Zone: fmt.Sprint("z", zones[i%len(zones)])})
	}
	return w
}

func (tc *testCluster) setZones(nodes []int) {
	var members []owner.Member
	for zone, n := range nodes {
		for i := range n {
			members = append(members, owner.Member{Name: fmt.Sprintf("z%d-%d", zone, i), Zone: fmt.Sprint("z", zone), Locality: owner.LocalityZone})
		}
	}
	tc.view = tc.view.With(members...)
}

// settleZones applies all plans. It returns the load of the busiest node and the fraction of all
// load that crosses zones.
func (tc *testCluster) settleZones(t *testing.T) (worst, across float64) {
	t.Helper()
	o := Settle(tc.view, tc.now, tc.targets, nil)
	if o.Plans == maxPlans {
		t.Errorf("the plans do not end")
	}
	tc.view, tc.now = o.View, tc.now.Add(2*time.Hour)
	if again := Settle(tc.view, tc.now, tc.targets, nil); again.Moved > len(tc.targets)/50 {
		t.Errorf("%d more targets move when the loans are no longer held", again.Moved)
	}
	total := 0.0
	for _, c := range tc.targets {
		m, _ := tc.view.OwnerOf(c.locator(), tc.now)
		total += c.Load[0]
		if tc.view.Distance(m.Name, c.Place) == owner.AcrossZones {
			across += c.Load[0]
		}
	}
	return o.Worst, across / total
}

func TestZonesAreBalanced(t *testing.T) {
	f := func(nodes, zones []int, maxLoad, maxAcross float64) {
		t.Helper()
		for seed := range uint64(3) {
			worst, across := newZonedCluster(seed, nodes, zones...).settleZones(t)
			t.Logf("nodes %v, targets in %v: load %.2f, %.0f %% across", nodes, zones, worst, 100*across)
			if worst > maxLoad || across > maxAcross {
				t.Errorf("seed %d: want a load of %.2f and %.0f %% at most", seed, maxLoad, 100*maxAcross)
			}
		}
	}
	even := []int{0, 1, 2}
	f([]int{1, 1, 1}, even, 1.15, 0)
	f([]int{2, 2, 2}, even, 1.15, 0)
	f([]int{10, 10, 10}, even, 1.15, 0)
	f([]int{3, 3, 0}, even, 1.1, 0.35)
	f([]int{7, 1, 1}, even, 1.26, 0.45)
	f([]int{3, 3, 3}, []int{0, 0, 0, 0, 0, 0, 1, 1, 1, 2}, 1.26, 0.25)
}

func TestOverflowReturnsWhenTheZoneHasRoom(t *testing.T) {
	w := newZonedCluster(1, []int{3, 1, 1}, 0, 1, 2)
	if _, across := w.settleZones(t); across < 0.1 {
		t.Fatalf("only %.0f %% cross zones", 100*across)
	}
	w.setZones([]int{3, 3, 3})
	if worst, across := w.settleZones(t); worst > 1.15 || across > 0 {
		t.Errorf("load %.2f, %.1f %% across", worst, 100*across)
	}
}

func TestTargetsOnTheHostOfTheirOwnerStay(t *testing.T) {
	w := newTestCluster(1, 3, 600, "equal", 1)
	members := []owner.Member{{Name: "a", Host: owner.HostKey("busy"), Zone: "z", Locality: owner.LocalityHost}, {Name: "b", Zone: "z", Locality: owner.LocalityHost}}
	w.view = owner.NewView(members...)
	for i := range w.targets {
		w.targets[i].Place = owner.NewPlace(owner.Location{Zone: "z", Host: []string{"busy", "busy", "other"}[i%3]})
	}
	if worst, _ := w.settleZones(t); worst < 1.33 || worst > 1.36 {
		t.Errorf("the load is %.2f; want the two thirds of the host on a, and the rest on b", worst)
	}
}
