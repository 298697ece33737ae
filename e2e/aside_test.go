package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// takeoverTimeout is the time within which the targets of a faulty node get a healthy owner.
const takeoverTimeout = 90 * time.Second

func TestStaleDiscoveryCostsNoSlotAfterTheTakeover(t *testing.T) {
	c := newDiscoveringCluster(t, clusterTargets/2)
	c.listTargets("a", clusterTargets)
	c.listTargets("b", clusterTargets)
	from := c.awaitAside("c", `its discovery is stale or incomplete \(prometheus.scrape.fleet has 60 targets here, and most nodes have another list with 120\)`)
	c.checkReturn(from, func() { c.listTargets("c", clusterTargets) }, "a", "b", "c")
	c.checkExactlyOnce(from)
}

// The receiver is down while the node steps aside.
func TestEmptyDiscoveryDuringAnOutageCostsNoSlotAfterTheTakeover(t *testing.T) {
	c := newDiscoveringCluster(t, clusterTargets)
	c.listTargets("c", 0)
	c.wait(30 * time.Second)
	c.stopReceiver()
	from := c.awaitAside("c", `its discovery is stale or incomplete \(prometheus.scrape.fleet has 0 targets here`)
	c.startReceiver()
	c.checkReturn(from, func() { c.listTargets("c", clusterTargets) }, "a", "b", "c")
	c.awaitDelivery(time.Minute)
	c.checkSlotsAndSamples(from)
	c.checkDelivered()
}

// Node d runs a release.
func TestUnreachableTargetsCostNoSlotAfterTheTakeover(t *testing.T) {
	forEachRelease(t, oldestPeer, blockTargetsOfOneNode)
}

func blockTargetsOfOneNode(t *testing.T, old release) {
	c := newClusterIn(t, newNetwork(t, 4), 4)
	c.node("d").program = old.program
	c.startAndWarmUp("a", "b", "c", "d")
	_, port, _ := net.SplitHostPort(c.targets.Addr())
	unblock := c.net.blockPort(2, -1, port)
	c.checkTrials()
	from := c.awaitAside("c", `it cannot connect to targets that its peers reach \(8 attempts`)
	c.checkReturn(from, unblock, "a", "b", "c", "d")
	c.checkSlotsAndSamples(from)
}

// checkTrials tries a target of node c that is down. Only c must fail.
func (c *cluster) checkTrials() {
	c.t.Helper()
	var page targets.Page
	c.waitUntil(3*slotInterval, "a target of c is down", func() bool {
		_, body := c.node("c").get("/api/v0/fleet/targets?health=down&owner=c")
		return json.Unmarshal([]byte(body), &page) == nil && len(page.Targets) > 0
	})
	var trials []targets.Trial
	_, body := c.node("a").get(fmt.Sprintf("/api/v0/fleet/try?component=prometheus.scrape.fleet&key=%d", page.Targets[0].Key))
	check(c.t, json.Unmarshal([]byte(body), &trials))
	if len(trials) != 3 || trials[0].Node != "c" || trials[0].Err == "" || trials[2].Node != "a" || trials[2].Err != "" || trials[2].Bytes == 0 {
		c.t.Errorf("trials: %s", body)
	}
}

func TestUnreachableNodeDoublesNoSlotAfterItsFirstDeath(t *testing.T) {
	t.Parallel()
	c := newClusterIn(t, newNetwork(t, 3), 3)
	c.startAndWarmUp("a", "b", "c")
	unblockA, unblockB := c.net.blockPort(0, 2, "22345"), c.net.blockPort(1, 2, "22345")
	c.wait(maxGap + slotInterval)
	from := time.Now()
	c.awaitAside("c", "no peer can connect to its advertised address")
	c.checkReturn(from, func() { unblockA(); unblockB() }, "a", "b", "c")
	c.checkExactlyOnce(from)
	_, metrics := c.node("c").get("/metrics")
	if !regexp.MustCompile(`(?m)^divvy_cluster_false_deaths_total\S* [12]$`).MatchString(metrics) {
		t.Errorf("c was not found dead once by each peer at most: %s", c.node("c").grepLog("dead"))
	}
}

func TestFlappingNodeCostsNoSlotAfterTheSecondFlap(t *testing.T) {
	t.Parallel()
	c := newClusterIn(t, newNetwork(t, 3), 3)
	began := c.startAndWarmUp("a", "b", "c")
	flap := func() {
		replug := c.net.unplugNode(2)
		c.wait(5 * time.Second)
		replug()
		c.wait(2 * slotInterval)
	}
	flap()
	flap()
	from := c.awaitAside("c", "it has repeatedly lost contact with its peers")
	for range testenv.Pick(2, 3) {
		flap()
	}
	c.checkReturn(from, func() {}, "a", "b", "c")
	c.checkSlotsAndSamples(from)
	c.checkSampleGaps(began, maxGap)
}

// With advise, and with a fault that all nodes share, no slot changes its owner.
func TestNoSlotMovesForAdviceOrASharedFault(t *testing.T) {
	t.Parallel()
	c := newClusterIn(t, newNetwork(t, 3), 3)
	c.node("c").currentArgs = append(c.node("c").currentArgs, "--cluster.stand-aside=advise")
	c.startAndWarmUp("a", "b", "c")
	_, port, _ := net.SplitHostPort(c.targets.Addr())
	c.net.blockPort(2, -1, port)
	c.awaitProblem("c: it cannot connect to targets .*; it does not step aside because --cluster.stand-aside is advise")
	c.net.blockPort(0, -1, port)
	c.net.blockPort(1, -1, port)
	c.wait(testenv.Pick(45*time.Second, takeoverTimeout))
	for _, name := range []string{"a", "b", "c"} {
		if lines := c.node(name).grepLog("steps aside"); len(lines) > 0 || !c.hasConverged("a", "b", "c") {
			t.Errorf("%s has stepped aside: %s", name, lines)
		}
	}
}

