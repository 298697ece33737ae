package e2e

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/kubetest"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

const kubeStateID = "prometheus.exporter.kube_state.all"

// formatKubeStateConfig returns an exporter whose targets are relabelled and scraped.
func formatKubeStateConfig(kubeconfig, arguments string) string {
	return fmt.Sprintf(`
prometheus.exporter.kube_state "all" {
  %s
  client { kubeconfig_file = %q }
}
discovery.relabel "state" {
  targets = prometheus.exporter.kube_state.all.targets
  rule {
    target_label = "cluster"
    replacement  = "test"
  }
}
prometheus.scrape "state" {
  targets         = discovery.relabel.state.output
  forward_to      = [prometheus.remote_write.sink.receiver]
  honor_labels    = true
  scrape_interval = %[3]q
  scrape_timeout  = %[3]q
  clustering { enabled = true }
}
`, arguments, kubeconfig, slotInterval)
}

// selectSeries returns the received series whose labels contain all parts.
func (k *kubeCluster) selectSeries(parts ...string) map[string][]testbed.Point {
	selected := map[string][]testbed.Point{}
	for labels, points := range k.receiver.Series() {
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(labels, part) }) {
			selected[labels] = points
		}
	}
	return selected
}

// awaitSeries waits until the last sample of exactly n selected series is accepted.
func (k *kubeCluster) awaitSeries(n int, accept func(testbed.Point) bool, parts ...string) {
	k.t.Helper()
	k.waitUntil(watchDelay+4*slotInterval, fmt.Sprintf("%d series with %s have the expected sample", n, parts), func() bool {
		accepted := 0
		for _, points := range k.selectSeries(parts...) {
			if accept(points[len(points)-1]) {
				accepted++
			}
		}
		return accepted == n
	})
}

// A rolling restart misses no scrape of an object, and neither it nor a crash ends its series,
// which would restart a pending alert. Objects that are deleted during a move go stale.
func objectStateSurvivesRestarts(t *testing.T, api *kubetest.Server) {
	const shards = 12
	const podInfo = `__name__="kube_pod_info"`
	const keptPod, deletedPod = `pod="p0000"`, `pod="deleted"`
	requireSlotGroup(t)
	k := newKubeCluster(t, api, 1, 3)

	var namespaces []string
	for i := range shards {
		pod := k.pod(0)
		pod.Namespace = fmt.Sprint("state-", i)
		k.api.AddNamespace(pod.Namespace, nil)
		k.api.SetPod(pod)
		pod.Name = "deleted"
		k.api.SetPod(pod)
		namespaces = append(namespaces, pod.Namespace)
	}

	nodes := []string{"a", "b", "c"}
	arguments := fmt.Sprintf("resources = [\"pods\"]\nnamespaces = [\"%s\"]", strings.Join(namespaces, `", "`))
	k.configureNodes(formatKubeStateConfig(api.Kubeconfig(""), arguments), nodes...)
	awaitScrapes := func() {
		now := time.Now().UnixMilli()
		k.awaitSeries(shards, func(p testbed.Point) bool { return p.T > now }, podInfo, keptPod)
	}
	k.start(nodes...)
	awaitScrapes()

	for _, name := range nodes {
		k.node(name).stop()
		if name == "a" { // its targets have not been scraped by their new owners yet
			for _, namespace := range namespaces {
				k.api.DeletePod(namespace, "deleted")
			}
		}
		k.node(name).start()
	}
	k.waitUntil(leadTime, "all nodes take part", func() bool { return k.hasConverged(nodes...) })
	awaitScrapes()
	k.awaitSeries(shards, testbed.Point.Stale, podInfo, deletedPod)
	for labels, points := range k.selectSeries(podInfo, keptPod) {
		checkSampleIntervals(t, labels, points)
	}

	k.waitUntil(30*time.Second, "each shard is watched by two nodes", func() bool {
		watches := 0
		for _, name := range nodes {
			watches += strings.Count(string(k.node(name).fetchComponent(kubeStateID).DebugInfo), "pods/")
		}
		return watches == 2*shards
	})

	k.node("b").kill()
	awaitScrapes()
	for labels, points := range k.selectSeries(`job="kube-state-metrics"`) {
		if slices.ContainsFunc(points, testbed.Point.Stale) != strings.Contains(labels, deletedPod) {
			t.Errorf("%s: exactly the deleted pods must be marked stale", labels)
		}
		if strings.Contains(labels, "shard=") == strings.Contains(labels, `__name__="kube_`) {
			t.Errorf("%s: exactly up and scrape_* must name the shard", labels)
		}
	}
	if n := len(k.selectSeries(podInfo, keptPod)); n != shards {
		t.Errorf("%d pods have %d series", shards, n)
	}
}

// checkSampleIntervals fails the test unless a series has one sample in each slot.
func checkSampleIntervals(t *testing.T, labels string, points []testbed.Point) {
	t.Helper()
	points = slices.SortedFunc(slices.Values(points), func(a, b testbed.Point) int { return cmp.Compare(a.T, b.T) })
	for i := 1; i < len(points); i++ {
		gap := time.Duration(points[i].T-points[i-1].T) * time.Millisecond
		if gap.Round(slotInterval) != slotInterval {
			t.Errorf("%s has a gap of %s before %s", labels, gap, time.UnixMilli(points[i].T))
		}
	}
}

// All default resources can be read, except a forbidden one, and a deleted namespace goes stale.
func objectStateFollowsTheServer(t *testing.T, api *kubetest.Server) {
	k := newKubeCluster(t, api, 1, 1)
	k.createPods(0, 1)
	k.api.Apply(`
apiVersion: v1
kind: ServiceAccount
metadata: {namespace: default, name: state}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: state}
rules:
- verbs: [list, watch]
  resources: ["*"]
  apiGroups: ["", admissionregistration.k8s.io, apps, autoscaling, batch, certificates.k8s.io,
    coordination.k8s.io, discovery.k8s.io, networking.k8s.io, storage.k8s.io]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: state}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: state}
subjects: [{kind: ServiceAccount, namespace: default, name: state}]
`)
	k.configureNodes(formatKubeStateConfig(api.Kubeconfig(api.Token("default", "state")), ""), "a")
	k.start("a")

	isOne := func(p testbed.Point) bool { return p.V == 1 }
	inNamespace := fmt.Sprintf("namespace=%q", k.namespace)
	k.awaitSeries(1, isOne, `"kube_pod_info"`, inNamespace)
	k.awaitSeries(1, isOne, `"kube_namespace_status_phase"`, inNamespace)
	k.awaitSeries(1, isOne, `"kube_statefulset_metadata_generation"`, `statefulset="divvy"`)

	k.api.DeleteNamespace(k.namespace)
	k.awaitSeries(0, func(p testbed.Point) bool { return !p.Stale() }, k.namespace+`"`)

	k.awaitSeries(1, func(p testbed.Point) bool { return p.V == 0 }, `__name__="up"`)
	if denied := k.node("a").listDenied(); !slices.Equal(denied, []string{"list poddisruptionbudgets"}) {
		t.Errorf("reported as denied: %q", denied)
	}
}
