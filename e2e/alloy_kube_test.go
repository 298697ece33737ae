package e2e

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/kubetest"
)

// Grafana Alloy and divvy produce the same series from the same objects and configuration. Alloy
// scrapes a target once for each port that is relabelled to it, which adds no series.
func TestAlloyProducesSameSeriesFromCustomResources(t *testing.T) {
	if *alloy == "" {
		t.Skip("needs Grafana Alloy's program: -alloy, or make long ALLOY=PROGRAM")
	}
	t.Parallel()
	api := kubetest.Start(t)
	token := installManifests(t, api)
	k := newKubeCluster(t, api, 4, 2)
	k.createPodsWith(0, 3, func(p *kubetest.Pod) {
		p.Labels["version"], p.Labels["app.kubernetes.io/name"] = "v1", "shop"
	})
	far := k.pod(3)
	far.Name, far.IP = "far", "192.0.2.1" // the API server rejects loopback endpoints
	k.api.SetPod(far)
	k.api.SetService(k.namespace, "front", map[string]string{"tier": "front", "role": "web"}, far)
	k.api.SetSecret(k.namespace, "login", map[string]string{"user": "me", "password": "hush"})
	k.api.Apply(fmt.Sprintf(operatorObjects, k.namespace, k.ips[0], k.port))
	kubeconfig := k.api.Kubeconfig(token)
	for name, program := range map[string]string{"a": *alloy, "b": ""} {
		d := k.node(name)
		d.program, d.args = program, []string{"--stability.level=experimental", "--disable-reporting"}
		d.env = append(d.env, "KUBECONFIG="+kubeconfig)
		d.configure(fmt.Sprintf("%s\nprometheus.remote_write \"sink\" {\n  endpoint {\n    url = %q\n  }\n}\n", formatOperatorConfig(k.namespace), k.writeURLs[name]))
		d.start()
	}
	k.wait(watchDelay + 4*slotInterval)

	want, got := k.nodeReceivers["a"].Series(), k.nodeReceivers["b"].Series()
	t.Logf("%d series", len(want))
	if len(want) < 50 {
		t.Error("Alloy produced fewer than 50 series")
	}
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if _, ok := got[name]; !ok {
			t.Errorf("divvy lacks %s", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(got)) {
		if _, ok := want[name]; !ok {
			t.Errorf("only divvy has %s", name)
		}
	}
}

// While an Alloy node participates, targets of custom resources are assigned by Alloy's keys, so
// that all nodes agree on the owners.
func TestAlloySharesSlotsOfCustomResources(t *testing.T) {
	if *alloy == "" {
		t.Skip("needs Grafana Alloy's program: -alloy, or make long ALLOY=PROGRAM")
	}
	t.Parallel()
	const pods = 60
	api := kubetest.Start(t)
	installManifests(t, api)
	k := newKubeCluster(t, api, pods, 3)
	k.configureNodes(formatPodMonitorsConfig(k.namespace), "a", "b", "c")
	k.applyPodMonitor("web", "web", "    port: http\n")
	k.createPods(0, pods)
	k.node("a").program = *alloy
	k.node("a").args = append(k.node("a").args, "--disable-reporting")
	k.node("a").start()
	k.start("a", "b", "c")
	k.wait(watchDelay + 2*slotInterval)
	from := time.Now()
	k.wait(3 * slotInterval)
	for n := range pods {
		if got := len(filterScrapes(k.fleet.Scrapes(n), from, from.Add(3*slotInterval-slotEarly))); got < 2 || got > 3 {
			t.Errorf("pod %d: %d scrapes in three intervals", n, got)
		}
	}
	for name, r := range k.nodeReceivers {
		up := 0
		for series := range r.Series() {
			if strings.Contains(series, `__name__="up"`) {
				up++
			}
		}
		t.Logf("%s has sent series of %d pods", name, up)
		if up < pods/3/2 {
			t.Errorf("%s has too few of %d pods", name, pods)
		}
	}
}

// formatOperatorConfig returns one prometheus.operator component of each type for a namespace.
func formatOperatorConfig(namespace string) string {
	var b strings.Builder
	for _, kind := range []string{"podmonitors", "servicemonitors", "probes", "scrapeconfigs"} {
		fmt.Fprintf(&b, `
prometheus.operator.%s "all" {
  forward_to = [prometheus.remote_write.sink.receiver]
  namespaces = [%q]
  client {
    kubeconfig_file = sys.env("KUBECONFIG")
  }
  rule {
    target_label = "cluster"
    replacement  = "blue"
  }
}
`, kind, namespace)
	}
	return b.String()
}

// operatorObjects has objects of each kind. Its parameters are a namespace, and the address and
// port of a pod.
const operatorObjects = `
apiVersion: v1
kind: Endpoints
metadata: {namespace: %[1]s, name: front, labels: {tier: front, role: web}}
subsets:
- addresses: [{ip: 192.0.2.1, targetRef: {kind: Pod, namespace: %[1]s, name: far}}]
  ports: [{name: http, port: 80}]
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {namespace: %[1]s, name: pods, labels: {team: shop}}
spec:
  jobLabel: app.kubernetes.io/name
  podTargetLabels: [version, absent]
  selector: {matchExpressions: [{key: app, operator: In, values: [web, api]}]}
  attachMetadata: {node: true}
  sampleLimit: 1000
  podMetricsEndpoints:
  - port: http
    interval: 5s
    scrapeTimeout: 4s
    honorLabels: true
    relabelings:
    - {sourceLabels: [__meta_kubernetes_pod_name], regex: "p(.*)", targetLabel: number, action: replace}
    - {regex: "container|endpoint", action: labeldrop}
    metricRelabelings:
    - {sourceLabels: [__name__], regex: "(.*)_total", targetLabel: stem, replacement: "$1"}
  - portNumber: 1
    interval: 5s
    scrapeTimeout: 4s
    path: /nothing
    params: {module: [a, b]}
    relabelings:
    - {targetLabel: __address__, replacement: "127.0.0.1:1"}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {namespace: %[1]s, name: services}
spec:
  jobLabel: role
  targetLabels: [tier]
  podTargetLabels: [version]
  selector: {matchLabels: {tier: front}}
  namespaceSelector: {matchNames: [%[1]s]}
  endpoints:
  - port: http
    interval: 5s
    scrapeTimeout: 4s
    filterRunning: true
    basicAuth:
      username: {name: login, key: user}
      password: {name: login, key: password}
---
apiVersion: monitoring.coreos.com/v1
kind: Probe
metadata: {namespace: %[1]s, name: sites}
spec:
  jobName: sites
  interval: 5s
  scrapeTimeout: 4s
  module: http_2xx
  prober: {url: "%[2]s:%[3]d", path: /metrics}
  targets:
    staticConfig:
      static: [shop.example.org, cart.example.org]
      labels: {kind: site}
      relabelingConfigs:
      - {sourceLabels: [__param_target], regex: "([a-z]+)\\..*", targetLabel: site}
---
apiVersion: monitoring.coreos.com/v1alpha1
kind: ScrapeConfig
metadata: {namespace: %[1]s, name: fixed}
spec:
  scrapeInterval: 5s
  scrapeTimeout: 4s
  metricsPath: /metrics
  staticConfigs:
  - targets: ["%[2]s:%[3]d"]
    labels: {zone: z1}
  metricRelabelings:
  - {regex: "quantile", action: labeldrop}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {namespace: %[1]s, name: plain}
spec:
  namespaceSelector: {any: true}
  selector: {matchLabels: {app: web}}
  podMetricsEndpoints:
  - {interval: 5s, scrapeTimeout: 4s, scheme: http, followRedirects: false, enableHttp2: false, honorTimestamps: false}
  - {targetPort: 2, interval: 5s, scrapeTimeout: 4s, path: /two}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {namespace: %[1]s, name: plain}
spec:
  selector: {matchExpressions: [{key: tier, operator: Exists}, {key: absent, operator: DoesNotExist}]}
  labelLimit: 40
  endpoints:
  - {targetPort: http, interval: 5s, scrapeTimeout: 4s, path: /x, params: {a: [b]}}
  - {targetPort: 80, interval: 5s, scrapeTimeout: 4s, path: /y}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {namespace: %[1]s, name: shop, labels: {team: shop}}
spec:
  tls: [{hosts: [shop.example.org]}]
  rules:
  - host: shop.example.org
    http: {paths: [{path: /cart, pathType: Prefix, backend: {service: {name: front, port: {number: 80}}}}]}
---
apiVersion: monitoring.coreos.com/v1
kind: Probe
metadata: {namespace: %[1]s, name: ingresses}
spec:
  interval: 5s
  scrapeTimeout: 4s
  prober: {url: "%[2]s:%[3]d", path: /metrics, scheme: http}
  targets:
    ingress:
      selector: {matchLabels: {team: shop}}
      namespaceSelector: {any: true}
      relabelingConfigs:
      - {sourceLabels: [__meta_kubernetes_ingress_host], targetLabel: host}
`
