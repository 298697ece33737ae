package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/testkit/testbed"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// pauseInTurn pauses each node once in each period, and returns after that many rounds.
func (c *cluster) pauseInTurn(names []string, pause, period time.Duration, rounds int) {
	var wg sync.WaitGroup
	for i, name := range names {
		process := c.node(name).cmd.Process
		wg.Go(func() {
			time.Sleep(period * time.Duration(i) / time.Duration(len(names)))
			for range rounds {
				_ = process.Signal(syscall.SIGSTOP) // the slots show it if the process has ended
				time.Sleep(pause)
				_ = process.Signal(syscall.SIGCONT)
				time.Sleep(period - pause)
			}
		})
	}
	wg.Wait()
}

// listProblemCodes returns the codes in the status of a node, or false if it does not respond.
func (d *divvy) listProblemCodes() (codes []condition.Code, ok bool) {
	var f fleet.Status
	_, body := d.get("/api/v0/fleet/status")
	if err := json.Unmarshal([]byte(body), &f); err != nil {
		return nil, false
	}

	for _, p := range f.Problems {
		codes = append(codes, p.Code)
	}
	return codes, true
}

// As on overloaded hosts, each node is paused for 1.5 seconds of every five.
func TestPausesOfAllNodesCostNoSlot(t *testing.T) {
	names := nameNodes(3)
	c, from := startCluster(t, names...)
	c.pauseInTurn(names, 1500*time.Millisecond, 5*time.Second, 3)

	stats := c.collectSlotStats(from, time.Now(), anyScrape)
	t.Log(stats)
	c.checkNoSlots("missed", stats.missed)
	c.checkDelivered()

	if codes, _ := c.node("a").listProblemCodes(); !slices.Equal(codes, []condition.Code{condition.CPUShortage}) {
		t.Errorf("the status has the problems %v; want only the shortage of CPU time", codes)
	}
}

func TestStarvedClustersStoreTheirSlotsInPrometheus(t *testing.T) {
	testenv.RequireLong(t)
	f := func(nodes int, pause, period time.Duration) {
		t.Run(fmt.Sprint(nodes, " nodes ", pause, " of ", period), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, nodes)
			names := nameNodes(nodes)
			prometheus := newPrometheus(&logFixture{fixture: c.fixture, divvy: c.newDivvy()})
			for _, name := range names {
				c.node(name).editConfig(":29009", ":29090")
			}
			c.startGradually(names)

			from := time.Now()
			c.pauseInTurn(names, pause, period, int(time.Minute/period))
			c.wait(time.Until(from.Add(100 * time.Second)))

			const window = 30 * time.Second
			for end := from.Add(window); end.Before(time.Now()); end = end.Add(window) {
				stored := fmt.Sprintf("count_over_time(testbed_scrapes_total[30s] @ %s)", formatUnixTime(end))
				share := fmt.Sprintf("sum(clamp_max(%s / %d, 1)) / %d", stored, window/slotInterval, clusterTargets)

				t.Logf("share of the samples until %s: %s", end.Sub(from), prometheus.query(share))
				if len(prometheus.query(share+" >= 0.9")) == 0 {
					t.Error("want at least 0.9")
				}
			}

			last := c.collectSlotStats(time.Now().Add(-3*slotInterval), time.Now(), anyScrape)
			c.checkNoSlots("missed", last.missed)
			c.checkNoSlots("doubled", last.doubled)
		})
	}

	f(3, 1500*time.Millisecond, 5*time.Second)
	f(3, 3*time.Second, 6*time.Second)
	f(20, 3*time.Second, 6*time.Second)
}

// editConfig replaces a text in the configuration file.
func (d *divvy) editConfig(before, after string) {
	d.fx.t.Helper()
	text, err := os.ReadFile(d.path("config.alloy"))
	check(d.fx.t, err)
	d.configure(strings.Replace(string(text), before, after, 1))
}

