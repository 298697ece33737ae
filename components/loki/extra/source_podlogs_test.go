package extra

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/loki/lokitest"
	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

// The default arguments are valid without an API server, and conflicting client settings are
// rejected.
func TestPodLogsArguments(t *testing.T) {
	var a podLogsArguments
	a.SetToDefault()
	a.Node.Enabled = true
	t.Setenv("NODE_NAME", "n1")
	if got := a.Node.nodeName(); got != "n1" {
		t.Errorf("node %q", got)
	}
	a.Node.Name = "n2"
	if got := a.Node.nodeName(); got != "n2" {
		t.Errorf("node %q", got)
	}
	if err := a.Validate(); err != nil {
		t.Error(err)
	}
	a.Client.KubeConfig, a.Client.APIServer = "a", "http://b"
	if err := a.Validate(); err == nil || !strings.Contains(err.Error(), "exclude each other") {
		t.Errorf("got %v", err)
	}
	if k := SourcePodLogs(); k.Name != "loki.source.podlogs" || k.Stability != component.GenerallyAvailable {
		t.Errorf("%+v", k)
	}
}

// The component reads the containers that a PodLogs object selects, and applies the object's
// relabel rules.
func TestSourcePodLogs(t *testing.T) {
	kubelet := kubefake.NewKubelet()
	api := kubefake.Start(t)
	lines := make(channelSink, 100)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/pods/web") {
			kubelet.ServeHTTP(w, r)
			return
		}
		api.ServeHTTP(w, r)
	}))
	defer web.Close()
	c := kubelet.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
	c.Start()
	c.Write("hello")
	pod := c.Pod().DeepCopy()
	pod.APIVersion = "v1"
	pod.Kind = "Pod"
	pod.Spec.NodeName = "n1"
	api.Set("pods", pod)
	api.Set("namespaces", &corev1.Namespace{APIVersion: "v1", Kind: "Namespace", Name: "shop"})
	source := &watch.PodLogs{
		APIVersion: "monitoring.grafana.com/v1alpha2", Kind: "PodLogs",
		Namespace: "shop", Name: "all",
	}
	source.Spec.Relabelings = []monitoringv1.RelabelConfig{{SourceLabels: []monitoringv1.LabelName{"__meta_kubernetes_pod_container_name"}, TargetLabel: "container"}}
	api.Set("podlogs", source)

	var a podLogsArguments
	a.SetToDefault()
	a.Client.APIServer, a.ForwardTo = args.URL(web.URL), []loki.Receiver{{Sink: lines}}
	flow := live.NewFlow()
	s, err := newSourcePodLogs(component.Env{
		Flow: flow, ID: "x", Self: "me", Log: slog.New(slog.DiscardHandler), Dir: t.TempDir(), Registry: prometheus.NewRegistry(),
	}, a)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	if got, want := <-lines, `{container="app", instance="shop/web:app", job="shop/all"} hello`; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
	lokitest.AwaitForwarded(t, flow, 1)
	pods := s.(*sourcePodLogs)
	awaitHealth(t, pods, component.Healthy, "reading the logs of 1 containers")
	if err := s.Update(a); err != nil || !pods.Primed() {
		t.Error(err)
	}
	c.Write("again")
	if got := <-lines; !strings.HasSuffix(got, " again") {
		t.Errorf("got %s", got)
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
