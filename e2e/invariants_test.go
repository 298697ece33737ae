package e2e

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	// maxGap is the longest allowed time between two scrapes of a target whose node dies: one
	// interval, five seconds, and a margin for a shared machine.
	maxGap = slotInterval + 5*time.Second + 250*time.Millisecond

	// maxSilence is the longest time between two heartbeats of a live node.
	maxSilence = 2 * time.Second

	// mergeTimeout is how long nodes may take to form one cluster again.
	mergeTimeout = 30 * time.Second
)

// findOwnersAt returns the node that scraped each target last, up to at.
func (c *cluster) findOwnersAt(at time.Time) map[string]string {
	owners := map[string]string{}
	for n := range clusterTargets {
		for _, s := range c.fleet.Scrapes(n) {
			if !s.Time.After(at) {
				owners[s.Target] = s.By
			}
		}
	}
	return owners
}

// checkExactlyOnce fails the test unless every slot since from was served once and on time, and all
// scrapes were delivered.
func (c *cluster) checkExactlyOnce(from time.Time) {
	c.t.Helper()
	t := c.collectSlotStats(from, time.Now(), anyScrape)
	c.t.Log(t)
	c.checkNoSlots("missed", t.missed)
	c.checkNoSlots("doubled", t.doubled)
	c.checkNoSlots("late", t.late)
	if t.slots < clusterTargets {
		c.t.Error("there are fewer slots than targets")
	}
	c.checkNoStaleMarkers()
	c.checkDelivered()
}

// checkNoSlots fails the test unless slots is empty.
func (c *cluster) checkNoSlots(what string, slots []slot) {
	c.t.Helper()
	if len(slots) > 0 {
		c.t.Errorf("%d slots are %s:%s", len(slots), what, formatSlots(slots))
	}
	if slices.ContainsFunc(slots, slot.isDoubled) {
		forbidRepeat(c.t)
	}
}

// checkNoStaleMarkers fails the test if any series was marked stale.
func (c *cluster) checkNoStaleMarkers() {
	c.t.Helper()
	for name, points := range c.receiver.Series() {
		for _, p := range points {
			if p.Stale() {
				c.t.Errorf("active series were marked stale: %d times, e.g. %s at %s",
					c.receiver.Report().Stale, name, time.UnixMilli(p.T).Format("15:04:05.000"))
				return
			}
		}
	}
}

// checkDelivered waits until every scrape so far has arrived, and fails the test if one is lost or
// duplicated. Scrapes just before one of the crashes may be lost, or sent again after a restart.
func (c *cluster) checkDelivered(crashes ...time.Time) {
	c.t.Helper()
	var lost []testbed.Scrape
	now := time.Now()
	for end := now.Add(5 * time.Second); ; c.wait(100 * time.Millisecond) {
		all, _ := c.findLostScrapes(now)
		for range c.discarded {
			if len(all) > 0 && all[0].Time.Before(c.pausedBefore) {
				all = all[1:]
			}
		}

		lost = slices.DeleteFunc(all, func(s testbed.Scrape) bool {
			return slices.ContainsFunc(crashes, func(at time.Time) bool {
				return s.Time.After(at.Add(-commitLag)) && s.Time.Before(at.Add(slotEarly))
			})
		})
		if len(lost) == 0 || time.Now().After(end) {
			break
		}
	}
	if len(lost) > 0 {
		c.t.Errorf("%d scrapes were made and lost: %s", len(lost), describeScrapes(lost))
	}
	r := c.receiver.Report()
	c.t.Logf("%d scrapes arrived, %d again, %d out of order, lag of 99%%: %s", r.Scrapes, r.Duplicates, r.OutOfOrder, r.LagP99)
	if r.Duplicates > 0 && len(crashes) == 0 {
		c.t.Errorf("%d scrapes arrived twice", r.Duplicates)
	}
}

