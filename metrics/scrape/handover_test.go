package scrape

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
)

const interval = 10 * time.Second

func TestPlannedChangesServeEverySlotOnce(t *testing.T) {
	runCluster(t, 60, func(c *testCluster) {
		start := time.Now()
		c.join("d")
		time.Sleep(12 * time.Second)
		c.leave("a")
		time.Sleep(3 * time.Second)
		c.join("e")
		c.leave("d")
		time.Sleep(4 * time.Second)
		c.join("a") // rejoins while the others still have state about it
		c.leave("b")
		time.Sleep(40 * time.Second)
		c.expectEverySlotOnce(start, time.Now().Add(-time.Second))
		if late := c.sumMetric("divvy_scrape_slots_late_total") + c.sumMetric("divvy_scrape_slots_missed_total"); late > 0 {
			t.Errorf("%v slots late or missed", late)
		}
		if moved := c.sumMetric("prometheus_scrape_targets_moved_total"); moved < 25 {
			t.Errorf("%v targets moved", moved)
		}
		if owned := c.sumMetric("prometheus_scrape_targets_gauge"); owned != 60 {
			t.Errorf("%v targets owned; want 60", owned)
		}
	})
}

func TestTemporaryWithdrawalServesEverySlotOnce(t *testing.T) {
	runCluster(t, 30, func(c *testCluster) {
		start := time.Now()
		c.members["b"] = owner.Member{Name: "b", Until: start.Round(0).Add(leadTime)}
		c.publishView()
		time.Sleep(2 * time.Minute)
		c.members["b again"] = owner.Member{Name: "b", From: time.Now().Round(0).Add(leadTime)}
		c.publishView()
		time.Sleep(4 * interval)
		c.expectEverySlotOnce(start, time.Now().Add(-time.Second))
		if moved, expired := c.sumMetric("prometheus_scrape_targets_moved_total"), c.sumMetric("divvy_scrape_holds_expired_total"); moved == 0 || expired > 0 {
			t.Errorf("%v targets moved, %v holds expired", moved, expired)
		}
	})
}

// The total rate of served slots equals the shared rate that each node reports. Monitoring can
// compare the two to detect missed or duplicate slots.
func TestSharedSlotRateEqualsServedRate(t *testing.T) {
	runCluster(t, 40, func(c *testCluster) {
		before := c.sumMetric("divvy_scrape_slots_served_total")
		time.Sleep(10 * interval)
		served := c.sumMetric("divvy_scrape_slots_served_total") - before
		shared := c.sumMetric("divvy_scrape_slots_shared_per_second") / 3 // each node reports the same value
		if want := shared * (10 * interval).Seconds(); math.Abs(served-want) > 1e-6 || served != 400 {
			t.Errorf("%v slots served; want %v", served, want)
		}
	})
}

func TestRandomPlannedChangesServeEverySlotOnce(t *testing.T) {
	for seed := range uint64(4) {
		runCluster(t, 20, func(c *testCluster) {
			r := rand.New(rand.NewPCG(seed, 5))
			start, serial := time.Now(), 0
			for range 12 {
				names := []string{}
				for name := range c.nodes {
					names = append(names, name)
				}
				slices.Sort(names)
				if len(names) < 2 || (len(names) < 6 && r.IntN(2) == 0) {
					serial++
					c.join(fmt.Sprintf("n%d", serial))
				} else {
					c.leave(names[r.IntN(len(names))])
				}
				time.Sleep(time.Duration(r.IntN(15000)) * time.Millisecond)
			}
			time.Sleep(30 * time.Second)
			c.expectEverySlotOnce(start, time.Now().Add(-time.Second))
			if c.t.Failed() {
				t.Errorf("seed %d", seed)
			}
		})
	}
}

