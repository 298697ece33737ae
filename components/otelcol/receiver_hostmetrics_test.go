package otelcol

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// awaitHealth waits until a component has the state, with a message that contains text.
func (n *node) awaitHealth(id string, state kinds.HealthState, text string) {
	n.t.Helper()
	var got kinds.Health
	hasState := func() bool {
		c, _ := n.Component(id)
		got = c.Health
		return got.State == state && strings.Contains(got.Message, text)
	}
	waitFor(n.t, hasState, func() string { return fmt.Sprintf("%s has %+v; want %v with %q", id, got, state, text) })
}

// awaitSent waits until the accounting shows that a component has sent at least want items.
func (n *node) awaitSent(id string, want int64) {
	n.t.Helper()
	var got int64
	hasSent := func() bool {
		got = 0
		for _, balance := range n.ListBalances(accounting.Query{Component: id}) {
			for _, account := range balance.Totals {
				got += account.Counts.Out
			}
		}
		return got >= want
	}
	waitFor(n.t, hasSent, func() string { return fmt.Sprintf("%s has sent %d items; want %d", id, got, want) })
}

func TestHostMetricsFollowAReload(t *testing.T) {
	testenv.RequireLinux(t, "/proc")
	b := newBackend(t)
	configure := func(scrapers string) string {
		return b.buildConfig("", "", `otelcol.receiver.hostmetrics "x" {
			initial_delay = "0s"; scrapers { `+scrapers+` }; output { metrics = OUT } }`)
	}

	n := startNode(t, t.TempDir(), configure(`load { metrics = {"system.cpu.load_average.5m" = {enabled = false}} }`))
	b.awaitTexts("system.cpu.load_average.1m")
	n.awaitSent("otelcol.receiver.hostmetrics.x", 2)
	if got := fmt.Sprint(b.list()); strings.Contains(got, "load_average.5m") || strings.Contains(got, "system.memory") {
		t.Errorf("a disabled metric has arrived: %s", got)
	}

	n.load(configure(`memory { metrics = {"system.memory.utilization" = {enabled = true}} }`))
	b.awaitTexts("system.memory.usage", "system.memory.utilization")
}

func TestHostMetricsKeepASeriesForEachCPU(t *testing.T) {
	testenv.RequireLinux(t, "/proc")
	b := newBackend(t)
	configure := func(metrics string) string {
		return b.buildConfig("", "", `otelcol.receiver.hostmetrics "x" {
			initial_delay = "0s"; scrapers { cpu { `+metrics+` } }; output { metrics = OUT } }`)
	}

	n := startNode(t, t.TempDir(), configure(""))
	b.awaitTexts("system.cpu.time", "cpu0")
	if got := fmt.Sprint(b.list()); strings.Contains(got, "system.cpu.logical.count") {
		t.Errorf("a disabled metric has arrived: %s", got)
	}

	n.load(configure(`metrics = {"system.cpu.logical.count" = {enabled = true}}`))
	b.awaitTexts("system.cpu.logical.count")
}

func TestRootPathIsCheckedOnlyAtTheStartAndMayChange(t *testing.T) {
	testenv.RequireLinux(t, "/proc")
	b := newBackend(t)
	configure := func(root string) string {
		return b.buildConfig("", "", fmt.Sprintf(`otelcol.receiver.hostmetrics "x" {
			root_path = %q; initial_delay = "0s"; scrapers { memory { } }; output { metrics = OUT } }`, root))
	}

	missing := configure(filepath.Join(t.TempDir(), "missing"))
	if err := pipeline.Validate(pipeline.Config{Kinds: Kinds()}, map[string][]byte{"a.alloy": []byte(missing)}); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, t.TempDir(), missing)
	n.awaitHealth("otelcol.receiver.hostmetrics.x", kinds.Unhealthy, "open root_path")

	root := t.TempDir()
	writeTestFile(t, filepath.Join(root, "proc/meminfo"), []byte("MemTotal: 4000 kB\nMemFree: 1000 kB\nMemAvailable: 1000 kB\n"))
	n.load(configure(root))
	b.awaitTexts(`"asInt":"1024000"`)
}

func TestResourceProcessorChangesResources(t *testing.T) {
	b := newBackend(t)
	startNode(t, t.TempDir(), b.buildConfig("processor.resource", "", `otelcol.processor.resource "x" {
		attribute { key = "node"; from_attribute = "host.id"; action = "insert" }; output { traces = OUT } }`))
	postJSON(t, b.in, "traces", checkoutTrace)
	b.awaitTexts(attributeJSON("node", "h1"))
}