// checkFailover fails the test unless the death of victim at the given time affected only its own
// targets, each with at most one bad slot and a gap of at most maxGap. All later slots must be
// served once and on time.
func (c *cluster) checkFailover(victim string, at time.Time) {
	c.t.Helper()
	before, now := c.findOwnersAt(at), time.Now()
	t := c.collectSlotStats(at.Add(-slotInterval), now, anyScrape)
	c.t.Logf("%s had %d targets; %s", victim, countOwned(before, victim), t)
	if t.gap > maxGap {
		c.t.Errorf("%s was not scraped for %s", t.gapTarget, t.gap)
	}
	for target, n := range t.badSlots {
		if n > 1 {
			c.t.Errorf("%d slots of %s are late or missed", n, target)
		}
	}
	hit := func(s slot) bool { return before[s.target] == victim && s.at.Before(at.Add(maxGap)) }
	c.checkNoSlots("missed without a reason", slices.DeleteFunc(t.missed, hit))
	c.checkNoSlots("late without a reason", slices.DeleteFunc(t.late, hit))
	// The dead node may have served a slot after its last heartbeat.
	c.checkNoSlots("doubled without a reason", slices.DeleteFunc(t.doubled, func(s slot) bool {
		return hit(s) && s.at.After(at.Add(-maxSilence)) && len(s.scrapes) == 2 && s.scrapes[0].By == victim
	}))
	for target, node := range c.findOwnersAt(now) {
		if was := before[target]; was != node && was != victim && node != victim {
			c.t.Errorf("%s moved from %s to %s", target, was, node)
		}
	}
}

// countOwned returns how many targets a node has.
func countOwned(owners map[string]string, node string) (n int) {
	for _, ownerName := range owners {
		if ownerName == node {
			n++
		}
	}
	return n
}

// checkPartitionSide fails the test unless the nodes that ours selects served all targets during a
// partition, after the time needed to detect a death. In the first moment, while messages may still
// arrive, scrapes by the other side count too.
func (c *cluster) checkPartitionSide(what string, at, until time.Time, ours func(testbed.Scrape) bool) {
	c.t.Helper()
	t := c.collectSlotStats(at, until, func(s testbed.Scrape) bool {
		return s.Time.Before(at.Add(slotLate)) || ours(s)
	})
	c.t.Logf("%s: %s", what, t)
	if t.gap > maxGap {
		c.t.Errorf("%s: %s was not scraped for %s", what, t.gapTarget, t.gap)
	}
	c.checkSlotStats(what, c.collectSlotStats(at.Add(maxGap), until, ours))
}

// checkSlotStats fails the test unless each slot of t was served once, in time.
func (c *cluster) checkSlotStats(what string, t slotStats) {
	c.t.Helper()
	c.t.Logf("%s, settled: %s", what, t)
	c.checkNoSlots("missed by "+what, t.missed)
	c.checkNoSlots("doubled by "+what, t.doubled)
	c.checkNoSlots("late by "+what, t.late)
}

// checkMerge waits until a, b and c form one cluster again. It fails the test if they exceed
// mergeTimeout, a slot since from was missed, or a slot after the merge is not served exactly once.
func (c *cluster) checkMerge(from, restored time.Time) {
	c.t.Helper()
	c.waitUntil(mergeTimeout, "all nodes take part", func() bool { return c.hasConverged("a", "b", "c") })
	c.t.Logf("all nodes took part %s after the network was restored", time.Since(restored))
	c.wait(3 * slotInterval)
	t := c.collectSlotStats(from, time.Now(), anyScrape)
	c.t.Logf("all: %s", t)
	c.checkNoSlots("missed", t.missed)
	if took := t.lastDoubledAt.Sub(restored); took > mergeTimeout {
		c.t.Errorf("slots were doubled until %s after the network was restored", took)
		forbidRepeat(c.t)
	} else if took > 0 {
		c.t.Logf("slots were doubled until %s after the network was restored", took)
	}
	now := time.Now()
	c.checkSlotStats("all", c.collectSlotStats(now.Add(-2*slotInterval), now, anyScrape))
	c.checkNoStaleMarkers()
	c.checkDelivered()
}

// listScrapesBy returns the scrapes of a node after from.
func (c *cluster) listScrapesBy(node string, from time.Time) (served []testbed.Scrape) {
	for n := range clusterTargets {
		for _, s := range c.fleet.Scrapes(n) {
			if s.By == node && s.Time.After(from) {
				served = append(served, s)
			}
		}
	}
	return served
}