func TestCrashLeavesOneLateSlotAndNoMarker(t *testing.T) {
	runCluster(t, 60, func(c *testCluster) {
		start := time.Now()
		const known = 4 * time.Second
		var orphans []string
		for _, h := range c.hosts {
			if c.nextOwner(h) == "b" {
				orphans = append(orphans, h)
			}
		}
		c.crash("b", known)
		time.Sleep(40 * time.Second)
		caught := 0
		for _, h := range c.hosts {
			late, last := 0, start.UnixMilli()
			key := owner.TargetKey(makeTargets(h)[0])
			for _, p := range c.points(h, "up") {
				if p.ms < start.UnixMilli() {
					last = p.ms
					continue
				}
				if p.ms != owner.Slot(key, interval, time.UnixMilli(p.ms)).UnixMilli() {
					late++
				}
				if hole := p.ms - last; hole > (interval + 5*time.Second).Milliseconds() {
					t.Errorf("%s: a hole of %d ms", h, hole)
				}
				last = p.ms
			}
			caught += late
			if late > 1 || (late > 0 && !slices.Contains(orphans, h)) {
				t.Errorf("%s: %d late slots", h, late)
			}
		}
		if n := c.sumMetric("divvy_scrape_slots_caught_up_total"); int(n) != caught || caught == 0 {
			t.Errorf("%v caught up; counted %d", n, caught)
		}
		c.expectNoMarkers()
	})
}

func TestBothSidesOfPartitionScrapeAllTargets(t *testing.T) {
	runCluster(t, 40, func(c *testCluster) {
		cut := time.Now().Round(0)
		all := map[string]owner.Member{}
		time.Sleep(3 * time.Second)
		maps.Copy(all, c.members)
		gone := func(names ...string) {
			for name, m := range all {
				c.members[name] = m
				if slices.Contains(names, name) {
					m.Until = cut
					c.members[name] = m
				}
			}
		}
		gone("b", "c")
		c.publishView("a")
		gone("a")
		c.publishView("b", "c")
		time.Sleep(60 * time.Second)
		for _, h := range c.hosts {
			sides := map[bool]int{}
			for _, p := range c.points(h, "up") {
				if at := time.UnixMilli(p.ms); at.After(cut.Add(20 * time.Second)) {
					sides[p.node == "a"]++
				}
			}
			if sides[true] < 4 || sides[false] < 4 {
				t.Errorf("%s: served %v times by the sides", h, sides)
			}
		}
		gone()
		c.publishView("b")
		time.Sleep(2 * time.Second)
		c.publishView()
		healed := time.Now()
		time.Sleep(40 * time.Second)
		c.expectEverySlotOnce(healed, time.Now().Add(-time.Second))
		if n := c.sumMetric("divvy_scrape_slots_caught_up_total"); n > 60 {
			t.Errorf("%v slots were caught up", n)
		}
	})
}

// The old owner marks the series of a target that dies while it moves, at the time of the new
// owner's first slot; the report series continue.
func TestTargetThatDiesInItsMoveIsMarkedOnce(t *testing.T) {
	runCluster(t, 40, func(c *testCluster) {
		before := map[string]string{}
		for _, h := range c.hosts {
			before[h] = c.nextOwner(h)
		}
		c.join("d")
		moved := 0
		for _, h := range c.hosts {
			c.failHost(h)
		}
		time.Sleep(60 * time.Second)
		for _, h := range c.hosts {
			if c.nextOwner(h) == "d" {
				moved++
			}
			ups := c.points(h, "up")
			first := slices.IndexFunc(ups, func(p point) bool { return p.value == "0" })
			for _, series := range []string{"x", "y"} {
				m := c.markers(h, series)
				if len(m) != 1 || m[0].ms != ups[first].ms || m[0].node != before[h] {
					t.Errorf("%s, of %s, then %s, down %s: %s is marked %v", h, before[h], c.nextOwner(h), ups[first], series, m)
				}
			}
			if m := c.markers(h, "up"); len(m) > 0 {
				t.Errorf("%s: up is marked: %v", h, m)
			}
		}
		if moved < 3 {
			t.Errorf("%d targets moved", moved)
		}
	})
}

