package k8sattributes

import (
	"fmt"
	"net/netip"
	"reflect"
	"regexp"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// newWebPod returns a pod of a deployment.
func newWebPod(uid, ip string) *corev1.Pod {
	yes := true
	return &corev1.Pod{
		Namespace: "shop", Name: "web-7d9c-" + uid, UID: types.UID(uid), CreationTimestamp: metav1.Unix(0, 0),
		Labels:          map[string]string{"pod-template-hash": "7d9c", "team": "a", "app.kubernetes.io/name": "front"},
		Annotations:     map[string]string{otelPrefix + "tier": "gold"},
		OwnerReferences: []metav1.OwnerReference{{Kind: "ReplicaSet", Name: "web-7d9c", UID: "r", Controller: &yes}},
		Spec:            corev1.PodSpec{NodeName: "n1", Containers: []corev1.Container{{Name: "app", Image: "registry:5000/web:1.2@sha256:ab"}}},
		Status:          corev1.PodStatus{PodIP: ip, HostIP: "192.168.0.1", ContainerStatuses: []corev1.ContainerStatus{{Name: "app", ContainerID: "containerd://c" + uid}}},
	}
}

// newResource builds resource attributes from name-value pairs.
func newResource(pairs ...string) pcommon.Map {
	m := pcommon.NewMap()
	for i := 0; i < len(pairs); i += 2 {
		m.PutStr(pairs[i], pairs[i+1])
	}
	return m
}

var noSender netip.Addr

func TestPodIsFoundByItsRule(t *testing.T) {
	rules := []Rule{{{Name: podUID}}, {{Name: podName}, {Name: namespaceName}}, {{Name: containerID}}, {{Connection: true}}}
	table := NewTable(Wanted{Metadata: []string{"k8s.deployment.name"}, Rules: rules})
	table.Put(newWebPod("1", "10.0.0.1"))
	f := func(found bool, sender netip.Addr, pairs ...string) {
		t.Helper()
		m := newResource(pairs...)
		table.Annotate(m, sender)
		if v, ok := m.Get("k8s.deployment.name"); ok != found || (ok && v.Str() != "web") {
			t.Errorf("%v from %s becomes %v", pairs, sender, m.AsRaw())
		}
	}
	f(true, noSender, podUID, "1")
	f(false, noSender, podUID, "2")
	f(true, noSender, podName, "web-7d9c-1", namespaceName, "shop")
	f(false, noSender, podName, "web-7d9c-1", namespaceName, "other")
	f(false, noSender, podName, "web-7d9c-1")
	f(true, noSender, containerID, "c1")
	f(true, netip.MustParseAddr("10.0.0.1"))
	f(true, netip.MustParseAddr("10.0.0.1"), podUID, "2")
	f(false, netip.MustParseAddr("10.0.0.9"))
	pods, usage, none := table.Usage()
	if got, want := fmt.Sprint(pods, usage, none), "1 [{k8s.pod.uid 1 1 2} {k8s.pod.name and k8s.namespace.name 1 1 web-7d9c-1 and other} {container.id 1 0 } {connection 2 1 10.0.0.9}] { 0 1 a resource with k8s.pod.name}"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// The default rules find pods by address, except pods that use the node's address.
func TestAddressesFindPodsByDefault(t *testing.T) {
	table := NewTable(Wanted{Metadata: []string{podName}})
	table.Put(newWebPod("1", "10.0.0.1"))
	table.Put(newWebPod("2", "192.168.0.1"))
	f := func(want string, sender netip.Addr, pairs ...string) {
		t.Helper()
		m := newResource(pairs...)
		table.Annotate(m, sender)
		if getAttribute(m, podName) != want {
			t.Errorf("%v from %s becomes %v", pairs, sender, m.AsRaw())
		}
	}
	f("web-7d9c-1", netip.MustParseAddr("10.0.0.1"))
	f("web-7d9c-1", noSender, podIP, "10.0.0.1")
	f("web-7d9c-1", noSender, "host.name", "10.0.0.1")
	f("", netip.MustParseAddr("192.168.0.1"))
}

func TestAllConfiguredAttributesAreAdded(t *testing.T) {
	w := Wanted{
		Metadata: Names(), OTel: true,
		Notes: []Note{
			{From: "pod", Key: "team"}, {From: "pod", Pattern: regexp.MustCompile(`^(te)am$`), Name: "$1"},
			{From: "namespace", Key: "stage", Annotation: true, Name: "stage"}, {From: "node", Key: "zone"},
		},
	}
	table := NewTable(w)
	table.Put(newWebPod("1", "10.0.0.1"))
	table.PutAround("namespace", "shop", w.extractAttributes("namespace", metav1.ObjectMeta{Annotations: map[string]string{"stage": "live"}}))
	table.PutAround("node", "n1", w.extractAttributes("node", metav1.ObjectMeta{Labels: map[string]string{"zone": "z"}}))
	table.PutAround("cluster", "", map[string]string{clusterUID: "c"})
	m := newResource(podIP, "10.0.0.1", nodeName, "mine")
	table.Annotate(m, noSender)
	want := map[string]any{
		"container.id": "c1", "container.image.name": "registry:5000/web", "container.image.tag": "1.2", "k8s.cluster.uid": "c",
		"k8s.container.name": "app", "k8s.deployment.name": "web", "k8s.namespace.name": "shop", "k8s.node.labels.zone": "z",
		"k8s.node.name": "mine", "k8s.pod.hostname": "web-7d9c-1", "k8s.pod.ip": "10.0.0.1", "k8s.pod.labels.team": "a",
		"k8s.pod.name": "web-7d9c-1", "k8s.pod.start_time": "1970-01-01T00:00:00Z", "k8s.pod.uid": "1", "k8s.replicaset.name": "web-7d9c",
		"k8s.replicaset.uid": "r", "service.instance.id": "shop.web-7d9c-1.app", "service.name": "front", "service.namespace": "shop",
		"service.version": "1.2", "stage": "live", "te": "a", "tier": "gold",
	}
	if got := fmt.Sprint(m.AsRaw()); got != fmt.Sprint(want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// Data may be in flight when its pod is deleted, and another pod may reuse the address.
func TestDeletedPodIsKeptForGracePeriod(t *testing.T) {
	table, now := NewTable(Wanted{Metadata: []string{podUID}, Grace: time.Minute}), time.Unix(0, 0)
	f := func(want string) {
		t.Helper()
		m := newResource(podIP, "10.0.0.1")
		table.Annotate(m, noSender)
		if got := getAttribute(m, podUID); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	table.Put(newWebPod("1", "10.0.0.1"))
	table.Remove("1", now)
	table.Forget(now.Add(time.Second))
	f("1")
	table.Put(newWebPod("2", "10.0.0.1"))
	f("2")
	table.Forget(now.Add(time.Minute))
	f("2")
	table.Remove("2", now)
	table.Forget(now.Add(time.Minute))
	f("")
	if len(table.byKey) > 0 {
		t.Errorf("%d keys are left", len(table.byKey))
	}
}

// A pod is excluded by a name pattern or by its own annotation.
func TestExcludedPodsAreIgnored(t *testing.T) {
	table := NewTable(Wanted{Exclude: []*regexp.Regexp{regexp.MustCompile("-1$")}})
	optedOut := newWebPod("2", "10.0.0.2")
	optedOut.Annotations[ignoreAnnotation] = "true"
	for _, p := range []*corev1.Pod{newWebPod("1", "10.0.0.1"), optedOut, newWebPod("3", "10.0.0.3")} {
		table.Put(p)
	}
	if pods, _, _ := table.Usage(); pods != 1 {
		t.Errorf("%d pods are known", pods)
	}
}

func TestDeploymentNameComesFromOwner(t *testing.T) {
	f := func(fromOwner bool, ownerKind string, wantWatches int, want string) {
		t.Helper()
		w := Wanted{Metadata: []string{deploymentName}, DeploymentFromOwner: fromOwner}
		finder, yes := Finder{Table: NewTable(w)}, true
		finder.putObject(newWebPod("1", "10.0.0.1"))
		finder.putObject(&appsv1.ReplicaSet{
			Namespace: "shop", Name: "web-7d9c", OwnerReferences: []metav1.OwnerReference{{Kind: ownerKind, Name: "owner", UID: "d", Controller: &yes}}})
		m := newResource(podIP, "10.0.0.1")
		finder.Table.Annotate(m, noSender)
		m.Remove(podIP)
		if got, watches := fmt.Sprint(m.AsRaw()), len(w.listWatchKeys(Pods{})); got != want || watches != wantWatches {
			t.Errorf("got %s with %d watches; want %s with %d", got, watches, want, wantWatches)
		}
	}
	f(false, "Deployment", 1, "map[k8s.deployment.name:web]")
	f(true, "Deployment", 2, "map[k8s.deployment.name:owner]")
	f(true, "Rollout", 2, "map[]")
}

func TestRepoDigestComesFromContainerStatus(t *testing.T) {
	f := func(wanted, imageID string, want any) {
		t.Helper()
		table, p := NewTable(Wanted{Metadata: []string{wanted}}), newWebPod("1", "10.0.0.1")
		p.Status.ContainerStatuses[0].ImageID = imageID
		table.Put(p)
		m := newResource(podIP, "10.0.0.1")
		table.Annotate(m, noSender)
		if got := m.AsRaw()[imageDigests]; !reflect.DeepEqual(got, want) {
			t.Errorf("got %#v; want %#v", got, want)
		}
	}
	f(imageDigests, "docker.io/library/web@sha256:ab", []any{"docker.io/library/web@sha256:ab"})
	f(imageDigests, "sha256:ab", nil)
	f(imageDigests, "docker-pullable://web@sha256:ab", nil)
	f(imageName, "docker.io/library/web@sha256:ab", nil)
}

func TestPodThatOptsOutLaterIsDropped(t *testing.T) {
	table := NewTable(Wanted{})
	pod := newWebPod("1", "10.0.0.1")
	table.Put(pod)

	pod.Annotations[ignoreAnnotation] = "true"
	table.Put(pod)
	if pods, _, _ := table.Usage(); pods != 0 {
		t.Errorf("%d pods are known", pods)
	}
}
