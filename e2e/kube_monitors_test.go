package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/kubetest"
)

// formatPodMonitorsConfig returns a component that scrapes the PodMonitors in namespaces.
func formatPodMonitorsConfig(namespaces ...string) string {
	return fmt.Sprintf(`
prometheus.operator.podmonitors "pods" {
  forward_to = [prometheus.remote_write.sink.receiver]
  namespaces = ["%s"]
  client {
    kubeconfig_file = sys.env("KUBECONFIG")
  }
  clustering {
    enabled = true
  }
}
`, strings.Join(namespaces, `", "`))
}

// toOnePort relabels all ports of a pod to one address.
const toOnePort = `
    relabelings:
    - sourceLabels: [__address__, __meta_kubernetes_pod_annotation_example_org_port]
      regex: "([^:]+):\\d+;(\\d+)"
      replacement: "$1:$2"
      targetLabel: __address__
`

// applyPodMonitor applies a PodMonitor that selects pods by the label app. more has extra endpoint
// fields, indented by four spaces.
func (k *kubeCluster) applyPodMonitor(name, app, more string) {
	k.t.Helper()
	k.api.Apply(fmt.Sprintf(`
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {namespace: %s, name: %s}
spec:
  selector: {matchLabels: {app: %s}}
  podMetricsEndpoints:
  - interval: 5s
    scrapeTimeout: 4s
%s`, k.namespace, name, app, more))
}

// A crdStatus is the status of a custom resource as a node reports it.
type crdStatus struct {
	Namespace, Name string
	ReconcileError  string `json:"reconcile_error"`
}

// fetchReconcileError returns the error that d reports for an object. ok is false if d does not
// list the object.
func (d *divvy) fetchReconcileError(name string) (text string, ok bool) {
	info := string(d.fetchComponent("prometheus.operator.podmonitors.pods").DebugInfo)
	for _, c := range parseCRDStatuses(d.fx.t, info) {
		if c.Name == name {
			return c.ReconcileError, true
		}
	}
	return "", false
}

// parseCRDStatuses parses the crds blocks in a component's debug information.
func parseCRDStatuses(t *testing.T, info string) (all []crdStatus) {
	t.Helper()
	var blocks []struct {
		Name string
		Body []struct {
			Name  string
			Value struct{ Value any }
		}
	}
	if err := json.Unmarshal([]byte(info), &blocks); err != nil {
		t.Fatalf("%v in %.1000s", err, info)
	}
	for _, b := range blocks {
		var c crdStatus
		for _, a := range b.Body {
			text, _ := a.Value.Value.(string)
			switch a.Name {
			case "name":
				c.Name = text
			case "namespace":
				c.Namespace = text
			case "reconcile_error":
				c.ReconcileError = text
			}
		}
		if b.Name == "crds" {
			all = append(all, c)
		}
	}
	return all
}

// Invalid objects are reported with the reason, and do not affect other objects.
func invalidObjectsDoNotAffectOthers(t *testing.T, api *kubetest.Server) {
	k := newKubeCluster(t, api, 20, 3)
	k.configureNodes(formatPodMonitorsConfig(k.namespace), "a", "b", "c")
	k.applyPodMonitor("good", "web", toOnePort)
	k.createPods(0, 20)
	k.start("a", "b", "c")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, 20)

	k.applyPodMonitor("regex", "nobody", strings.Replace(toOnePort, `"([^:]+):`, `"([^:]+:`, 1))
	k.applyPodMonitor("secretless", "nobody", `
    port: http
    basicAuth:
      username: {name: nothing, key: user}
      password: {name: nothing, key: password}
`)
	f := func(name string, want ...string) {
		t.Helper()
		for _, node := range []string{"a", "b", "c"} {
			var text string
			k.waitUntil(watchDelay, node+" reports an error for "+name, func() bool {
				text, _ = k.node(node).fetchReconcileError(name)
				return text != ""
			})
			t.Logf("%s of %s: %s", node, name, text)
			if slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(text, s) }) {
				t.Errorf("%s reports for %s: %s; want %q", node, name, text, want)
			}
		}
	}
	f("regex", "regex", "relabel")
	f("secretless", "nothing", "basicAuth")
	if text, ok := k.node("a").fetchReconcileError("good"); text != "" || !ok {
		t.Errorf("the valid object has the error %q (listed: %v)", text, ok)
	}
	k.api.SetSecret(k.namespace, "nothing", map[string]string{"user": "u", "password": "p"})
	k.waitUntil(secretRefreshTimeout, "the secret is found", func() bool {
		text, ok := k.node("a").fetchReconcileError("secretless")
		return ok && text == ""
	})
	k.wait(2 * slotInterval)
	k.checkPodSlots()
	k.checkStaleMarkers(0)
	k.checkPodScrapesDelivered()
}

// secretRefreshTimeout is how long nodes may take to apply a changed secret. They poll it every 30
// seconds.
const secretRefreshTimeout = 45 * time.Second

