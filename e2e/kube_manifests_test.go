package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/divvy-collector/divvy/testkit/kubetest"
)

// readManifestFlags returns the StatefulSet's flags for a node whose peers are at addrs. It omits
// the command, listen address, storage path, secret and configuration directory.
func readManifestFlags(t *testing.T, self string, addrs []string) (out []string) {
	t.Helper()
	set, _ := readStatefulSet(t)
	for _, arg := range set.Spec.Template.Spec.Containers[0].Args {
		name, _, _ := strings.Cut(arg, "=")
		switch name {
		case "run", "--server.http.listen-addr", "--storage.path", "--cluster.secret-file", "/etc/divvy":
		case "--cluster.join-addresses":
			out = append(out, name+"="+strings.Join(addrs, ","))
		default:
			out = append(out, strings.ReplaceAll(arg, "$(POD_IP)", self))
		}
	}
	return out
}

// readStatefulSet returns the StatefulSet and the budget of the manifests.
func readStatefulSet(t *testing.T) (set apps.StatefulSet, budget policy.PodDisruptionBudget) {
	t.Helper()
	all, err := kubetest.Parse([]byte(readManifests(t, "statefulset.yaml")))
	check(t, err)
	for _, o := range all {
		switch o.GetKind() {
		case "StatefulSet":
			check(t, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &set))
		case "PodDisruptionBudget":
			check(t, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &budget))
		}
	}
	return set, budget
}

// The manifests are consistent: a leaving node has enough time, enough nodes remain during an
// eviction or update, and the queues outlive the pod.
func TestManifestsFitTogether(t *testing.T) {
	set, budget := readStatefulSet(t)
	spec := set.Spec.Template.Spec
	value := func(flag string) string {
		t.Helper()
		for _, arg := range spec.Containers[0].Args {
			if text, ok := strings.CutPrefix(arg, flag+"="); ok {
				return text
			}
		}
		t.Fatalf("no %s", flag)
		return ""
	}
	const leaving = 15 * time.Second // at most, see cmd/divvy/node
	drain, err := time.ParseDuration(value("--feature.component-shutdown-deadline"))
	check(t, err)
	if grace := time.Duration(*spec.TerminationGracePeriodSeconds) * time.Second; grace < leaving+drain {
		t.Errorf("a grace period of %s is too short to leave and to deliver for %s", grace, drain)
	}
	replicas := int(*set.Spec.Replicas)
	if size, err := strconv.Atoi(value("--cluster.wait-for-size")); err != nil || size != replicas/2+1 {
		t.Errorf("%d replicas wait for %d; want more than half: %v", replicas, size, err)
	}
	hasSecret := func(m core.VolumeMount) bool { return m.MountPath+"/secret" == value("--cluster.secret-file") }
	if !slices.ContainsFunc(spec.Containers[0].VolumeMounts, hasSecret) {
		t.Error("no volume has the cluster's secret")
	}
	if budget.Spec.MaxUnavailable.IntValue() != 1 {
		t.Errorf("the budget allows %s evictions at a time", budget.Spec.MaxUnavailable)
	}
	var mounted string
	for _, m := range spec.Containers[0].VolumeMounts {
		if m.Name == set.Spec.VolumeClaimTemplates[0].Name {
			mounted = m.MountPath
		}
	}
	if path := value("--storage.path"); path != mounted {
		t.Errorf("the storage is in %s, the volume in %s", path, mounted)
	}
}

// wrapInPod returns a command prefix that mounts a service account at the usual path of a pod, in a
// private mount namespace.
func wrapInPod(mount string) []string {
	script := `mount -t tmpfs none /run && to=/run/secrets/kubernetes.io/serviceaccount && mkdir -p $to && cp "$0"/* $to && exec "$@"`
	return []string{"unshare", "--mount", "sh", "-c", script, mount}
}