// A node that withdrew and returns has an outdated scrape cache, so the node that served meanwhile
// marks the series.
func TestTargetThatDiesOnItsWayBackIsMarkedOnce(t *testing.T) {
	runCluster(t, 30, func(c *testCluster) {
		delete(c.members, "b")
		c.publishView()
		time.Sleep(12 * time.Second)
		c.members["b"] = owner.Member{Name: "b", From: time.Now().Round(0).Add(leadTime)}
		c.publishView()
		time.Sleep(leadTime)
		for _, h := range c.hosts {
			c.failHost(h)
		}
		time.Sleep(40 * time.Second)
		for _, h := range c.hosts {
			if m := c.markers(h, "x"); len(m) != 1 {
				t.Errorf("%s of %s: x is marked %v", h, c.nextOwner(h), m)
			}
		}
	})
}

// A target vanishes from the lists while it moves, from each at another time:
// one set of markers, and no sample after it.
func TestTargetThatVanishesInItsMoveIsMarkedOnce(t *testing.T) {
	for seed := range uint64(18) {
		runCluster(t, 12, func(c *testCluster) {
			r := rand.New(rand.NewPCG(seed, 6))
			from := time.Now().Round(0).Add(leadTime)
			c.members["d"] = owner.Member{Name: "d", From: from}
			c.startNode("d")
			c.publishView()
			base := time.Duration(r.IntN(15000)) * time.Millisecond
			spread := []int{1, 500, 8000}[seed%3]
			for _, p := range c.nodes {
				c.wg.Go(func() {
					time.Sleep(base + time.Duration(rand.IntN(spread))*time.Millisecond)
					p.pool.SetTargets(nil)
				})
			}
			time.Sleep(60 * time.Second)
			for _, h := range c.hosts {
				for _, series := range []string{"x", "y", "up", "scrape_series_added"} {
					points := c.points(h, series)
					m := c.markers(h, series)
					if len(m) != 1 || points[len(points)-1] != m[0] {
						t.Errorf("seed %d, %s, now of %s: %s is marked %v; ends with %v", seed, h, c.nextOwner(h), series, m, points[max(len(points)-4, 0):])
					}
				}
			}
			for _, p := range c.nodes {
				if held := p.sink.heldSeries(); len(held) > 0 {
					t.Errorf("seed %d: %s holds %v", seed, p.name, held)
				}
			}
		})
	}
}

// A target that vanishes while its node is about to leave is marked by that node before it stops,
// because no other node has its series.
func TestTargetThatVanishesWhileItsNodeLeavesIsMarkedOnce(t *testing.T) {
	for seed := range uint64(6) {
		runCluster(t, 12, func(c *testCluster) {
			before := map[string]string{}
			for _, h := range c.hosts {
				before[h] = c.nextOwner(h)
			}
			after := time.Duration(rand.New(rand.NewPCG(seed, 7)).Int64N(int64(leadTime)))
			for _, p := range c.nodes {
				c.wg.Go(func() {
					time.Sleep(after)
					p.pool.SetTargets(nil)
				})
			}
			c.leave("a")
			time.Sleep(40 * time.Second)
			for _, h := range c.hosts {
				for _, series := range []string{"x", "up"} {
					points := c.points(h, series)
					m := c.markers(h, series)
					if len(m) != 1 || points[len(points)-1] != m[0] || m[0].node != before[h] {
						t.Errorf("seed %d, %s of %s: %s is marked %v; ends with %v", seed, h, before[h], series, m, points[max(len(points)-4, 0):])
					}
				}
			}
		})
	}
}

// A target that returns within two intervals keeps its scrape cache; one that stays away is
// released.
func TestScrapeCacheIsKeptForTwoIntervals(t *testing.T) {
	runCluster(t, 30, func(c *testCluster) {
		c.join("d")
		time.Sleep(8 * time.Second)
		c.leave("d")
		time.Sleep(25 * time.Second)
		for _, h := range c.hosts {
			added := c.points(h, "scrape_series_added")
			if n := slices.IndexFunc(added[1:], func(p point) bool { return p.value != "0" && p.node != "d" }); n >= 0 {
				t.Errorf("%s: series were new: %v", h, added)
			}
		}
		c.expectNoMarkers()
		total := 0
		c.join("e")
		time.Sleep(12 * time.Second)
		for _, p := range c.nodes {
			total += len(p.sink.heldSeries())
		}
		if total <= 30*7 {
			t.Errorf("%d series held shortly after a move; the old owners hold nothing", total)
		}
		time.Sleep(25 * time.Second)
		total = 0
		for _, p := range c.nodes {
			total += len(p.sink.heldSeries())
		}
		if total != 30*7 {
			t.Errorf("%d series held; want %d", total, 30*7)
		}
	})
}

