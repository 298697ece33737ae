package e2e

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/pyroscope"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A cluster is upgraded from a released build node by node, and then rolled back. Targets move
// between old and new nodes in both directions, and no scrape of metrics or profiles is missed or
// doubled.
func TestRollingUpgradeAndBackCostsNoSlot(t *testing.T) {
	forEachRelease(t, oldestPeer, upgradeAndRollBack)
}

// upgradeAndRollBack replaces the nodes of a release, and then restores them.
func upgradeAndRollBack(t *testing.T, old release) {
	c := newCluster(t, 2)
	server := pyroscope.New()
	listener := c.serve(c.host+":24040", server)
	t.Cleanup(func() { listener.Close() })
	list := c.runProfiled()
	names := []string{"a", "b"}
	for _, name := range names {
		metrics, err := os.ReadFile(c.node(name).path("config.alloy"))
		if err != nil {
			t.Fatal(err)
		}
		c.configureProfiles(name, list)
		profiles, err := os.ReadFile(c.node(name).path("config.alloy"))
		if err != nil {
			t.Fatal(err)
		}
		c.node(name).configure(string(metrics) + "\n" + string(profiles))
		c.node(name).program = old.program
		c.node(name).currentArgs = nil // default flags, as the old program has
	}
	from := c.startAndWarmUp(names...)
	for _, p := range list {
		p.initial = p.fetchState(t)
	}
	for _, program := range []string{"", old.program} {
		for _, name := range names {
			d := c.node(name)
			c.checkNoExpiredHolds(d)
			d.stop()
			d.program = program
			d.start()
			c.waitUntil(leadTime, "all nodes take part", func() bool { return c.hasConverged(names...) })
		}
		c.wait(slotInterval)
	}
	c.checkExactlyOnce(from)
	for _, name := range names {
		c.checkNoExpiredHolds(c.node(name))
		c.node(name).stop()
	}
	got := summariseProfiles(t, server.Pushes())
	for _, p := range list {
		c.checkMemory(p, p.fetchState(t), got[p.name+" memory"], time.Time{})
	}
}

// excuseDiscardedScrapes lets checkDelivered expect the scrapes that the nodes have reported as
// discarded so far. Starting dozens of nodes on two cores pauses some of them for seconds.
func (c *cluster) excuseDiscardedScrapes(names []string) {
	c.t.Helper()
	c.pausedBefore = time.Now()
	for _, name := range names {
		_, metrics := c.node(name).get("/metrics")
		for _, match := range discardedScrapes.FindAllStringSubmatch(metrics, -1) {
			n, _ := strconv.Atoi(match[1]) // it has only digits
			c.discarded += n
		}
	}
}

var discardedScrapes = regexp.MustCompile(`(?m)^divvy_scrape_slots_discarded_total\{.*\} (\d+)$`)

// Twenty nodes with default flags are restarted five at a time.
func TestRollingRestartOfTwentyNodesCostsNoSlot(t *testing.T) {
	restartInBatches(t, 20, *restarts)
}

// Fifty nodes that start at the same time form a cluster within a minute, and are restarted likewise.
func TestRollingRestartOfFiftyNodesCostsNoSlot(t *testing.T) { restartInBatches(t, 50, 1) }

func restartInBatches(t *testing.T, nodes, rounds int) {
	testenv.RequireLong(t)
	names := nameNodes(nodes)
	c := newCluster(t, len(names)) // not in parallel: the nodes use most of the machine
	launched := time.Now()
	for _, name := range names {
		c.node(name).currentArgs = nil
		c.node(name).launch()
	}
	awaitAll := func() {
		c.waitUntil(membershipTimeout, "all nodes take part", func() bool {
			c.wait(500 * time.Millisecond)
			return c.hasConverged(names...)
		})
	}
	awaitAll()
	t.Logf("%d nodes have formed a cluster after %s", nodes, time.Since(launched).Round(time.Second))
	if time.Since(launched) > time.Minute {
		t.Error("forming the cluster took more than a minute")
	}
	c.wait(slotInterval)
	c.excuseDiscardedScrapes(names)

	from, unordered := time.Now(), c.receiver.Report().OutOfOrder // the first nodes may each start alone
	for range rounds {
		for batch := range slices.Chunk(names, 5) {
			c.restartTogether(batch)
		}
	}
	awaitAll()
	c.wait(2 * slotInterval)
	c.checkExactlyOnce(from)
	if n := c.receiver.Report().OutOfOrder - unordered; n > 0 {
		t.Errorf("%d scrapes have arrived out of order since the cluster formed", n)
	}
}

// checkNoExpiredHolds fails the test if a node timed out waiting for the handover message from a
// target's previous owner.
func (c *cluster) checkNoExpiredHolds(d *divvy) {
	c.t.Helper()
	_, metrics := d.get("/metrics")
	_, rest, _ := strings.Cut(metrics, "\ndivvy_scrape_holds_expired_total{")
	line, _, _ := strings.Cut(rest, "\n")
	if _, value, _ := strings.Cut(line, "} "); value != "0" {
		c.t.Errorf("%s: holds that expired: %q", d.addr, line)
	}
}
