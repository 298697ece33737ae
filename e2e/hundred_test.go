package e2e

import (
	"net/http"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A hundred nodes use half of two cores at rest, and all of them after each change. Scrapes may then be late,
// so they have the usual interval and timeout.
func TestAHundredNodesCostNoMoreEachAndMissNoSlot(t *testing.T) {
	testenv.RequireLong(t)
	c := newCluster(t, 100)
	c.interval = 15 * time.Second

	measure := func(nodes int) (cores, bytes float64) {
		for _, name := range nameNodes(nodes) {
			c.node(name).editConfig(`"5s"`, `"15s"`)
			c.node(name).editConfig(`"4s"`, `"10s"`)
		}
		c.startGradually(nameNodes(nodes))
		c.wait(time.Minute) // for the gossip about the joins

		cores, bytes = c.measureUsage(30 * time.Second)
		t.Logf("each of %d nodes: %.2f %% of a core, %.0f bytes a second", nodes, 100*cores, bytes)
		return cores, bytes
	}
	smallCores, smallBytes := measure(25)
	if cores, bytes := measure(100); cores > 1.25*smallCores || bytes > 1.25*smallBytes {
		t.Error("a node of 100 costs more than 1.25 times one of 25")
	}

	names := nameNodes(100)
	c.checkNothingMissed("a reload", func() {
		for _, name := range names {
			c.node(name).editConfig("10MiB", "11MiB")
			if status, body := c.node(name).getWithin(time.Minute, "/-/reload"); status != http.StatusOK {
				t.Errorf("reload %s: %d %s", name, status, body)
			}
		}
	})
	c.checkNothingMissed("an outage", func() {
		c.stopReceiver()
		c.wait(30 * time.Second)
		c.startReceiver()
	})
	c.checkNothingMissed("a rolling restart", func() {
		for batch := range slices.Chunk(names, 2) { // more would leave the other nodes no CPU time
			c.restartTogether(batch)
		}
	})
}

// checkNothingMissed fails the test unless each slot during and after an event is scraped and delivered.
func (c *cluster) checkNothingMissed(name string, event func()) {
	c.t.Helper()
	from := time.Now()
	event()
	c.wait(30 * time.Second)

	stats := c.collectSlotStats(from, time.Now(), anyScrape)
	c.t.Logf("%s: %s", name, stats)

	mayBeLate := func(s slot) bool { return time.Since(s.at) < c.interval }
	c.checkNoSlots("missed", slices.DeleteFunc(stats.missed, mayBeLate))

	end := time.Now()
	c.waitUntil(2*time.Minute, "all scrapes arrive", func() bool {
		c.wait(time.Second)
		lost, _ := c.findLostScrapes(end)
		return len(filterScrapes(lost, from, end)) == 0
	})
}

// restartTogether stops nodes at the same instant, and waits until their new processes are ready.
func (c *cluster) restartTogether(names []string) {
	c.t.Helper()
	for _, name := range names {
		c.node(name).signal(syscall.SIGTERM)
	}
	for _, name := range names {
		if code := c.node(name).awaitExit(30 * time.Second); code != 0 {
			c.t.Errorf("%s exited with code %d", name, code)
		}
		c.node(name).launch()
	}
	for _, name := range names {
		c.waitUntil(time.Minute, name+" is ready", func() bool {
			c.wait(500 * time.Millisecond)
			status, _ := c.node(name).get("/-/ready")
			return status == http.StatusOK
		})
	}
}
