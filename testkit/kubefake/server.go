// Package kubefake has in-memory fakes of the Kubernetes API server and of a kubelet, for fast tests.
// The Server serves lists, watches and single objects.
//
// A test adds objects with Set. It can deny access to a resource (Deny), simulate an outage, expire
// resource versions (Expire), and count requests.
//
// Label selectors are supported; the only supported field selector is spec.nodeName. Tests that
// need the behaviour of a real API server use testkit/kubetest.
package kubefake

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

// A Server is a fake API server. It is safe for concurrent use.
type Server struct {
	t      testing.TB
	config rest.Config // for clients

	mu       sync.Mutex // guards the fields below
	version  int
	objects  map[objectKey]runtime.Object
	events   []watchEvent
	epoch    int            // incremented to end all watches
	changed  chan struct{}  // closed at every change
	denied   map[string]int // response status, by resource
	down     bool
	requests map[string]int // counts by verb and resource
}

// An objectKey identifies an object.
type objectKey struct{ resource, namespace, name string }

func (k objectKey) path() string { return k.namespace + "/" + k.name }

// A watchEvent is a change of one object.
type watchEvent struct {
	version int
	kind    string // ADDED, MODIFIED or DELETED
	key     objectKey
	object  runtime.Object
}

// Start starts a Server that runs until the test ends.
func Start(t testing.TB) *Server {
	s := newServer(t)
	server := httptest.NewServer(s)
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	s.config.Host = server.URL
	return s
}

// StartIn starts a Server on an in-memory network, for tests in virtual time. It runs until stop is
// called.
func StartIn(t testing.TB, network *testnet.Net) (s *Server, stop func()) {
	const host = "10.0.0.99:6443"
	s = newServer(t)
	server := &http.Server{Handler: s}
	listener := network.Listen(host)
	go func() { _ = server.Serve(listener) }()
	s.config.Host, s.config.Dial = "http://"+host, network.Dialer("10.0.0.98")
	return s, func() { _ = server.Close() }
}

func newServer(t testing.TB) *Server {
	return &Server{
		t: t, config: rest.Config{QPS: -1}, version: 1, objects: map[objectKey]runtime.Object{}, changed: make(chan struct{}),
		denied: map[string]int{}, requests: map[string]int{},
	}
}

// Config returns the configuration for a client.
func (s *Server) Config() *rest.Config { return rest.CopyConfig(&s.config) }

// Set creates or replaces an object. resource is a plural name, such as "pods".
func (s *Server) Set(resource string, obj runtime.Object) {
	s.t.Helper()
	m, err := meta.Accessor(obj)
	if err != nil {
		s.t.Fatal(err)
	}
	obj = obj.DeepCopyObject()
	obj.GetObjectKind().SetGroupVersionKind(schema.FromAPIVersionAndKind(versionOf(resource), kindOf(resource)))
	s.mu.Lock()
	defer s.mu.Unlock()
	k := objectKey{resource, m.GetNamespace(), m.GetName()}
	kind := "MODIFIED"
	if s.objects[k] == nil {
		kind = "ADDED"
	}
	s.recordEventLocked(k, kind, obj)
	s.objects[k] = obj
}

// Delete removes an object.
func (s *Server) Delete(resource, namespace, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := objectKey{resource, namespace, name}
	if obj := s.objects[k]; obj != nil {
		s.recordEventLocked(k, "DELETED", obj.DeepCopyObject())
		delete(s.objects, k)
	}
}

// recordEventLocked gives obj a new resource version, records the event and wakes the watches. The
// caller must hold mu.
func (s *Server) recordEventLocked(k objectKey, kind string, obj runtime.Object) {
	s.version++
	if m, err := meta.Accessor(obj); err == nil {
		m.SetResourceVersion(fmt.Sprint(s.version))
	}
	s.events = append(s.events, watchEvent{s.version, kind, k, obj})
	s.wakeWatchesLocked()
}

// wakeWatchesLocked signals a change to all watches. The caller must hold mu.
func (s *Server) wakeWatchesLocked() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// Deny rejects requests for a resource with status, which is 403, 404 or 500. Status 0 allows them
// again.
func (s *Server) Deny(resource string, status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.denied[resource] = status
	s.epoch++
	s.wakeWatchesLocked()
}

