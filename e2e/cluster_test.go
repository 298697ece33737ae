package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// No slot is missed or doubled when nodes join, alone or together.
func TestJoiningCostsNoSlot(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4)
	c.start("a")
	from := time.Now()
	c.wait(slotInterval)
	c.start("a", "b", "c")
	c.wait(slotInterval)
	c.start("a", "b", "c", "d")
	c.wait(2 * slotInterval)
	c.checkExactlyOnce(from)
	owners := c.findOwnersAt(time.Now())
	for _, name := range []string{"a", "b", "c", "d"} {
		if n := countOwned(owners, name); n < clusterTargets/4/2 {
			t.Errorf("%s has %d targets of %d", name, n, clusterTargets)
		}
	}
}

// On SIGTERM a node hands over its targets, drains its queue, and exits within the grace period of
// common supervisors.
func TestLeavingCostsNoSlot(t *testing.T) {
	c, from := startCluster(t, "a", "b", "c")
	stopped := time.Now()
	c.node("b").stop()
	if took := time.Since(stopped); took > 15*time.Second {
		t.Errorf("leaving took %s", took)
	}
	c.waitUntil(leadTime, "the others see it gone", func() bool { return c.hasConverged("a", "c") })
	c.wait(2 * slotInterval)
	c.checkExactlyOnce(from)
}

// Nodes join and leave while targets are scraped every second. The list of peers
// and the readiness follow each step.
func TestPlannedChangesCostNoSlotAtShortInterval(t *testing.T) {
	t.Parallel()
	const interval = time.Second
	c := &cluster{fixture: newFixture(t, testbed.FleetConfig{Targets: 60, Series: 10}), nodes: map[string]*divvy{}}
	paceStart(3)
	c.addrs = []string{c.host + ":22345", c.host + ":22346", c.host + ":22347"}
	for _, name := range []string{"a", "b", "c"} {
		c.node(name).configure(c.formatTimedConfig(interval, interval, "  clustering {\n    enabled = true\n  }\n", c.formatEndpoint(29009, "")))
	}
	a, b := c.node("a"), c.node("b")
	awaitPeers := func(d *divvy, want ...string) {
		t.Helper()
		c.waitUntil(leadTime, fmt.Sprint("the peers are ", want), func() bool { return slices.Equal(d.listPeers(), want) })
	}
	a.start()
	c.start("a", "b", "c")
	awaitPeers(b, "a participant", "b* participant", "c participant")
	c.awaitScrapes(3 * 60)

	stopping := time.Now()
	b.signal(syscall.SIGTERM)
	awaitPeers(a, "a* participant", "b terminating", "c participant")
	if status, _ := b.get("/-/ready"); status == http.StatusOK {
		t.Error("a node that leaves is ready")
	}
	if code, took := b.awaitExit(14*time.Second), time.Since(stopping); code != 0 || took < 4*time.Second {
		t.Errorf("leaving took %s and exited with code %d", took, code)
	}
	awaitPeers(a, "a* participant", "c participant")
	c.awaitScrapes(3 * 60)

	for n := range 60 {
		scrapes := c.fleet.Scrapes(n)
		for i := range scrapes[1:] {
			gap := scrapes[i+1].Time.Sub(scrapes[i].Time)
			if gap < interval/2 || gap > 3*interval/2 {
				t.Errorf("target %d: %s between scrapes %d and %d", n, gap, i+1, i+2)
			}
			if gap < interval/2 {
				forbidRepeat(t)
			}
		}
	}
	a.stop()
	c.node("c").stop()
	if lost := testbed.Check(c.fleet, c.receiver, time.Now()).Lost; len(lost) > 0 {
		t.Errorf("%d scrapes are lost: %s", len(lost), describeScrapes(lost))
	}
}

// All nodes are replaced one after the other.
func TestRollingRestartCostsNoSlot(t *testing.T) {
	names := []string{"a", "b", "c", "d", "e", "f", "g", "h"}[:*rolling]
	c, from := startCluster(t, names...)
	for _, name := range names {
		c.node(name).stop()
		c.node(name).start()
	}
	c.waitUntil(leadTime, "all nodes take part", func() bool { return c.hasConverged(names...) })
	c.wait(2 * slotInterval)
	c.checkExactlyOnce(from)
}