// requireMountNamespaces skips the test where a directory cannot be mounted for one process.
func requireMountNamespaces(t *testing.T) {
	t.Helper()
	if out, err := exec.Command("unshare", "--mount", "mount", "-t", "tmpfs", "none", "/run").CombinedOutput(); err != nil {
		t.Skipf("needs root and util-linux: %v: %s", err, out)
	}
}

// createService creates a Service for pods. The API server rejects loopback endpoints, so
// relabelling rules must restore the pods' addresses.
func (k *kubeCluster) createService(pods ...int) {
	k.t.Helper()
	var all []kubetest.Pod
	for _, n := range pods {
		p := k.pod(n)
		p.IP = fmt.Sprintf("10.0.0.%d", n)
		all = append(all, p)
	}
	k.api.SetService(k.namespace, "web", map[string]string{"tier": "front"}, all...)
}

// addKubeletNode creates a Node whose kubelet has no metrics. Without a Node, the scrapes of
// kubelets have no targets, and divvy waits for a minute before it joins.
func addKubeletNode(t *testing.T, api *kubetest.Server) {
	t.Helper()
	kubelet := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(kubelet.Close)

	at, err := url.Parse(kubelet.URL)
	check(t, err)
	api.Apply(fmt.Sprintf("{apiVersion: v1, kind: Node, metadata: {name: host}, status: "+
		"{addresses: [{type: InternalIP, address: %q}], daemonEndpoints: {kubeletEndpoint: {Port: %s}}}}", at.Hostname(), at.Port()))
}

// Three nodes run as in pods, with the account, flags and configuration of the manifests. They
// scrape the targets of a PodMonitor, a ServiceMonitor and a Probe.
func TestKubernetesManifestsScrapeEverySlot(t *testing.T) {
	t.Parallel()
	requireBinary(t)
	requireMountNamespaces(t)
	api := kubetest.Start(t)
	installManifests(t, api)
	addKubeletNode(t, api)
	k := newKubeCluster(t, api, 8, 3)
	config, err := os.ReadFile("../deploy/kubernetes/config.alloy")
	check(t, err)
	at, err := url.Parse(api.URL())
	check(t, err)
	for i, name := range []string{"a", "b", "c"} {
		d := k.node(name)
		d.configure(string(config))
		d.args = append(readManifestFlags(t, k.addrs[i], k.addrs), "--cluster.node-name="+name)
		d.setSecret(firstSecret)
		d.wrap = wrapInPod(api.Mount("divvy", "divvy"))
		d.env = []string{"KUBERNETES_SERVICE_HOST=" + at.Hostname(), "KUBERNETES_SERVICE_PORT=" + at.Port(), "REMOTE_WRITE_URL=" + k.writeURLs[name]}
	}
	k.createPodsWith(0, 4, func(p *kubetest.Pod) { p.Labels["app"] = "api" })
	k.createPods(4, 8)
	k.applyPodMonitor("pods", "api", toOnePort)
	k.createService(4, 5, 6)
	k.api.Apply(fmt.Sprintf(`
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {namespace: %[1]s, name: web}
spec:
  selector: {matchLabels: {tier: front}}
  endpoints:
  - port: http
    interval: 5s
    scrapeTimeout: 4s
    relabelings:
    - sourceLabels: [__meta_kubernetes_pod_ip, __meta_kubernetes_pod_annotation_example_org_port]
      separator: ":"
      targetLabel: __address__
---
apiVersion: monitoring.coreos.com/v1
kind: Probe
metadata: {namespace: %[1]s, name: outside}
spec:
  interval: 5s
  scrapeTimeout: 4s
  prober: {url: "%[2]s", path: /metrics}
  targets: {staticConfig: {static: [shop.example.org]}}
`, k.namespace, k.instance(7)))
	k.start("a", "b", "c")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, 8)
	k.wait(2 * slotInterval)
	k.checkPodSlots()
	k.checkStaleMarkers(0)
	k.checkPodScrapesDelivered()
	for _, name := range []string{"a", "b", "c"} {
		if unhealthy := k.node(name).describeUnhealthy(); unhealthy != "" {
			t.Errorf("%s: %s", name, unhealthy)
		}
	}
}