// startGradually starts two new nodes a second, and waits until all nodes converge.
func (c *cluster) startGradually(names []string) {
	c.t.Helper()
	for _, name := range names {
		if d := c.node(name); d.cmd == nil {
			d.launch()
			c.wait(500 * time.Millisecond)
		}
	}

	c.waitUntil(3*time.Minute, "all nodes take part", func() bool {
		c.wait(time.Second)
		return c.hasConverged(names...)
	})
}

// measureUsage returns the mean CPU time of the nodes in cores, and the bytes that each writes in a second.
func (c *cluster) measureUsage(period time.Duration) (cores, bytes float64) {
	c.t.Helper()
	read := func() (seconds, written float64) {
		for _, d := range c.nodes {
			process, err := procfs.NewProc(d.cmd.Process.Pid)
			check(c.t, err)
			stat, err := process.Stat()
			check(c.t, err)
			io, err := process.IO()
			check(c.t, err)

			seconds += stat.CPUTime()
			written += float64(io.WChar)
		}
		return seconds, written
	}

	secondsBefore, writtenBefore := read()
	c.wait(period)
	seconds, written := read()

	total := float64(len(c.nodes)) * period.Seconds()
	return (seconds - secondsBefore) / total, (written - writtenBefore) / total
}

// limitCPU puts the running process into a control group of version 1 or 2 with a quota.
func (d *divvy) limitCPU(cores float64) {
	t := d.fx.t
	t.Helper()

	root, quotaFile := "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us"
	if _, err := os.Stat(root); err != nil {
		root, quotaFile = "/sys/fs/cgroup", "cpu.max"
	}

	group, err := os.MkdirTemp(root, "divvy-test-")
	if err != nil {
		t.Skipf("needs a control group: %v", err)
	}
	t.Cleanup(func() {
		_ = d.cmd.Process.Kill() // the cleanup of a later limit may have ended it
		d.awaitExit(5 * time.Second)
		check(t, os.Remove(group))
	})

	const periodMicros = 100_000
	check(t, os.WriteFile(filepath.Join(group, quotaFile), fmt.Append(nil, int(cores*periodMicros)), 0))
	check(t, os.WriteFile(filepath.Join(group, "cgroup.procs"), fmt.Append(nil, d.cmd.Process.Pid), 0))
}

// heavyScrapeRate is the number of scrapes that are due from the nodes of startHeavyNodes in a second.
const heavyScrapeRate = 100 // 200 targets every 2 s

// startHeavyNodes starts five nodes with 1.6 million series, which they share or divide evenly. Membership costs
// each node about 0.003 cores, which would be a tenth of its limit with a million.
func startHeavyNodes(t *testing.T, isClustered bool) *cluster {
	names := nameNodes(5)
	c := newCluster(t, len(names))

	// The usual receiver keeps every sample.
	c.targets.Close()
	c.stopReceiver()
	c.fleet = testbed.NewFleet(testbed.FleetConfig{Targets: 200, Series: 8000, Gzip: true, Precompress: true})
	c.receiver = testbed.NewReceiver(testbed.ReceiverConfig{})
	c.targets = c.serve(c.host+":29100", c.fleet)
	c.startReceiver()

	// The nodes get their targets once all are ready, or the first would begin with the backlog of all.
	for _, name := range names {
		d := c.node(name)
		d.configure("")
		d.currentArgs = nil
		if !isClustered {
			d.args = nil
		}
		d.launch()
	}
	for _, d := range c.nodes {
		d.awaitReady()
	}

	for i, name := range names {
		config := c.formatTimedConfig(2*time.Second, 2*time.Second, "clustering { enabled = true }\n", c.formatEndpoint(29009, ""))

		var kept []string
		for k, line := range strings.Split(config, "\n") {
			if isClustered || !strings.Contains(line, "__address__") || k%len(names) == i {
				kept = append(kept, line)
			}
		}

		d := c.node(name)
		d.configure(strings.Join(kept, "\n"))
		d.signal(syscall.SIGHUP)
	}
	return c
}