// Peers take over the targets of a killed node, which delivers its queue after a restart.
func TestKillCostsAtMostOneSlot(t *testing.T) {
	c, _ := startCluster(t, "a", "b", "c")
	at := c.node("b").kill()
	c.wait(3 * slotInterval)
	c.checkFailover("b", at)
	back := time.Now()
	c.node("b").start()
	c.wait(2 * slotInterval)
	c.checkNoSlots("doubled by coming back", c.collectSlotStats(back, time.Now(), anyScrape).doubled)
	c.checkFailover("b", at)
	c.checkNoStaleMarkers()
	c.checkDelivered(at)
}

// A node that restarts right after a crash is a new incarnation.
func TestRestartInPlaceCostsAtMostOneSlot(t *testing.T) {
	c, _ := startCluster(t, "a", "b", "c")
	at := c.node("b").kill()
	c.wait(time.Second)
	c.node("b").start()
	c.waitUntil(leadTime, "all nodes take part", func() bool { return c.hasConverged("a", "b", "c") })
	c.wait(2 * slotInterval)
	c.checkFailover("b", at)
	c.checkNoStaleMarkers()
	c.checkDelivered(at)
}

// Peers take over the targets of a paused node, which does not scrape again until it has rejoined.
// If they have not noticed a short pause, the node scrapes its own slots late.
func TestPausedNodeScrapesNoOldSlot(t *testing.T) {
	t.Parallel()
	f := func(d time.Duration) {
		t.Run(d.String(), func(t *testing.T) {
			c, _ := startCluster(t, "a", "b", "c")
			at := time.Now()
			c.node("b").signal(syscall.SIGSTOP)
			c.wait(d)
			woke := time.Now()
			c.node("b").signal(syscall.SIGCONT)
			c.waitUntil(mergeTimeout, "all nodes take part", func() bool { return c.hasConverged("a", "b", "c") })
			t.Logf("all nodes took part %s after waking", time.Since(woke))
			c.wait(2 * slotInterval)
			c.checkFailover("b", at)

			wasFoundDead := strings.Contains(c.node("a").readLogTail(), "a node is dead")
			if !wasFoundDead && d > leadTime {
				t.Error("the peers have not taken over")
			}
			for _, s := range c.listScrapesBy("b", woke) {
				if wasFoundDead && s.Time.Sub(woke) < leadTime/2 {
					t.Errorf("the woken node scraped %s after %s", s.Target, s.Time.Sub(woke))
				}
			}
			if d <= maxSilence || !wasFoundDead {
				c.checkNoSlots("doubled", c.collectSlotStats(at.Add(-slotInterval), time.Now(), anyScrape).doubled)
			}
			c.checkNoStaleMarkers()
			c.checkDelivered(at)
		})
	}
	f(1600 * time.Millisecond)
	f(2500 * time.Millisecond)
	f(*pause)
}

// A network partition creates two clusters, each of which scrapes all reachable targets. They merge
// when the partition ends. A node that receives messages but cannot send any is a cluster of its
// own.
func TestSplitNetworkScrapesSlotsOnBothSides(t *testing.T) {
	t.Parallel()
	f := func(name string, cuts ...[2]int) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newClusterIn(t, newNetwork(t, 3), 3)
			before := c.startAndWarmUp("a", "b", "c")
			at, restored := c.partitionNetwork(cuts...)
			c.checkPartitionSide("a and b", at, restored, func(s testbed.Scrape) bool { return s.By != "c" })
			c.checkPartitionSide("c", at, restored, func(s testbed.Scrape) bool { return s.By == "c" })
			c.checkMerge(before, restored)
		})
	}
	f("both ways", [2]int{0, 2}, [2]int{2, 0}, [2]int{1, 2}, [2]int{2, 1})
	f("one way", [2]int{2, 0}, [2]int{2, 1})
}

// The link between two nodes fails while a third node reaches both. No node is declared dead, and
// no slot is missed or doubled.
func TestOneBrokenLinkCostsNoSlot(t *testing.T) {
	t.Parallel()
	f := func(name string, cuts ...[2]int) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newClusterIn(t, newNetwork(t, 3), 3)
			before := c.startAndWarmUp("a", "b", "c")
			_, restored := c.partitionNetwork(cuts...)
			c.checkMerge(before, restored)
			c.checkExactlyOnce(before)
		})
	}
	f("one way", [2]int{0, 2})
	f("both ways", [2]int{0, 2}, [2]int{2, 0})
}
