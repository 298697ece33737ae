package operator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

// startTwoNamespaces returns a cluster in which shop has a pod, an ended pod whose address a pod of bank
// has now, and a Service that lists all three.
func startTwoNamespaces(t *testing.T) *kubefake.Server {
	s := kubefake.Start(t)
	web := newPod("web", "10.0.0.1", nil)
	ended := newPod("ended", "10.0.0.2", nil)
	ended.Status.Phase = corev1.PodSucceeded
	ledger := newPod("ledger", "10.0.0.2", nil)
	ledger.Namespace = "bank"

	slice := &discoveryv1.EndpointSlice{
		Namespace: "shop", Name: "web", Labels: map[string]string{discoveryv1.LabelServiceName: "web"},
		AddressType: "IPv4", Ports: []discoveryv1.EndpointPort{{Name: new("web"), Port: new(int32(8080))}},
	}
	for _, p := range []*corev1.Pod{web, ended, ledger} {
		s.Set("pods", p)
		ref := &corev1.ObjectReference{Kind: "Pod", Namespace: p.Namespace, Name: p.Name}
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{Addresses: []string{p.Status.PodIP}, TargetRef: ref})
	}
	s.Set("services", &corev1.Service{Namespace: "shop", Name: "web"})
	s.Set("endpointslices", slice)
	return s
}

// describeSeries returns the address, the name and the namespace of two series of each target.
func describeSeries(jobs []*Job) string {
	var lines []string
	for _, j := range jobs {
		for _, target := range j.Targets {
			for _, name := range []string{"orders", "probe_success"} {
				b := labels.NewBuilder(target.Labels).Set("__name__", name)
				if relabel.ProcessBuilder(b, j.Scrape.MetricRelabelConfigs...) {
					lines = append(lines, fmt.Sprint(b.Get("__address__"), " ", name, " ", b.Get("namespace")))
				}
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, ", ")
}

func TestObjectsAreRestrictedToTheirNamespace(t *testing.T) {
	t.Parallel()
	isolation := kube.Isolation{Enabled: true}
	f := func(kind Kind, object runtime.Object, want, wantErr string) {
		t.Helper()
		s := startTwoNamespaces(t)
		s.Set(string(kind), object)
		e, recorder := startEngine(t, Config{Kind: kind, API: s.Config(), Role: "endpointslice", Isolation: isolation})
		eventually(t, "the sync", e.Synced)

		jobs, _ := recorder.lastJobs()
		if got := describeSeries(jobs); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
		if got := fmt.Sprint(e.Objects()[0].Err); !strings.Contains(got, wantErr) {
			t.Errorf("the error is %s; want %s", got, wantErr)
		}
		for _, j := range jobs {
			for _, target := range j.Targets {
				if target.Labels.Has(telemetry.EnforceNamespaceLabel) != isolation.Restricts("shop") {
					t.Errorf("the target has the labels %s", target.Labels)
				}
			}
		}
	}
	pods := func(spec, endpoint string) runtime.Object {
		return podMonitor(t, "m", "{selector: {}, podMetricsEndpoints: [{port: web, "+endpoint+"}], "+spec+"}")
	}
	const own = "10.0.0.1:8080 orders shop, 10.0.0.1:8080 probe_success shop"
	const valid = "<nil>"
	const toBank = "[{targetLabel: namespace, replacement: bank}]"
	const anywhere = "namespaceSelector: {any: true}"

	f(PodMonitors, pods("", "relabelings: "+toBank), own, valid)
	f(PodMonitors, pods("", "metricRelabelings: "+toBank), own, valid)
	f(PodMonitors, pods("", "metricRelabelings: [{action: labeldrop, regex: namespace}]"), own, valid)
	f(PodMonitors, pods(anywhere, ""), own, "it is in the namespace bank; to allow it")
	f(PodMonitors, pods(anywhere, "relabelings: [{targetLabel: __meta_kubernetes_namespace, replacement: shop}]"), own, "namespace bank")
	f(PodMonitors, pods("", "filterRunning: false"), own, "no running pod")
	f(PodMonitors, pods("", "relabelings: [{targetLabel: __address__, replacement: '10.0.0.2:8080'}]"), "", "no running pod")
	f(PodMonitors, pods("", "relabelings: [{targetLabel: __scheme__, replacement: 'http://10.0.0.2:8080/metrics#'}]"), "", "scheme")
	f(PodMonitors, pods("", "proxyUrl: 'http://10.0.0.2:8080'"), "", "proxyUrl")

	services := parseObject(t, &monitoringv1.ServiceMonitor{}, "m", "{selector: {}, endpoints: [{port: web}], "+anywhere+"}")
	f(ServiceMonitors, services, own, "no running pod")

	probe := parseObject(t, &monitoringv1.Probe{}, "m",
		`{prober: {url: "10.0.0.2:8080"}, targets: {staticConfig: {static: [a], relabelingConfigs: `+toBank+`}}}`)
	f(Probes, probe, "10.0.0.2:8080 probe_success shop", valid)

	static := parseObject(t, &monitoringv1alpha1.ScrapeConfig{}, "m",
		`{staticConfigs: [{targets: ["10.0.0.2:8080"], labels: {__meta_kubernetes_pod_ip: 10.0.0.2}}]}`)
	f(ScrapeConfigs, static, "", "discovery by static")

	isolation.Trusted = []string{"shop"}
	f(PodMonitors, pods("namespaceSelector: {matchNames: [bank]}", ""), "10.0.0.2:8080 orders bank, 10.0.0.2:8080 probe_success bank", valid)
}