// SetDown starts or ends an outage, during which all requests fail with status 503.
func (s *Server) SetDown(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = down
	s.epoch++
	s.wakeWatchesLocked()
}

// Expire ends all watches and discards the event history, so that clients have to list again.
func (s *Server) Expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = nil
	s.epoch++
	s.wakeWatchesLocked()
}

// RequestCount returns the number of requests for a resource with a verb: list, watch or get.
func (s *Server) RequestCount(verb, resource string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests[verb+" "+resource]
}

// An apiRequest is a parsed request.
type apiRequest struct {
	verb string
	objectKey
	selector   labels.Selector
	since      int
	limit      int    // page size of a list; 0: unlimited
	after      string // continue token: the last key of the previous page
	host       string // selects pods by spec.nodeName; "": any
	isMetadata bool   // only metadata is requested
}

// parseRequest parses the path and query of r. The path is /api/v1 or /apis/group/version, followed
// by an optional namespaces/x, the resource and an optional name.
func parseRequest(r *http.Request) (apiRequest, error) {
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	if parts[0] == "api" {
		parts = parts[2:]
	} else {
		parts = parts[3:]
	}
	req := apiRequest{verb: "list"}
	if len(parts) > 2 && parts[0] == "namespaces" {
		req.namespace, parts = parts[1], parts[2:]
	}
	req.resource = parts[0]
	if len(parts) > 1 {
		req.verb, req.name = "get", parts[1]
	}
	if r.URL.Query().Get("watch") != "" {
		req.verb = "watch"
	}
	_, _ = fmt.Sscan(r.URL.Query().Get("resourceVersion"), &req.since)
	_, _ = fmt.Sscan(r.URL.Query().Get("limit"), &req.limit)
	req.after = r.URL.Query().Get("continue")
	req.isMetadata = strings.Contains(r.Header.Get("Accept"), "as=PartialObjectMetadata")
	byField, err := fields.ParseSelector(r.URL.Query().Get("fieldSelector"))
	if err != nil {
		return req, err
	}
	req.host, _ = byField.RequiresExactMatch("spec.nodeName")
	req.selector, err = labels.Parse(r.URL.Query().Get("labelSelector"))
	return req, err
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	req, err := parseRequest(r)
	if err != nil {
		writeError(w, apierrors.NewBadRequest(err.Error()))
		return
	}
	s.mu.Lock()
	s.requests[req.verb+" "+req.resource]++
	down, denied := s.down, s.denied[req.resource]
	s.mu.Unlock()
	resource := schema.GroupResource{Resource: req.resource}
	switch {
	case down:
		writeError(w, apierrors.NewServiceUnavailable("down"))
	case denied == http.StatusForbidden:
		writeError(w, apierrors.NewForbidden(resource, req.name, errors.New("no role allows it")))
	case denied == http.StatusNotFound:
		writeError(w, apierrors.NewGenericServerResponse(denied, req.verb, resource, req.name, "", 0, true))
	case denied == http.StatusInternalServerError:
		writeError(w, apierrors.NewInternalError(errors.New("broken")))
	case r.URL.Query().Get("sendInitialEvents") != "":
		writeError(w, apierrors.NewInvalid(schema.GroupKind{}, "", nil))
	case req.verb == "get":
		s.serveGet(w, req)
	case req.verb == "watch":
		s.serveWatch(w, r, req)
	default:
		s.serveList(w, req)
	}
}

// serveGet responds with one object.
func (s *Server) serveGet(w http.ResponseWriter, req apiRequest) {
	s.mu.Lock()
	obj := s.objects[req.objectKey]
	s.mu.Unlock()
	if obj == nil {
		writeError(w, apierrors.NewNotFound(schema.GroupResource{Resource: req.resource}, req.name))
		return
	}
	writeJSON(w, http.StatusOK, obj)
}

// matches reports whether the request selects an object.
func (req apiRequest) matches(k objectKey, obj runtime.Object) bool {
	if pod, ok := obj.(*corev1.Pod); ok && req.host != "" && pod.Spec.NodeName != req.host {
		return false
	}
	m, err := meta.Accessor(obj)
	return err == nil && k.resource == req.resource && (req.namespace == "" || req.namespace == k.namespace) &&
		req.selector.Matches(labels.Set(m.GetLabels()))
}