// A node that is missing from its own View serves no slots; its targets get new owners.
func TestFencedNodeServesNothing(t *testing.T) {
	runCluster(t, 30, func(c *testCluster) {
		m := c.members["b"]
		delete(c.members, "b")
		c.publishView()
		synctest.Wait()
		fenced := time.Now()
		time.Sleep(30 * time.Second)
		from := fenced.Add(2 * interval)
		c.expectEverySlotOnce(fenced, time.Now().Add(-time.Second))
		if owned := c.sumMetric("prometheus_scrape_targets_gauge"); owned != 30 {
			t.Errorf("%v targets owned; want 30", owned)
		}
		m.From = time.Now().Round(0).Add(leadTime)
		c.members["b"] = m
		c.publishView()
		time.Sleep(40 * time.Second)
		c.expectEverySlotOnce(from, time.Now().Add(-time.Second))
	})
}

// A scrape that ends long after its slot, because the process was suspended, is discarded if
// another node may have served the slot meanwhile.
func TestOverdueScrapeIsDiscarded(t *testing.T) {
	f := func(shared, hasRejoined bool) {
		runCluster(t, 1, func(c *testCluster) {
			for _, name := range []string{"a", "b", "c"} {
				if c.nextOwner("h0:80") != name {
					c.kill(name)
					delete(c.members, name)
				}
			}
			if shared {
				c.members["z"] = owner.Member{Name: "z", Until: time.Unix(0, 0)}
			}
			c.publishView()
			time.Sleep(interval)
			p := c.node(c.nextOwner("h0:80"))
			before := len(c.points("h0:80", "up"))
			var walks []*scrapecache.Walk
			for range cap(p.pool.commons.walks) { // blocks the processing of all pages
				walks = append(walks, <-p.pool.commons.walks)
			}
			time.Sleep(interval + 7*time.Second)
			if name := c.nextOwner("h0:80"); hasRejoined {
				c.members[name] = owner.Member{Name: name, From: time.Now()}
				c.publishView()
			}
			for _, w := range walks {
				p.pool.commons.walks <- w
			}
			synctest.Wait()
			kept, discarded := len(c.points("h0:80", "up"))-before, c.sumMetric("divvy_scrape_slots_discarded_total")
			time.Sleep(3 * interval)
			c.expectNoMarkers()
			if hasRejoined != (discarded > 0) || hasRejoined != (kept == 0) {
				t.Errorf("shared %t, rejoined %t: %d scrapes kept, %v discarded", shared, hasRejoined, kept, discarded)
			}
		})
	}
	f(true, true)
	f(true, false)
	f(false, false)
}

// encodeMessage returns a payload with one message.
func encodeMessage(kind handover.Kind, slot time.Time, key owner.Key) []byte {
	return handover.Encode([]handover.Message{{Kind: kind, Slot: slot, Key: key}})
}

func TestInvalidMessagesAreIgnored(t *testing.T) {
	runCluster(t, 20, func(c *testCluster) {
		start := time.Now()
		c.join("d")
		time.Sleep(11 * time.Second)
		for name, p := range c.nodes {
			for _, h := range c.hosts {
				key := owner.TargetKey(makeTargets(h)[0])
				slot := owner.Slot(key, interval, time.Now().Round(0))
				p.pool.ReceiveMessage("stranger", encodeMessage(handover.Failed, slot, key))
				p.pool.ReceiveMessage(name, encodeMessage(handover.Vanished, slot, key))
				p.pool.ReceiveMessage("d", encodeMessage(handover.Vanished, slot.AddDate(0, 0, -1), key))
				p.pool.ReceiveMessage("d", encodeMessage(handover.Vanished, slot.AddDate(1e6, 0, 0), key+1))
			}
			p.pool.ReceiveMessage("d", []byte("rubbish"))
		}
		time.Sleep(20 * time.Second)
		c.expectEverySlotOnce(start, time.Now().Add(-time.Second))
	})
}

