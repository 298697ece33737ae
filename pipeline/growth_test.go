package pipeline

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// generatePairs returns a configuration with n components that export a string, n sources that read
// it, and one sink for all sources.
func generatePairs(n int) map[string][]byte {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "test.pass \"p%d\" { value = \"x\" }\n", i)
		fmt.Fprintf(&b, "test.source \"s%d\" {\n\trule { regex = test.pass.p%d.value }\n\tforward_to = [test.sink.one.receiver]\n}\n", i, i)
	}
	b.WriteString("test.sink \"one\" { }\n")
	return mainSource(b.String())
}

// Eight times the components need about eight times the allocations to load, reload, propagate
// exports, list components and gather metrics.
func TestAllocationsGrowLinearlyWithComponents(t *testing.T) {
	work := func(n int) map[string]float64 {
		cfg, sources := newTestConfig(newRecorder(), nil), generatePairs(n)
		load := func(p *Pipeline) {
			if err := p.Load(sources); err != nil {
				t.Fatal(err)
			}
		}
		cost := map[string]float64{"load": testing.AllocsPerRun(1, func() {
			cfg.Env.Registry = prometheus.NewRegistry()
			load(New(cfg))
		})}
		registry := prometheus.NewRegistry()
		cfg.Env.Registry = registry
		p := New(cfg)
		load(p)
		cost["reload"] = testing.AllocsPerRun(1, func() { load(p) })
		cost["propagate"] = testing.AllocsPerRun(1, func() {
			for _, n := range p.store.tree.listComponents() {
				if n.Name == "test.pass" {
					n.inst.setExports(n.inst.generation, textValue{"y"})
				}
			}
			p.propagateExports()
		})
		cost["list"] = testing.AllocsPerRun(1, func() {
			computeLinks(p.store.tree)
			p.Components()
		})
		cost["metrics"] = testing.AllocsPerRun(1, func() {
			if _, err := registry.Gather(); err != nil {
				t.Fatal(err)
			}
		})
		return cost
	}
	few, many := work(50), work(400)
	for operation, cost := range many {
		t.Logf("%s: %.0f and %.0f allocations", operation, few[operation], cost)
		if cost > 10*few[operation] {
			t.Errorf("%s: %.0f allocations with 100 components, %.0f with 800", operation, few[operation], cost)
		}
	}
}
