package exporter

import (
	"os"
	"testing"
)

// The state that one cAdvisor instance leaves behind does not break the next.
func TestCadvisorExportsCgroupMetrics(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("cAdvisor wants to be root")
	}
	const noRuntimes = `docker_host = "unix:///none"
		containerd_host = "/none"
		`
	e := startExporter(t, Cadvisor(), noRuntimes)
	e.scrape("", "machine_cpu_cores{", `container_cpu_usage_seconds_total{`, "container_memory_usage_bytes{")
	e.update(noRuntimes + `enabled_metrics = ["memory"]`)
	e.scrape("", "container_memory_usage_bytes{")
	e.update(noRuntimes + `disabled_metrics = ["disk"]`) // enables resctrl
	e.scrape("", "container_processes{")
	e.update(noRuntimes + `docker_only = true`) // cAdvisor reads the first of its allowed prefixes then
	e.scrape("", "container_last_seen{")
}
