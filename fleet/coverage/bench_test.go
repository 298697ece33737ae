package coverage

import (
	"context"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// Measures one check of a healthy cluster.
func BenchmarkCheckFleet(b *testing.B) {
	w := newTestCluster(b, "a", "b", "c")
	w.SetLabelledTargets(10_000)
	a := w.Nodes["a"]
	check := newChecker(a.briefs, a.comparer)
	for b.Loop() {
		check.checkFleet(context.Background())
	}
}

// Measures a comparison in which every target has different labels on each node.
func BenchmarkCompareTargets(b *testing.B) {
	w := newTestCluster(b, "a", "b", "c")
	w.SetLabelledTargets(10_000)
	for _, h := range w.Nodes {
		h.DiscoveredLabels = map[owner.Key]labels.Labels{}
		for i := range h.Listed {
			t := &h.Listed[i]
			discovered := labels.NewBuilder(t.Labels).Set("host", h.Name).Set("__address__", t.URL).Labels()
			t.Key = owner.TargetKey(discovered)
			h.DiscoveredLabels[t.Key] = discovered
		}
	}
	a := w.Nodes["a"]
	brief := poll.All(context.Background(), a.briefs.poller, poll.Request{Want: poll.WantBrief}, a.briefs.buildBrief)
	c := groupDigests(brief.Responses, a.View.Load(), time.Now())[component]
	for b.Loop() {
		if j, ok := a.comparer.compareTargets(context.Background(), c); !ok || j.Targets != 10_000 || len(j.Places) != 10_000 {
			b.Fatalf("%d targets, %d places", j.Targets, len(j.Places))
		}
	}
}
