package targets

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestDroppedTargetIsFoundByURLInstanceOrLabels(t *testing.T) {
	none := labels.EmptyLabels()
	explain := func(wanted func(before, after telemetry.Labels) bool) (list []status.Relabelling) {
		add := func(before, after telemetry.Labels) {
			if wanted(before, after) {
				list = append(list, status.Relabelling{Before: before})
			}
		}

		add(labels.FromStrings("__address__", "a:1", "env", "dev"), none)
		add(labels.FromStrings("__address__", "a:10", "env", "dev", "instance", "db"), none)
		add(labels.FromStrings("__address__", "kept:1"), labels.FromStrings("__address__", "kept:1"))
		add(none, none)
		if wanted(none, none) { // as prometheus.operator.* does
			add(labels.FromStrings("__address__", "pod:1"), none)
		}
		return list
	}
	r := newSingleFinder(Config{Self: "me", View: cell.New(owner.Alone("me")), Explain: explain})

	f := func(q fleet.TargetQuery, count int, want ...string) {
		t.Helper()
		found := r.FindDropped(t.Context(), q)

		var got []string
		for _, target := range found.Targets {
			got = append(got, target.Before.Get("__address__"))
		}
		if found.Count != count || !slices.Equal(got, want) {
			t.Errorf("%+v: got %q of %d; want %q of %d", q, got, found.Count, want, count)
		}
	}

	f(fleet.TargetQuery{URL: "http://a:1/metrics"}, 1, "a:1")
	f(fleet.TargetQuery{URL: "http://me:(redacted)@a:1/metrics"}, 1, "a:1")
	f(fleet.TargetQuery{Matchers: `instance="a:1"`}, 1, "a:1")
	f(fleet.TargetQuery{Matchers: `{job="api",instance="a:1"}`}, 1, "a:1")
	f(fleet.TargetQuery{Matchers: "instance=db"}, 1, "a:10")
	f(fleet.TargetQuery{Matchers: "env=dev", Limit: 1}, 2, "a:1")
	f(fleet.TargetQuery{Matchers: `instance="pod:1"`}, 1, "pod:1")
	f(fleet.TargetQuery{Matchers: `instance="kept:1"`}, 0)
	f(fleet.TargetQuery{URL: "http://%"}, 0)
}

func TestEachDroppedPodIsReportedByOneNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := fleettest.NewSharedDiscoveryCluster(t, newTestNode, 5)
		for _, h := range w.Nodes {
			h.cfg.Explain = func(wanted func(before, after telemetry.Labels) bool) (relabellings []status.Relabelling) {
				for _, t := range h.ListTargets() {
					if wanted(h.DiscoveredLabels[t.Key], labels.EmptyLabels()) {
						relabellings = append(relabellings, status.Relabelling{Before: h.DiscoveredLabels[t.Key]})
					}
				}
				return relabellings
			}
		}
		for _, h := range w.Nodes {
			found := h.FindDroppedByPeers(t.Context(), fleet.DroppedQuery{Text: ":9100", Limit: 3})
			own := h.cfg.Explain(func(before, _ telemetry.Labels) bool { return !h.IsReportedByPeer(before) })
			if found.Count+len(own) != fleettest.SharedPods || len(found.Targets) != 4*3 {
				t.Errorf("%s finds %d itself, and %d with %d rows on its peers", h.Name, len(own), found.Count, len(found.Targets))
			}
		}
	})
}
