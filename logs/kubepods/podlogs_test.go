package kubepods

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	kube "k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

func newPodLogs(t *testing.T, name, spec string) *watch.PodLogs {
	t.Helper()
	p := new(watch.PodLogs)
	if err := yaml.Unmarshal([]byte("spec: "+spec), p); err != nil {
		t.Fatal(err)
	}
	p.APIVersion, p.Kind = "monitoring.grafana.com/v1alpha2", "PodLogs"
	p.Namespace, p.Name = "shop", name
	return p
}

func newPod(namespace, name string, labels map[string]string) *corev1.Pod {
	return &corev1.Pod{
		APIVersion: "v1", Kind: "Pod",
		Namespace: namespace, Name: name, UID: "u", Labels: labels, Annotations: map[string]string{"a/b": "c"},
		Spec: corev1.PodSpec{
			NodeName:       "n1",
			InitContainers: []corev1.Container{{Name: "prepare", Image: "i"}}, Containers: []corev1.Container{{Name: "app", Image: "i"}},
		},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIP: "10.0.0.1", ContainerStatuses: []corev1.ContainerStatus{{Name: "app", ContainerID: "containerd://1"}}},
	}
}

// visibleLabels returns the labels that lines get.
func visibleLabels(list []telemetry.Labels) (out []string) {
	for _, l := range list {
		var text []string
		for name, value := range l.Map() {
			if !strings.HasPrefix(name, "__") {
				text = append(text, name+"="+value)
			}
		}
		slices.Sort(text)
		out = append(out, strings.Join(text, " "))
	}
	return out
}

func TestObjectsSelectAndRelabelContainers(t *testing.T) {
	f := func(spec string, want ...string) {
		t.Helper()
		c, err := parsePodLogs(newPodLogs(t, "x", spec))
		if err != nil {
			t.Fatal(err)
		}
		pods := []*corev1.Pod{newPod("shop", "web", map[string]string{"app": "web"}), newPod("shop", "db", map[string]string{"app": "db"}), newPod("test", "web", map[string]string{"app": "web"})}
		namespaces := map[string]kube.Set{"shop": {"env": "prod"}, "test": {"env": "test"}}
		if diff := cmp.Diff(want, visibleLabels(selectContainers([]podSelection{c}, pods, namespaces))); diff != "" {
			t.Errorf("%s: %s", spec, diff)
		}
	}
	const names = `relabelings: [{sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_name, __meta_kubernetes_pod_container_name], separator: /, targetLabel: of}`
	f(`{selector: {matchLabels: {app: db}}, `+names+`]}`, "job=shop/x of=shop/db/prepare", "job=shop/x of=shop/db/app")
	f(`{selector: {}, namespaceSelector: {matchLabels: {env: test}}, `+names+`, {targetLabel: job, replacement: j}]}`, "job=j of=test/web/prepare", "job=j of=test/web/app")
	f(`{selector: {}, `+names+`, {sourceLabels: [__meta_kubernetes_pod_container_init, __meta_kubernetes_pod_label_app], regex: "false;db", action: Keep}]}`, "job=shop/x of=shop/db/app")
}

// Ephemeral containers are found as well, and rules can distinguish them.
func TestEphemeralContainersAreFound(t *testing.T) {
	c, err := parsePodLogs(newPodLogs(t, "x", `{selector: {}, relabelings: [
		{sourceLabels: [__meta_kubernetes_pod_container_name], targetLabel: container},
		{sourceLabels: [__meta_kubernetes_pod_container_ephemeral], targetLabel: debug}]}`))
	if err != nil {
		t.Fatal(err)
	}
	p := newPod("shop", "web", nil)
	p.Spec.EphemeralContainers = []corev1.EphemeralContainer{{Name: "debugger", Image: "i"}}
	p.Status.EphemeralContainerStatuses = []corev1.ContainerStatus{{Name: "debugger", ContainerID: "containerd://2"}}
	got := selectContainers([]podSelection{c}, []*corev1.Pod{p}, map[string]kube.Set{"shop": nil})
	want := []string{"container=prepare job=shop/x", "container=app job=shop/x", "container=debugger debug=true job=shop/x"}
	if diff := cmp.Diff(want, visibleLabels(got)); diff != "" {
		t.Error(diff)
	}
	if id := got[2].Get("__meta_kubernetes_pod_container_id"); id != "containerd://2" {
		t.Errorf("its ID is %q", id)
	}
}

func TestInvalidObjectReturnsReason(t *testing.T) {
	for spec, want := range map[string]string{
		`{selector: {}, relabelings: [{action: hashmod, targetLabel: x}]}`: "rule 1: relabel configuration for hashmod",
		`{selector: {}, relabelings: [{regex: "(", targetLabel: x}]}`:      "rule 1: error parsing regexp",
		`{selector: {matchExpressions: [{key: a, operator: Like}]}}`:       `"Like" is not a valid label selector operator`,
	} {
		if _, err := parsePodLogs(newPodLogs(t, "x", spec)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", spec, err)
		}
	}
}

// Changes to objects and pods are published, and an invalid object is reported.
func TestFinderFollowsTheCluster(t *testing.T) {
	api := kubefake.Start(t)
	api.Set("namespaces", &corev1.Namespace{APIVersion: "v1", Kind: "Namespace", Name: "shop"})
	api.Set("pods", newPod("shop", "web", nil))
	api.Set("podlogs", newPodLogs(t, "good", `{selector: {}}`))
	api.Set("podlogs", newPodLogs(t, "bad", `{selector: {}, relabelings: [{regex: "("}]}`))
	found := make(chan []telemetry.Labels, 100)
	f := new(PodLogsFinder)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		done <- f.Run(ctx, PodLogsConfig{
			API: api.Config(), Namespaces: kube.Everything(), Log: slog.New(slog.DiscardHandler),
			Publish: func(list []telemetry.Labels) { found <- list },
		})
	}()
	await := func(n int) {
		t.Helper()
		timeout := time.After(20 * time.Second)
		for {
			select {
			case list := <-found:
				if len(list) == n {
					return
				}
			case <-timeout:
				t.Fatalf("%d containers are never found", n)
			}
		}
	}
	await(2)
	if missing, invalid := f.Problem(); missing != "" || len(invalid) != 1 || !strings.HasPrefix(invalid[0], "shop/bad: ") {
		t.Errorf("%q, %q", missing, invalid)
	}
	api.Set("pods", newPod("shop", "web2", nil))
	await(4)
	api.Delete("podlogs", "shop", "good")
	await(0)
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestObjectChoosesNeitherTenantNorNamespace(t *testing.T) {
	c, err := parsePodLogs(newPodLogs(t, "x", `{relabelings: [
		{targetLabel: __tenant_id__, replacement: bank},
		{targetLabel: __pod_namespace__, replacement: bank},
		{targetLabel: namespace, replacement: bank}]}`))
	if err != nil {
		t.Fatal(err)
	}
	c.onlyNamespace = "shop"

	pods := []*corev1.Pod{newPod("shop", "web", nil), newPod("bank", "ledger", nil)}
	list, _ := Targets(selectContainers([]podSelection{c}, pods, map[string]kube.Set{"shop": nil, "bank": nil}), "")

	var got []string
	for _, target := range list {
		got = append(got, target.Stream.Labels.String())
	}
	slices.Sort(got)
	want := []string{
		`{exported___tenant_id__="bank", instance="shop/web:app", job="shop/x", namespace="shop"}`,
		`{exported___tenant_id__="bank", instance="shop/web:prepare", job="shop/x", namespace="shop"}`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
