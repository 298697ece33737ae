package sim

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// newPlacedWorld returns six settled nodes, and the time at which they settled.
func newPlacedWorld(seed uint64, l owner.Locality, shares bool) (*World, time.Duration) {
	c := healthyConfig(seed)
	c.Hosts = 12
	w := New(c)
	w.places.locality, w.places.shares = l, shares
	w.startCluster(6)
	w.Run(linger + listAll)
	return w, w.Now()
}

// restartAll replaces each node by one of the same name.
func (w *World) restartAll() {
	for _, n := range w.Alive() {
		n.Leave()
		w.Run(15 * time.Second)
		w.Start(n.Name)
		w.Run(50 * time.Second)
	}
}

// countFarTargets returns the number of targets that are further from their owner than a limit.
func (w *World) countFarTargets(limit owner.Distance) (far int) {
	view := w.viewOf(w.Alive()[0].roster)
	for i, name := range w.Owners() {
		if view.Distance(name, w.entries[i].Place) > limit {
			far++
		}
	}
	return far
}

// checkWatchers returns an error text unless each host has that many watchers.
func (w *World) checkWatchers(want int) string {
	for i, host := range w.places.hosts {
		if got := slices.DeleteFunc(w.Alive(), func(n *Node) bool { return !n.hasDiscovered(i) }); len(got) != want {
			return fmt.Sprintf("%s has %d watchers; want %d", host, len(got), want)
		}
	}
	return ""
}

func TestRolloutsOfALocalityMissAndDoubleNothing(t *testing.T) {
	playSeeds(t, budget{seeds: 4, divisor: 20}, func(seed uint64) string {
		w, settled := newPlacedWorld(seed, owner.LocalityOff, seed%2 == 0)
		for _, l := range []owner.Locality{owner.LocalityZone, owner.LocalityHost, owner.LocalityOff} {
			w.places.locality = l
			w.restartAll()
			across, offHost := w.countFarTargets(owner.SameZone), w.countFarTargets(owner.SameHost)
			if (across == 0) != (l != owner.LocalityOff) || (l == owner.LocalityHost && offHost != w.cfg.Keys/2) {
				return fmt.Sprintf("locality %s: %d targets across zones, %d off their hosts", l, across, offHost)
			}
		}
		return w.checkExactlyOnce(settled)
	})
}

func TestTheLossOfAZoneIsACrash(t *testing.T) {
	playSeeds(t, budget{seeds: 8, divisor: 8}, func(seed uint64) string {
		w, settled := newPlacedWorld(seed, owner.Locality(1+seed%2), false)
		w.Node(nodeName(1)).Vanish()
		w.Node(nodeName(4)).Vanish()
		w.Run(30 * time.Second)
		if across := w.countFarTargets(owner.SameZone); across != w.cfg.Keys/3 {
			return fmt.Sprintf("%d targets cross zones", across)
		}
		return w.checkCrashBounds(settled, 5*time.Second)
	})
}

func TestSharedDiscoveryMissesNothingInPlannedChanges(t *testing.T) {
	playSeeds(t, budget{seeds: 9, divisor: 8}, func(seed uint64) string {
		random := rand.New(rand.NewPCG(seed, 9))
		w, settled := newPlacedWorld(seed, owner.Locality(seed%3), true)
		for i := range 20 {
			switch serving := w.listServing(); random.IntN(3) {
			case 0:
				w.Start(nodeName(6 + i))
			case 1:
				for range min(2, len(serving)-4) {
					serving[random.IntN(len(serving))].Leave()
				}
			default:
				n := serving[random.IntN(len(serving))]
				host := random.IntN(w.cfg.Hosts)
				token := owner.Token{At: owner.HostKey(w.places.hosts[host]), Zone: []string{"", nameZone(host)}[min(seed%3, 1)]}
				n.roster.LendTokens(n.clock(), n.clock().Add(10*time.Second), []owner.Token{token}, nil)
			}
			w.runUpTo(random, 12*time.Second)
		}
		w.Run(time.Minute)
		return cmp.Or(w.checkExactlyOnce(settled), w.checkWatchers(2))
	})
}

func TestSharedDiscoveryIsSwitchedByReloadsWithoutAGap(t *testing.T) {
	playSeeds(t, budget{seeds: 6, divisor: 8}, func(seed uint64) string {
		random := rand.New(rand.NewPCG(seed, 9))
		w, settled := newPlacedWorld(seed, owner.Locality(seed%3), false)
		for _, watchers := range []int{2, 6, 2} {
			for _, n := range w.Alive() {
				n.SetSharing(watchers == 2)
				w.runUpTo(random, 4*time.Second)
			}
			w.Run(2 * time.Minute)
			if failure := w.checkWatchers(watchers); failure != "" {
				return failure
			}
		}
		return w.checkExactlyOnce(settled)
	})
}