// A password that is changed in the targets and in the secret is used after the next poll of the
// secret.
func rotatedSecretIsUsed(t *testing.T, api *kubetest.Server) {
	k := newKubeCluster(t, api, 12, 2)
	k.configureNodes(formatPodMonitorsConfig(k.namespace), "a", "b")
	k.applyPodMonitor("guarded", "web", toOnePort+`
    basicAuth:
      username: {name: web, key: user}
      password: {name: web, key: password}
`)
	rotate := func(password string) {
		k.password.Store(&password)
		k.api.SetSecret(k.namespace, "web", map[string]string{"user": "u", "password": password})
	}
	rotate("one")
	k.createPods(0, 12)
	k.start("a", "b")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, 12)
	rotate("two")
	at := time.Now()
	k.awaitPodsScraped(secretRefreshTimeout+slotInterval, 0, 12)
	t.Logf("the new password was used after %s", time.Since(at))
	_, metrics := k.node("a").get("/metrics")
	text := string(k.node("a").fetchComponent("prometheus.operator.podmonitors.pods").DebugInfo) + metrics + k.node("a").readLogTail()
	if strings.Contains(text, `"two"`) || strings.Contains(text, `"one"`) {
		t.Error("a password is shown")
	}
	k.checkPodScrapesDelivered()
}

// Deleting a monitor or a namespace while its targets move marks their series stale once, and no
// other series.
func removalDuringMoveEndsSeriesOnce(t *testing.T, api *kubetest.Server) {
	k := newKubeCluster(t, api, 60, 3)
	other := *k
	other.namespace += "-other"
	k.configureNodes(formatPodMonitorsConfig(k.namespace, other.namespace), "a", "b", "c")
	k.applyPodMonitor("stays", "web", toOnePort)
	k.applyPodMonitor("goes", "db", toOnePort)
	k.api.AddNamespace(other.namespace, nil)
	other.applyPodMonitor("web", "web", toOnePort)
	k.createPods(0, 20)
	k.createPodsWith(20, 40, func(p *kubetest.Pod) { p.Labels["app"] = "db" })
	k.createPodsWith(40, 60, func(p *kubetest.Pod) { p.Namespace = other.namespace })
	k.start("a", "b")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, 60)

	k.node("c").launch()
	k.waitUntil(30*time.Second, "c announces itself", func() bool {
		return strings.Contains(k.node("c").readLogTail(), "stage=joining")
	})
	deleted := time.Now()
	for n := 20; n < 60; n++ {
		k.lifetimes[n].deleted = deleted
	}
	k.api.DeleteMonitor("PodMonitor", k.namespace, "goes")
	k.api.DeleteNamespace(other.namespace)
	deletion := time.Since(deleted) // seconds, if other tests keep the API server busy
	k.node("c").awaitReady()
	k.waitUntil(watchDelay+2*slotInterval, "removed targets are no longer scraped", func() bool { return k.hasNoRecentScrapes(20, 60) })
	k.wait(2 * slotInterval)
	k.checkPodSlots()
	k.checkStaleMarkers(deletion)
	k.checkPodScrapesDelivered()
}

// Thousands of objects that are not targets need little memory.
func manyObjectsCostLittle(t *testing.T, api *kubetest.Server) {
	k := newKubeCluster(t, api, 10, 1)
	k.configureNodes(formatPodMonitorsConfig(k.namespace), "a")
	k.applyPodMonitor("web", "web", toOnePort)
	k.createPods(0, 10)
	k.start("a")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, 10)
	before := k.node("a").readResidentMemory(t)
	n, began := *objects, time.Now()
	k.api.Each(n, func(i int) error {
		return k.api.TryApply(kubetest.MustParse(fmt.Sprintf(`
apiVersion: v1
kind: Pod
metadata: {namespace: %s, name: other-%05d, labels: {app: other, pod-template-hash: "%d"}}
spec: {containers: [{name: app, image: "example.org/app:1", ports: [{containerPort: 80}], env: [{name: A, value: "%0200d"}]}]}
`, k.namespace, i, i, i)))
	})
	t.Logf("%d objects were created in %s", n, time.Since(began).Round(time.Second))
	began = time.Now()
	k.deletePods(0, 1)
	k.waitUntil(watchDelay+3*slotInterval, "the node has caught up", func() bool { return k.hasNoRecentScrapes(0, 1) })
	t.Logf("a deletion was applied and two intervals had passed after %s", time.Since(began).Round(time.Second))
	k.wait(slotInterval)
	after := k.node("a").readResidentMemory(t)
	t.Logf("%d KiB resident before, %d after: %d bytes each", before>>10, after>>10, (after-before)/n)
	if limit := before + n*30_000 + 100<<20; after > limit {
		t.Errorf("the objects need too much memory")
	}
	k.checkPodSlots()
	k.checkStaleMarkers(0)
}

// readResidentMemory returns the resident memory of the process in bytes.
func (d *divvy) readResidentMemory(t *testing.T) int {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", d.cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	pages, err := strconv.Atoi(strings.Fields(string(text))[1])
	if err != nil {
		t.Fatal(err)
	}
	return pages * os.Getpagesize()
}
