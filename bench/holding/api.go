package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

const podsPerService = 50

// makePod returns a pod whose one target has 32 labels.
func makePod(n int) *corev1.Pod {
	app := fmt.Sprintf("shop-%d", n/podsPerService)
	return &corev1.Pod{
		APIVersion: "v1", Kind: "Pod",
		Namespace: "shop", Name: fmt.Sprintf("%s-7d9f8b6c54-%06d", app, n), ResourceVersion: fmt.Sprint(n + 1),
		UID: types.UID(fmt.Sprintf("3f6c1b52-9d1e-4c7a-8b35-%012d", n)),
		Labels: map[string]string{
			"app": app, "pod-template-hash": "7d9f8b6c54",
			"app.kubernetes.io/part-of": "payments", "app.kubernetes.io/component": "backend", "app.kubernetes.io/version": "1.24.3",
		},
		Annotations:     map[string]string{"prometheus.io/scrape": "true", "prometheus.io/path": "/metrics"},
		OwnerReferences: []metav1.OwnerReference{{Kind: "ReplicaSet", Name: app + "-7d9f8b6c54", Controller: new(true)}},
		Spec: corev1.PodSpec{NodeName: fmt.Sprintf("worker-%d.eu-west-1.internal", n%2000), Containers: []corev1.Container{{
			Name: "app", Image: "registry.eu-west-1.example.org/production/payments/shop/backend-application:1.24.3",
			Ports: []corev1.ContainerPort{{Name: "web", ContainerPort: 8080, Protocol: "TCP"}},
		}}},
		Status: corev1.PodStatus{
			Phase: "Running", PodIP: fmt.Sprintf("127.%d.%d.%d", 100+n>>16, n>>8&255, n&255), HostIP: "127.99.0.1",
			Conditions:        []corev1.PodCondition{{Type: "Ready", Status: "True"}},
			ContainerStatuses: []corev1.ContainerStatus{{Name: "app", ContainerID: fmt.Sprintf("containerd://%064d", n)}},
		},
	}
}

// makeSlice returns the endpoint slice of the service whose pods start at index first. The pod
// substitute replaces the first pod.
func makeSlice(first, substitute int) *discoveryv1.EndpointSlice {
	name := fmt.Sprintf("shop-%d", first/podsPerService)
	slice := &discoveryv1.EndpointSlice{
		APIVersion: "discovery.k8s.io/v1", Kind: "EndpointSlice",
		Namespace: "shop", Name: name, ResourceVersion: fmt.Sprint(substitute + 1), Labels: map[string]string{discoveryv1.LabelServiceName: name},
		AddressType: discoveryv1.AddressTypeIPv4,
		Ports:       []discoveryv1.EndpointPort{{Name: new("web"), Port: new(int32(8080)), Protocol: new(corev1.ProtocolTCP)}},
	}
	for i := range podsPerService {
		pod := makePod(first + i)
		if i == 0 {
			pod = makePod(substitute)
		}
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
			Addresses: []string{pod.Status.PodIP}, NodeName: &pod.Spec.NodeName, Conditions: discoveryv1.EndpointConditions{Ready: new(true)},
			TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
		})
	}
	return slice
}

// A resourceType describes an API resource. If spec is set, the server has one object of the type.
type resourceType struct{ apiVersion, kind, namespace, spec string }

var resourceTypes = map[string]resourceType{
	"pods":            {apiVersion: "v1", kind: "Pod"},
	"namespaces":      {"v1", "Namespace", "", `{}`},
	"podmonitors":     {"monitoring.coreos.com/v1", "PodMonitor", "shop", `{"selector": {}, "podMetricsEndpoints": [{"port": "web", "interval": "15s"}]}`},
	"services":        {apiVersion: "v1", kind: "Service"},
	"endpointslices":  {apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice"},
	"servicemonitors": {"monitoring.coreos.com/v1", "ServiceMonitor", "shop", `{"selector": {}, "endpoints": [{"port": "web", "interval": "15s"}]}`},
	"podlogs":         {"monitoring.grafana.com/v1alpha2", "PodLogs", "shop", `{"selector": {}}`},
}

type watchEvent struct {
	Type   string `json:"type"`
	Object any    `json:"object"`
}

// An apiServer streams generated objects to one client. Its plain lists are empty.
type apiServer struct {
	pods    int
	changes map[string]chan watchEvent // by kind

	isListed atomic.Bool // all pods have been sent
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o, ok := resourceTypes[path.Base(r.URL.Path)]
	if !ok {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if r.FormValue("watch") != "true" {
		fmt.Fprintf(w, `{"apiVersion": %q, "kind": "%sList", "items": []}`, o.apiVersion, o.kind)
		return
	}
	out := json.NewEncoder(w) // a failed write ends the request's context
	if r.FormValue("sendInitialEvents") == "true" {
		s.sendInitialEvents(out, o)
		s.isListed.CompareAndSwap(false, o.kind == "Pod")
	}
	for http.NewResponseController(w).Flush() == nil {
		select {
		case e := <-s.changes[o.kind]:
			_ = out.Encode(e)
		case <-r.Context().Done():
			return
		}
	}
}

func (s *apiServer) sendInitialEvents(out *json.Encoder, o resourceType) {
	send := func(kind, format string, args ...any) {
		body := fmt.Sprintf(`{"apiVersion": %q, "kind": %q, %s}`, o.apiVersion, o.kind, fmt.Sprintf(format, args...))
		_ = out.Encode(watchEvent{kind, json.RawMessage(body)})
	}
	if o.spec != "" {
		send("ADDED", `"metadata": {"namespace": %q, "name": "shop", "resourceVersion": "1"}, "spec": %s`, o.namespace, o.spec)
	}
	for n := range s.pods {
		switch {
		case o.kind == "Pod":
			_ = out.Encode(watchEvent{"ADDED", makePod(n)})
		case n%podsPerService != 0:
		case o.kind == "EndpointSlice":
			_ = out.Encode(watchEvent{"ADDED", makeSlice(n, n)})
		case o.kind == "Service":
			send("ADDED", `"metadata": {"namespace": "shop", "name": "shop-%d", "resourceVersion": "1"}, "spec": {"ipFamilies": ["IPv4"]}`, n/podsPerService)
		}
	}
	send("BOOKMARK", `"metadata": {"resourceVersion": "%d", "annotations": {"k8s.io/initial-events-end": "true"}}`, s.pods)
}