// newDiscoveringCluster starts a, b and c with the same configuration. Each reads its targets from
// a file of its own, which lists the first n.
func newDiscoveringCluster(t *testing.T, n int) *cluster {
	t.Helper()
	t.Parallel()
	c := newCluster(t, 3)
	for _, name := range []string{"a", "b", "c"} {
		d := c.node(name)
		text, err := os.ReadFile(d.path("config.alloy"))
		check(t, err)
		config := regexp.MustCompile(`(?s)targets = \[.*?\n  \]`).ReplaceAllString(string(text), "targets = discovery.file.fleet.targets")
		d.configure(config + "discovery.file \"fleet\" {\n  files = [sys.env(\"TARGETS\")]\n}\n")
		d.env = append(d.env, "TARGETS="+d.path("targets.json"))
		c.listTargets(name, n)
	}
	c.startAndWarmUp("a", "b", "c")
	return c
}

// listTargets makes the discovery of a node return the first n targets.
func (c *cluster) listTargets(name string, n int) {
	c.t.Helper()
	d := c.node(name)
	list, err := json.Marshal(c.fleet.Groups(c.targets.Addr())[:n])
	check(c.t, err)
	check(c.t, os.WriteFile(d.path("targets.tmp"), list, 0o644))
	check(c.t, os.Rename(d.path("targets.tmp"), d.path("targets.json")))
}

// awaitProblem waits until the status of the fleet, at node a, has a problem that matches pattern.
func (c *cluster) awaitProblem(pattern string) {
	c.t.Helper()
	c.waitUntil(takeoverTimeout, "the status matches "+pattern, func() bool {
		var f fleet.Status
		_, body := c.node("a").get("/api/v0/fleet/status")
		c.wait(time.Second)
		return json.Unmarshal([]byte(body), &f) == nil && slices.ContainsFunc(f.Verdict, regexp.MustCompile(pattern).MatchString)
	})
}

// awaitAside returns the time at which a node has stepped aside for a reason, which the status
// must name. The node must stay ready.
func (c *cluster) awaitAside(name, reason string) time.Time {
	c.t.Helper()
	began, d := time.Now(), c.node(name)
	c.waitUntil(takeoverTimeout, name+" stands aside", func() bool {
		c.wait(250 * time.Millisecond)
		return d.readReport().Stage == "aside"
	})
	at := d.readReport().AsideAt
	c.t.Logf("%s stepped aside after %s", name, at.Sub(began).Round(time.Second))
	c.awaitProblem(name + `\b.*stands aside because ` + reason)
	if code, text := d.get("/-/ready"); code != http.StatusOK {
		c.t.Errorf("%s is not ready: %s", name, text)
	}
	return at
}

// checkReturn lets the cluster serve for some intervals. In make long it then repairs the faulty
// node, which must return and stay ready throughout.
func (c *cluster) checkReturn(from time.Time, repair func(), names ...string) {
	c.t.Helper()
	c.wait(time.Until(from.Add(3 * slotInterval)))
	if testenv.Pick(true, false) {
		return
	}
	repair()
	c.waitUntil(2*time.Minute, strings.Join(names, ", ")+" take part", func() bool {
		if code, text := c.node("c").get("/-/ready"); code != http.StatusOK {
			c.t.Errorf("c is not ready: %s", text)
		}
		c.wait(250 * time.Millisecond)
		return c.hasConverged(names...)
	})
	c.wait(3 * slotInterval)
}

// checkSlotsAndSamples fails the test unless each slot since from has one scrape, and a successful
// one at the receiver.
func (c *cluster) checkSlotsAndSamples(from time.Time) {
	c.t.Helper()
	c.checkSlotStats("all", c.collectSlotStats(from, time.Now(), anyScrape))
	c.checkSampleGaps(from, slotInterval+slotLate)
	for target, times := range c.listDownTimes() {
		// A scrape that begins a few milliseconds late has that time in place of its slot's.
		last := slices.MaxFunc(times, time.Time.Compare).Truncate(owner.Tick(slotInterval))
		if last.After(from) {
			c.t.Errorf("%s has up = 0 at %s, after the takeover at %s", target, last, from)
		}
	}
}

// checkSampleGaps fails the test if the receiver lacks up = 1 of a target for longer than limit.
func (c *cluster) checkSampleGaps(from time.Time, limit time.Duration) {
	c.t.Helper()
	end, up := time.Now().Add(-2*slotLate), c.listUpSamples()
	if len(up) != clusterTargets {
		c.t.Errorf("the receiver has %d targets", len(up))
	}
	for target, points := range up {
		times := []int64{from.UnixMilli(), end.UnixMilli()}
		for _, p := range points {
			if p.V == 1 && p.T > from.UnixMilli() {
				times = append(times, p.T)
			}
		}
		slices.Sort(times)
		for i := 1; i < len(times); i++ {
			if gap := time.Duration(times[i]-times[i-1]) * time.Millisecond; gap > limit {
				c.t.Errorf("%s has no sample for %s before %s", target, gap, time.UnixMilli(times[i]))
			}
		}
	}
}
