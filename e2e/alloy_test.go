package e2e

import (
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// alloyDetectionTimeout is how long Alloy may take to remove a node that was killed just after
// another one left.
const alloyDetectionTimeout = 150 * time.Second

// alloyMoveTime is how long Alloy may take to move targets. Its changes have no effective time.
const alloyMoveTime = 10 * time.Second

// A cluster of Grafana Alloy is replaced node by node, with the same
// configuration and flags. Whenever it has settled, each target is scraped once
// in its interval, by one node.
func TestAlloyAndDivvyShareSlots(t *testing.T) {
	if *alloy == "" {
		t.Skip("needs Grafana Alloy's program: -alloy, or make long ALLOY=PROGRAM")
	}
	t.Parallel()
	c := newCluster(t, 4)
	for _, name := range []string{"a", "b"} {
		d := c.node(name)
		d.program = *alloy
		d.removeSecret()
		d.args = append(d.args, "--disable-reporting")
		d.start()
	}
	c.checkTargetsShared("a", "b")
	c.node("c").setSecret(openGossip)
	c.node("d").setSecret(openGossip)
	c.start("a", "b", "c", "d")
	c.checkTargetsShared("a", "b", "c", "d")
	c.node("a").signal(syscall.SIGTERM)
	c.checkTargetsShared("b", "c", "d")
	c.node("b").kill()
	c.checkTargetsShared("c", "d")
	c.checkNoStaleMarkers()
}

// checkTargetsShared waits until the nodes agree on the participants. Each target must then be
// scraped once in each of three intervals, by one of the named nodes.
func (c *cluster) checkTargetsShared(names ...string) {
	c.t.Helper()
	c.waitUntil(alloyDetectionTimeout, "all nodes take part", func() bool { return c.hasConverged(names...) })
	c.wait(alloyMoveTime)
	from := time.Now()
	c.wait(3 * slotInterval)
	load := map[string]int{}
	for n := range clusterTargets {
		seen := filterScrapes(c.fleet.Scrapes(n), from, from.Add(3*slotInterval-slotEarly))
		c.checkRegularScrapes(seen)
		if len(seen) > 0 {
			load[seen[0].By]++
		}
	}
	c.t.Logf("targets by node: %v", load)
	for _, name := range names {
		if load[name] == 0 {
			c.t.Errorf("%s has no target", name)
		}
	}
}

// checkRegularScrapes fails the test unless the scrapes of one target are an interval apart
// and made by one node.
func (c *cluster) checkRegularScrapes(seen []testbed.Scrape) {
	c.t.Helper()
	if len(seen) < 2 || len(seen) > 3 {
		c.t.Errorf("%d scrapes in three intervals: %v", len(seen), seen)
		return
	}
	for i, s := range seen[1:] {
		if gap := s.Time.Sub(seen[i].Time); s.By != seen[0].By || gap < slotInterval-slotLate || gap > slotInterval+slotLate {
			c.t.Errorf("%s was scraped by %s and %s after it by %s", s.Target, seen[i].By, gap, s.By)
		}
	}
}