// Targets with equal labels may end at the same moment, while each checks whether another one
// continues.
func TestTwinsThatEndTogetherAreMarkedOnce(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		var twins []telemetry.Target
		for i := range 50 {
			host := fmt.Sprintf("h%d:80", i)
			r.serveText(host, "x 1\n")
			twins = append(twins, labels.FromStrings("__address__", host, "instance", "one"))
		}
		r.pool.SetTargets(twins)
		r.nextInterval()
		p := r.pool
		var walks []*scrapecache.Walk
		for range cap(p.commons.walks) { // so that all begin before one is done
			walks = append(walks, <-p.commons.walks)
		}
		p.mu.Lock()
		for _, t := range p.active.byKey {
			p.handovers.driver.Apply(t, t.custody.Answered(time.Now().Add(time.Second), handover.Vanished))
		}
		p.mu.Unlock()
		for range 1000 {
			runtime.Gosched()
		}
		for _, w := range walks {
			p.commons.walks <- w
		}
		synctest.Wait()
		marked := 0
		for _, batch := range r.sink.drainLines() {
			marked += strings.Count(batch, "stale")
		}
		if marked != 1 {
			t.Errorf("x is marked %d times", marked)
		}
	})
}

// A message to a stopped pool must not start work, because Run no longer waits for it.
func TestStoppedPoolIgnoresMessages(t *testing.T) {
	runCluster(t, 20, func(c *testCluster) {
		pool := c.node("a").pool
		c.leave("a")
		remembered := 0
		for _, h := range c.hosts {
			key := owner.TargetKey(makeTargets(h)[0])
			if x := pool.active.byKey[key]; x == nil || x.custody.Stage() == handover.Away {
				continue
			}
			remembered++
			slot := owner.NextSlot(key, interval, time.Now().Round(0))
			pool.ReceiveMessage(c.nextOwner(h), encodeMessage(handover.Vanished, slot, key))
			if pool.active.byKey[key].custody.Stage() == handover.Away {
				t.Errorf("the stopped pool handled the removal of %s", h)
			}
		}
		if remembered == 0 {
			t.Error("a has served nothing")
		}
		time.Sleep(interval)
	})
}

// The new owner holds its first samples only for holdTime. Later ones of the old owner would be rejected, or
// would make the receiver reject those of the new owner.
func TestStarvedNodeSkipsTheScrapesThatTheNewOwnerHasOvertaken(t *testing.T) {
	f := func(afterMove time.Duration, wantKept int) {
		runCluster(t, 1, func(c *testCluster) {
			name := c.nextOwner("h0:80")
			key := owner.TargetKey(makeTargets("h0:80")[0])
			lastSlot := owner.NextSlot(key, interval, time.Now().Round(0))
			before := len(c.points("h0:80", "up"))

			var walks []*scrapecache.Walk
			pool := c.node(name).pool
			for range cap(pool.commons.walks) { // blocks the processing of all pages
				walks = append(walks, <-pool.commons.walks)
			}

			time.Sleep(time.Until(lastSlot))
			c.join(findNewOwner(c, key))
			time.Sleep(time.Until(lastSlot.Add(interval + afterMove)))
			for _, w := range walks {
				pool.commons.walks <- w
			}
			time.Sleep(time.Second)

			points := c.points("h0:80", "up")[before:]
			missed := c.sumMetric("divvy_scrape_slots_missed_total")
			if len(points) != wantKept || int(missed) != 2-wantKept {
				t.Errorf("after %s, %d scrapes were kept and %v missed; want %d of 2", afterMove, len(points), missed, wantKept)
			}
			c.expectNoMarkers()
		})
	}

	f(time.Second/2, 2)
	f(holdTime+time.Second, 1)
}

// findNewOwner returns the name of a node that would own the key if it joined.
func findNewOwner(c *testCluster, key owner.Key) string {
	for i := 0; ; i++ {
		candidate := owner.Member{Name: fmt.Sprint("n", i)}
		view := owner.NewView(append(slices.Collect(maps.Values(c.members)), candidate)...)
		if m, _ := view.Owner(key, time.Now()); m.Name == candidate.Name {
			return m.Name
		}
	}
}
