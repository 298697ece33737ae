package report

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// newBenchCluster returns a cluster with n realistically labelled targets. Without names, it has
// three nodes.
func newBenchCluster(b *testing.B, n int, names ...string) *testCluster {
	if len(names) == 0 {
		names = []string{"a", "b", "c"}
	}
	w := newTestCluster(&testing.T{}, names...)
	now := time.Now()
	var list []status.Target
	for i := range n {
		name := fmt.Sprintf("pod-%d", i)
		l := labels.FromStrings("instance", name, "job", "kubernetes-pods", "namespace", "default",
			"pod", name, "node", fmt.Sprintf("node-%d", i%100), "app", fmt.Sprintf("app-%d", i%300))
		list = append(list, status.Target{
			Component: component, Key: owner.TargetKey(l), Job: "kubernetes-pods", URL: fmt.Sprintf("http://10.1.%d.%d:9100/metrics", i/256, i%256),
			Labels: l, Interval: 15 * time.Second, Clustered: true, Health: status.Up,
			Slot: now, At: now, Duration: 3 * time.Millisecond, Bytes: 60_000, Samples: 700, Kept: 650,
		})
	}
	for _, h := range w.nodes {
		h.targets = append([]status.Target(nil), list...)
		for i := range h.targets {
			if m, _ := h.view.Load().Owner(h.targets[i].Key, now); m.Name != h.name {
				h.targets[i].Scrape, h.targets[i].Health = status.Scrape{}, status.Unknown
			}
		}
	}
	return w
}

// Measures a page of 10,000 targets on three nodes with empty caches. The time includes the work of
// the peers.
func BenchmarkPageCold(b *testing.B) {
	w := newBenchCluster(b, 10_000)
	a := w.nodes["a"]
	for b.Loop() {
		for _, h := range w.nodes {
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

// Measures one update of an open page on a single node, with empty caches.
func BenchmarkOpenPage(b *testing.B) {
	for _, n := range []int{1000, 10_000, 100_000, 1_000_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			w := newBenchCluster(b, n, "a")
			a := w.nodes["a"]
			for b.Loop() {
				a.local.inventory = poll.Cached[inventory]{}
				a.local.summary = poll.Cached[inventory]{}
				a.nodes = poll.Cached[poll.Result[fleet.Node]]{}
				a.pager.pages.entries = nil
				a.pager.parts.entries = nil
				a.Fleet(b.Context())
				p, err := a.Targets(b.Context(), fleet.TargetQuery{Sort: "health"})
				if err != nil || p.Total != n || len(p.Targets) != 50 {
					b.Fatal(p.Total, len(p.Targets), err)
				}
			}
		})
	}
}

// Measures filtering and sorting with cached inventories.
func BenchmarkPageWarm(b *testing.B) {
	w := newBenchCluster(b, 10_000)
	a := w.nodes["a"]
	now := time.Now()
	a.cfg.Now = func() time.Time { return now }
	a.applyConfig()
	for b.Loop() {
		a.pager.pages.entries, a.pager.parts.entries = nil, nil
		if _, err := a.Targets(context.Background(), fleet.TargetQuery{Matchers: `{app=~"app-1.*"}`, Sort: "-duration"}); err != nil {
			b.Fatal(err)
		}
	}
}

// Measures one peer's response for the table of all targets.
func BenchmarkServed(b *testing.B) {
	w := newBenchCluster(b, 10_000)
	a := w.nodes["a"]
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

// Measures one check of a healthy cluster.
func BenchmarkCheckFleet(b *testing.B) {
	w := newBenchCluster(b, 10_000)
	a := w.nodes["a"]
	check := newChecker(&a.cfg, a.poller, a.local, a.briefs)
	for b.Loop() {
		check.checkFleet(context.Background())
	}
}

// Measures a comparison in which every target has different labels on each node.
func BenchmarkCompareTargets(b *testing.B) {
	w := newBenchCluster(b, 10_000)
	for _, h := range w.nodes {
		h.discoveredLabels = map[owner.Key]labels.Labels{}
		for i := range h.targets {
			t := &h.targets[i]
			discovered := labels.NewBuilder(t.Labels).Set("host", h.name).Set("__address__", t.URL).Labels()
			t.Key = owner.TargetKey(discovered)
			h.discoveredLabels[t.Key] = discovered
		}
	}
	a := w.nodes["a"]
	brief := poll.All(context.Background(), a.poller, poll.Request{Want: poll.WantBrief}, a.briefs.buildBrief)
	c := groupDigests(brief.Responses, a.view.Load(), time.Now())[component]
	comparer := targetComparer{cfg: &a.cfg, poller: a.poller, local: a.local}
	for b.Loop() {
		if j, ok := comparer.compareTargets(context.Background(), c); !ok || j.Targets != 10_000 || len(j.Places) != 10_000 {
			b.Fatalf("%d targets, %d places", j.Targets, len(j.Places))
		}
	}
}
