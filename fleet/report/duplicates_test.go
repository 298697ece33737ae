package report

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

func TestNodesThatSendTheSameSeriesAreNamed(t *testing.T) {
	// targets returns the targets from first to before end. Without a URL, their receiver is not known.
	targets := func(url string, isLocal bool, first, end uint64) (list []duplicates.Target) {
		for n := first; n < end; n++ {
			var f duplicates.Fingerprint
			if url != "" {
				f = duplicates.Fingerprint{Receiver: duplicates.NewReceiver(url, nil, ""), Series: n * 0x9e3779b97f4a7c15}
			}
			list = append(list, duplicates.Target{Key: n, IsLocal: isLocal, Fingerprints: []duplicates.Fingerprint{f}})
		}
		return list
	}
	const mimir, sidecar = "http://mimir/push", "http://localhost:9090/push"

	f := func(a, b []duplicates.Target, count int, text string) {
		t.Helper()
		var got []fleet.Problem
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, "a", "b", "c")
			for name, list := range map[string][]duplicates.Target{"a": a, "b": b, "c": targets(mimir, false, 1e6, 1e6+5)} {
				n := w.Nodes[name]
				n.IsClustered = false
				n.Status.Addr = name + ":1"
				n.cfg.Traffic.Fingerprints = func() []duplicates.Set { return duplicates.Collect(component, list) }
				n.applyConfig()
			}
			w.SetTargets(func(string) []string { return fleettest.NewAddresses(1) })

			fleet := w.Nodes["c"].Fleet(t.Context())
			got = slices.Concat(fleet.Problems, fleet.NoteDetails)
		})

		if len(got) != min(count, 1) {
			t.Fatalf("the problems are %+v", got)
		}
		for _, p := range got {
			isIdentified := p.Code == condition.TargetsDuplicated && p.Count == count && p.Nodes == fleet.NewNodeSet("a", "b")
			if !isIdentified || !strings.Contains(string(p.Severity)+" "+p.Text, text) {
				t.Errorf("got %+v, want %d targets and %q", p, count, text)
			}
		}
	}

	f(targets(mimir, false, 0, 1000), targets(mimir, false, 999, 2000), 1,
		"warning prometheus.scrape.x: nodes a and b send the same series of 1 target: add clustering")
	f(targets(mimir, false, 0, 50_000), targets(mimir, false, 0, 50_000), 50_000, "warning")
	f(targets(mimir, true, 0, 1), targets(mimir, true, 0, 1), 1, "a label that names the node")
	f(targets("", false, 0, 2), targets("", false, 0, 2), 2, "note prometheus.scrape.x: nodes a and b may send")

	f(targets(mimir, false, 0, 5), targets(mimir, false, 5, 9), 0, "")
	f(targets(mimir, false, 0, 5), targets(mimir+"2", false, 0, 5), 0, "")
	f(targets(sidecar, false, 0, 5), targets(sidecar, false, 0, 5), 0, "")
	f(targets("", true, 0, 1), targets("", true, 0, 1), 0, "")
}
