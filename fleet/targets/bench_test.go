package targets

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// Measures a page of 10,000 targets on three nodes with empty caches. The time includes the work of
// the peers.
func BenchmarkPageCold(b *testing.B) {
	w := newTestCluster(b, "a", "b", "c")
	w.SetLabelledTargets(10_000)
	a := w.Nodes["a"]
	for b.Loop() {
		for _, h := range w.Nodes {
			h.local.inventory = poll.Cached[inventory]{}
			h.table.rows = poll.Cached[targetTable]{}
			h.pager.pages.entries = nil
			h.pager.parts.entries = nil
		}
		p, err := a.Targets(context.Background(), fleet.TargetQuery{Text: "pod-99", Sort: "-samples"})
		if err != nil || p.Total != 10_000 || len(p.Targets) != 50 {
			b.Fatal(p.Total, len(p.Targets), err)
		}
	}
}

// Measures filtering and sorting with cached inventories.
func BenchmarkPageWarm(b *testing.B) {
	w := newTestCluster(b, "a", "b", "c")
	w.SetLabelledTargets(10_000)
	a := w.Nodes["a"]
	now := time.Now()
	a.cfg.Now = func() time.Time { return now }
	for b.Loop() {
		a.pager.pages.entries, a.pager.parts.entries = nil, nil
		if _, err := a.Targets(context.Background(), fleet.TargetQuery{Matchers: `{app=~"app-1.*"}`, Sort: "-duration"}); err != nil {
			b.Fatal(err)
		}
	}
}

// Measures one peer's response for the table of all targets.
func BenchmarkServed(b *testing.B) {
	w := newTestCluster(b, "a", "b", "c")
	w.SetLabelledTargets(10_000)
	a := w.Nodes["a"]
	var size int
	for b.Loop() {
		text, err := json.Marshal(a.local.listServed())
		if err != nil {
			b.Fatal(err)
		}
		size = len(text)
	}
	b.ReportMetric(float64(size), "bytes")
}
