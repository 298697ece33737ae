package report

import (
	"fmt"
	"testing"

	"github.com/divvy-collector/divvy/fleet"
)

// Measures one update of an open page on a single node, with empty caches.
func BenchmarkOpenPage(b *testing.B) {
	for _, n := range []int{1000, 10_000, 100_000, 1_000_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			w := newTestCluster(b, "a")
			w.SetLabelledTargets(n)
			a := w.Nodes["a"]
			for b.Loop() {
				a.applyConfig()
				a.Fleet(b.Context())
				p, err := a.Targets(b.Context(), fleet.TargetQuery{Sort: "health"})
				if err != nil || p.Total != n || len(p.Targets) != 50 {
					b.Fatal(p.Total, len(p.Targets), err)
				}
			}
		})
	}
}
