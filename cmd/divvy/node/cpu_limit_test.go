package node

import (
	"math"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/base/condition"
)

// The peers of a starved node would bypass its backlog, so a node at its limit must not count as one.
func TestAThrottledNodeIsShortOfCPUTimeButKeepsItsPlaceInTheOrder(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}

	a := startCollector(t, "", asNode("a"))
	waitFor(t, waitTimeout, "a serves", a.isReady)
	b := startCollector(t, "", asNode("b", a.Addr()))
	waitFor(t, waitTimeout, "a knows b", func() bool { return len(a.listPeers()) == 2 })

	isStarvedForBalancer := func() bool {
		load, err := a.cluster.node.Ask(t.Context(), "b", balanceKind, []byte(`{"want":"load"}`))
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(string(load), `"starved":true`)
	}
	if isStarvedForBalancer() {
		t.Fatal("an idle node is short of CPU time")
	}

	// The condition is raised again and again, because watchCPULimit clears it.
	throttle := func() {
		b.cluster.cpuFaults.Raise(condition.Condition{Code: condition.CPUShortage, Detail: "throttled"})
	}
	waitFor(t, waitTimeout, "the status of a names the shortage", func() bool {
		throttle()
		_, status := a.get("/api/v0/fleet/status")
		return strings.Contains(status, string(condition.CPUShortage))
	})
	waitFor(t, waitTimeout, "the balancer knows the shortage", func() bool {
		throttle()
		return isStarvedForBalancer()
	})

	// The list has the node itself whenever its pulses have the flag.
	if starved := b.cluster.node.ListStarved(); len(starved) > 0 {
		t.Errorf("the order of backlogs takes %q for starved", starved)
	}
}

func TestCPULimitIsTheSmallestQuota(t *testing.T) {
	f := func(want float64, membership string, files map[string]string) {
		t.Helper()
		files["/proc/self/cgroup"] = membership
		read := func(name string) ([]byte, error) {
			return []byte(files[strings.TrimPrefix(name, "/sys/fs/cgroup/")] + "\n"), nil
		}

		if got := findCPULimit(read); got != want {
			t.Errorf("the limit is %g; want %g", got, want)
		}
	}

	f(math.Inf(1), "0::/", map[string]string{"cpu.max": "max 100000"})
	f(0.5, "0::/a/b", map[string]string{"a/cpu.max": "50000 100000", "a/b/cpu.max": "200000 100000"})
	f(math.Inf(1), "3:cpu:/", map[string]string{"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"})
	f(2, "3:cpu,cpuacct:/", map[string]string{"cpu/cpu.cfs_quota_us": "100000", "cpu/cpu.cfs_period_us": "50000"})
}
