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
	p := startExporter(t, Cadvisor(), noRuntimes)
	p.scrape("", "machine_cpu_cores{", `container_cpu_usage_seconds_total{`, "container_memory_usage_bytes{")
	p.update(noRuntimes + `enabled_metrics = ["memory"]`)
	p.scrape("", "container_memory_usage_bytes{")
	p.update(noRuntimes + `disabled_metrics = ["disk"]`) // enables resctrl
	p.scrape("", "container_processes{")
	p.update(noRuntimes + `docker_only = true`) // cAdvisor reads the first of its allowed prefixes then
	p.scrape("", "container_last_seen{")
}