// awaitRest waits until the nodes have adapted their lanes and heaps, and no barrier of a change is due.
func (c *cluster) awaitRest() {
	countMoves := func() int { return len(c.node("a").grepLog("moving targets")) }
	for before := -1; before != countMoves(); c.wait(75 * time.Second) {
		before = countMoves()
	}
}

// countStarvedScrapes limits the CPU time of all nodes, and returns the scrapes that each group delivers in a period.
func countStarvedScrapes(cores float64, period time.Duration, groups ...*cluster) (scrapes []int64) {
	for _, c := range groups {
		for _, d := range c.nodes {
			d.limitCPU(cores)
		}
	}
	groups[0].wait(15 * time.Second)

	for _, c := range groups {
		scrapes = append(scrapes, -c.receiver.Report().Scrapes)
	}
	groups[0].wait(period)
	for i, c := range groups {
		scrapes[i] += c.receiver.Report().Scrapes
	}
	return scrapes
}

// findHalfLimit returns the CPU limit that allows half of the scrapes. Half of the usual CPU time may allow
// more, because a node that is behind wakes less often.
func (c *cluster) findHalfLimit() (cores float64) {
	c.wait(30 * time.Second)
	needed, _ := c.measureUsage(10 * time.Second)
	return correctHalfLimit(needed/2, 20*time.Second, c)
}

// correctHalfLimit tries a CPU limit on all groups, and scales it to half of the scrapes of the first.
func correctHalfLimit(cores float64, period time.Duration, groups ...*cluster) float64 {
	delivered := countStarvedScrapes(cores, period, groups...)[0]
	share := float64(delivered) / (heavyScrapeRate * period.Seconds())
	return cores * 0.5 / share
}

// checkShortage checks that the status names the shortage of CPU time, and returns all of its codes.
func (c *cluster) checkShortage() (codes []condition.Code) {
	c.t.Helper()
	c.waitUntil(time.Minute, "the status responds", func() (ok bool) {
		codes, ok = c.node("a").listProblemCodes()
		return ok
	})

	if !slices.Contains(codes, condition.CPUShortage) {
		c.t.Errorf("the status does not name the shortage of CPU time: %v", codes)
	}
	return codes
}

// Each node may use the CPU time for half of the scrapes of a fifth of the targets. The single nodes run
// beside the cluster, because the speed of a machine varies.
func TestStarvedClusterDeliversAsManySlotsAsSingleNodes(t *testing.T) {
	testenv.RequireLong(t)

	var limit float64
	t.Run("single nodes stay current", func(t *testing.T) {
		c := startHeavyNodes(t, false)
		limit = c.findHalfLimit()

		t.Logf("%d of 6000 scrapes were delivered", countStarvedScrapes(limit, time.Minute, c)[0])
		if slices.Contains(c.checkShortage(), condition.QueueBehind) {
			t.Error("the node scrapes more than it delivers")
		}
	})

	f := func(name string, period time.Duration, warmUp func(single, clustered *cluster)) {
		t.Run(name, func(t *testing.T) {
			single := startHeavyNodes(t, false)
			clustered := startHeavyNodes(t, true)
			warmUp(single, clustered)

			scrapes := countStarvedScrapes(limit, period, single, clustered)
			t.Logf("with %.3f cores each, single nodes deliver %d of %.0f scrapes, and the cluster %d",
				limit, scrapes[0], heavyScrapeRate*period.Seconds(), scrapes[1])
			if 10*scrapes[1] < 9*scrapes[0] {
				t.Error("want at least 90 %")
			}

			clustered.checkShortage()
			single.checkShortage()
		})
	}

	// The rate of a node varies by a third for half a minute at a time, with its catch-ups.
	f("at rest", 4*time.Minute, func(single, clustered *cluster) {
		clustered.awaitRest()

		// Beside the cluster, the single nodes deliver less with the same limit.
		limit = correctHalfLimit(limit, time.Minute, single, clustered)
	})

	// A longer period would hide the cost of the change.
	f("after a change", 2*time.Minute, func(_, clustered *cluster) { clustered.wait(20 * time.Second) })
}
