package exporter

import (
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// waitForKernelLog waits until the process has almost stopped allocating. The first instance reads
// the whole kernel log in a goroutine that outlives it, and later tests measure allocations.
func waitForKernelLog(t *testing.T) {
	const quietBytes = 256 << 10
	deadline := time.Now().Add(30 * time.Second)

	previous := readTotalAlloc()
	for now := range time.Tick(100 * time.Millisecond) {
		total := readTotalAlloc()
		if total-previous < quietBytes {
			return
		}
		if now.After(deadline) {
			t.Fatal("the process keeps allocating after cAdvisor has stopped")
		}
		previous = total
	}
}

func readTotalAlloc() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc
}

// The state that one cAdvisor instance leaves behind does not break the next.
func TestCadvisorExportsCgroupMetrics(t *testing.T) {
	testenv.RequireLinux(t, "cgroups")
	testenv.RequireIntegration(t, "root and cgroups")
	if os.Getuid() != 0 {
		t.Skip("cAdvisor wants to be root")
	}
	t.Cleanup(func() { waitForKernelLog(t) })

	const noRuntimes = `docker_host = "unix:///none"
		containerd_host = "/none"
		`
	e := startExporter(t, Cadvisor(), noRuntimes)
	e.scrape("", "machine_cpu_cores{", `container_cpu_usage_seconds_total{`, "container_memory_usage_bytes{", "container_fs_limit_bytes{")
	e.update(noRuntimes + `enabled_metrics = ["memory"]`)
	e.scrape("", "container_memory_usage_bytes{")
	e.update(noRuntimes + `disabled_metrics = ["disk"]`) // enables resctrl
	e.scrape("", "container_processes{")
	e.update(noRuntimes + `docker_only = true`) // cAdvisor reads the first of its allowed prefixes then
	e.scrape("", "container_last_seen{")
}