// convertObject returns the object of a watch event in the requested form.
func (req apiRequest) convertObject(obj runtime.Object) runtime.Object {
	m, err := meta.Accessor(obj)
	if !req.isMetadata || err != nil {
		return obj
	}
	partial := meta.AsPartialObjectMetadata(m)
	partial.TypeMeta = metav1.TypeMeta{Kind: "PartialObjectMetadata", APIVersion: "meta.k8s.io/v1"}
	return partial
}

// serveList responds with one page of the matching objects, sorted by namespace and name.
func (s *Server) serveList(w http.ResponseWriter, req apiRequest) {
	s.mu.Lock()
	items := []runtime.Object{}
	last := ""
	next := ""
	for _, k := range slices.SortedFunc(maps.Keys(s.objects), func(a, b objectKey) int { return strings.Compare(a.path(), b.path()) }) {
		if obj := s.objects[k]; k.path() > req.after && req.matches(k, obj) {
			if req.limit > 0 && len(items) == req.limit {
				next = last
				break
			}
			items, last = append(items, obj), k.path()
		}
	}
	version := s.version
	s.mu.Unlock()
	writeJSON(w, http.StatusOK, map[string]any{
		"kind": kindOf(req.resource) + "List", "apiVersion": versionOf(req.resource),
		"metadata": map[string]string{"resourceVersion": fmt.Sprint(version), "continue": next}, "items": items,
	})
}

// kindOf returns the kind of a resource's objects.
func kindOf(resource string) string {
	return map[string]string{
		"pods": "Pod", "services": "Service", "endpoints": "Endpoints", "nodes": "Node", "namespaces": "Namespace", "events": "Event",
		"endpointslices": "EndpointSlice", "ingresses": "Ingress", "secrets": "Secret", "configmaps": "ConfigMap",
		"podmonitors": "PodMonitor", "servicemonitors": "ServiceMonitor", "probes": "Probe", "scrapeconfigs": "ScrapeConfig",
		"prometheusrules": "PrometheusRule", "alertmanagerconfigs": "AlertmanagerConfig",
	}[resource]
}

// versionOf returns the API group and version of a resource.
func versionOf(resource string) string {
	switch resource {
	case "podmonitors", "servicemonitors", "probes", "prometheusrules":
		return "monitoring.coreos.com/v1"
	case "scrapeconfigs", "alertmanagerconfigs":
		return "monitoring.coreos.com/v1alpha1"
	case "endpointslices":
		return "discovery.k8s.io/v1"
	case "ingresses":
		return "networking.k8s.io/v1"
	}
	return "v1"
}

// serveWatch streams the matching events until the client disconnects or the epoch changes.
func (s *Server) serveWatch(w http.ResponseWriter, r *http.Request, req apiRequest) {
	s.mu.Lock()
	epoch := s.epoch
	gone := req.since < s.version && len(s.events) == 0
	s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	out := json.NewEncoder(w)
	if gone {
		status := apierrors.NewResourceExpired("too old").Status()
		_ = out.Encode(map[string]any{"type": "ERROR", "object": status})
		return
	}
	flush := http.NewResponseController(w).Flush
	for {
		_ = flush()
		list, changed, ended := s.eventsSince(req, epoch)
		for _, event := range list {
			req.since = event.version
			if req.matches(event.key, event.object) {
				_ = out.Encode(map[string]any{"type": event.kind, "object": req.convertObject(event.object)})
			}
		}
		if ended {
			return
		}
		if len(list) > 0 {
			continue
		}
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}

// eventsSince returns the events after req.since, a channel that is closed at the next change, and
// whether the watch must end.
func (s *Server) eventsSince(req apiRequest, epoch int) ([]watchEvent, <-chan struct{}, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []watchEvent
	for _, event := range s.events {
		if event.version > req.since {
			list = append(list, event)
		}
	}
	return list, s.changed, s.epoch != epoch
}

// writeError responds with a Status object.
func writeError(w http.ResponseWriter, err *apierrors.StatusError) {
	status := err.Status()
	status.TypeMeta = metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}
	writeJSON(w, int(status.Code), status)
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}