// The nodes are rolled back to a configuration without shared discovery, and forward again.
func TestSharedDiscoveryIsRolledBackWithoutAGap(t *testing.T) {
	playSeeds(t, budget{seeds: 4, divisor: 20}, func(seed uint64) string {
		w, settled := newPlacedWorld(seed, owner.LocalityZone, true)
		w.places.shares = false
		w.restartAll()
		w.places.shares = true
		w.restartAll()
		return cmp.Or(w.checkExactlyOnce(settled), w.checkWatchers(2))
	})
}

func TestSharedDiscoverySurvivesCrashes(t *testing.T) {
	playSeeds(t, budget{seeds: 9, divisor: 8}, func(seed uint64) string {
		w, settled := newPlacedWorld(seed, owner.Locality(seed%3), true)
		for _, crash := range []func(*Node){(*Node).Kill, (*Node).Vanish, (*Node).Kill} {
			crash(w.Alive()[int(seed)%len(w.Alive())])
			w.Run(15 * time.Second)
		}
		w.Run(linger)
		return cmp.Or(w.checkCrashBounds(settled, 5*time.Second), w.checkWatchers(2))
	})
}

// The size is a tenth outside make long.
func TestAMillionTargetsAreDividedAmongThreeHundredNodes(t *testing.T) {
	t.Parallel()
	nodes := testenv.Pick(30, 300)
	targets := testenv.Pick(100_000, 1_000_000)
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	hosts, topology := newTopology(targets / 200)
	var members []owner.Member
	for i := range nodes {
		from := now.Add(-time.Hour)
		members = append(members, owner.Member{Name: nodeName(i), From: from, Zone: nameZone(i), Locality: owner.LocalityZone, Sharing: owner.Period{From: from}})
	}
	random := rand.New(rand.NewPCG(1, 1))
	costs := make([]balance.Cost, targets)
	onHost := map[string]int{}
	for i := range costs {
		host, series := hosts[random.IntN(len(hosts))], min(1e7/math.Pow(float64(i+1), 0.8), 50_000)
		costs[i] = balance.Cost{Key: owner.Key(random.Uint64()), Load: balance.Load{series, series / 30}, Place: owner.NewPlace(owner.Location{Host: host, IsPod: true})}
		onHost[host]++
	}
	o := balance.Settle(owner.NewView(members...).WithTopology(topology), now, costs, nil)
	now = now.Add(2 * time.Hour)
	listed := 0
	most := 0
	isListed := map[[2]string]bool{}
	for _, m := range members {
		count := 0
		for _, host := range new(owner.HostSelector).Select(now, owner.HostInput{Self: m.Name, View: o.View, Hosts: slices.Values(hosts)}).Hosts {
			count, isListed[[2]string{m.Name, host}] = count+onHost[host], true
		}
		listed, most = listed+count, max(most, count)
	}
	for _, c := range costs {
		m, _ := o.View.OwnerOf(owner.Locator{Key: c.Key, Place: c.Place}, now)
		if !isListed[[2]string{m.Name, c.Place.Location().Host}] || o.View.Distance(m.Name, c.Place) != owner.SameZone {
			t.Fatalf("%s owns a target at %+v that it does not list, or that is in another zone", m.Name, c.Place.Location())
		}
	}
	t.Logf("%d nodes list %d targets, at most %d each; load %.2f, and %.2f after %d plans", nodes, listed, most, o.Before, o.Worst, o.Plans)
	if listed != 2*targets || most > 4*targets/nodes || o.Worst > 1.15 {
		t.Errorf("want each target listed twice, %d on a node at most, and a load of 1.15 at most", 4*targets/nodes)
	}
}

// The survivor has to list most pods first, and then catches up with their slots.
func TestSharedDiscoveryCostsNoSlotWhenOwnerAndSuccessorCrash(t *testing.T) {
	playSeeds(t, budget{seeds: 3, divisor: 50}, func(seed uint64) string {
		w, settled := newPlacedWorld(seed, owner.LocalityOff, true)
		for _, n := range w.Alive()[1:] {
			n.Kill()
		}
		w.Run(30 * time.Second)

		if got := w.Tally(settled, settled+20*time.Second); got.Missed > 0 {
			return got.String()
		}
		return ""
	})
}
