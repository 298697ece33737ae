package componenttest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
)

// An APIServer is a fake Kubernetes API server. Each path serves an object or a watchable list.
type APIServer struct {
	*httptest.Server

	mu       sync.Mutex
	objects  map[string][]string // by path, in JSON
	denied   map[string]bool     // forbidden paths
	requests []url.URL
	changed  chan struct{} // closed by the next change
}

// kinds maps each listable resource to its API version and kind.
var kinds = map[string][2]string{
	"pods":           {"v1", "Pod"},
	"services":       {"v1", "Service"},
	"nodes":          {"v1", "Node"},
	"namespaces":     {"v1", "Namespace"},
	"endpoints":      {"v1", "Endpoints"},
	"endpointslices": {"discovery.k8s.io/v1", "EndpointSlice"},
	"ingresses":      {"networking.k8s.io/v1", "Ingress"},
}

// StartAPIServer starts an empty server that runs until the test ends.
func StartAPIServer(t *testing.T) *APIServer {
	s := &APIServer{objects: map[string][]string{}, denied: map[string]bool{}, changed: make(chan struct{})}
	s.Server = httptest.NewServer(s)
	t.Cleanup(func() {
		s.CloseClientConnections()
		s.Close()
	})
	return s
}

// SetObjects replaces the objects at path and notifies watchers.
func (s *APIServer) SetObjects(path string, objects ...string) {
	s.change(func() { s.objects[path] = objects })
}

// SetDenied forbids or permits reading path.
func (s *APIServer) SetDenied(path string, denied bool) { s.change(func() { s.denied[path] = denied }) }

func (s *APIServer) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()

	f()
	close(s.changed)
	s.changed = make(chan struct{})
}

// lookUpPath returns the current state of path, and a channel that the next change closes.
func (s *APIServer) lookUpPath(path string) (objects []string, exists, denied bool, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()

	objects, exists = s.objects[path]
	return objects, exists, s.denied[path], s.changed
}

// HasReceived reports whether a request for the path had all of the parameters.
func (s *APIServer) HasReceived(path string, want url.Values) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.ContainsFunc(s.requests, func(u url.URL) bool {
		for name := range want {
			if u.Query().Get(name) != want.Get(name) {
				return false
			}
		}
		return u.Path == path
	})
}

// ServeHTTP handles get, list and watch requests.
func (s *APIServer) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	s.mu.Lock()
	s.requests = append(s.requests, *req.URL)
	s.mu.Unlock()

	parts := strings.Split(req.URL.Path, "/")
	last := parts[len(parts)-1]
	w.Header().Set("Content-Type", "application/json")

	objects, exists, denied, _ := s.lookUpPath(req.URL.Path)
	kind, list := kinds[last]
	switch {
	case denied:
		writeFailure(w, http.StatusForbidden, "Forbidden", fmt.Sprintf(`%s is forbidden: User "u" cannot do that`, last))
	case !exists && !list:
		writeFailure(w, http.StatusNotFound, "NotFound", fmt.Sprintf("%q not found", last))
	case !list:
		fmt.Fprint(w, objects[0])
	case req.URL.Query().Get("watch") != "":
		s.serveWatch(w, req, kind)
	default:
		fmt.Fprintf(w, `{"apiVersion": %q, "kind": "%sList", "metadata": {"resourceVersion": "1"}, "items": [%s]}`,
			kind[0], kind[1], strings.Join(objects, ","))
	}
}

// writeFailure responds with a Status object.
func writeFailure(w http.ResponseWriter, code int, reason, message string) {
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(map[string]any{
		"apiVersion": "v1",
		"kind":       "Status",
		"status":     "Failure",
		"reason":     reason,
		"message":    message,
		"code":       code,
	})
}

// serveWatch streams an event for each added or deleted object until the client disconnects.
func (s *APIServer) serveWatch(w http.ResponseWriter, req *http.Request, kind [2]string) {
	var known []string
	sendEvent := func(event, object string) {
		object = strings.Replace(object, "{", fmt.Sprintf(`{"apiVersion": %q, "kind": %q,`, kind[0], kind[1]), 1)
		fmt.Fprintf(w, "{\"type\": %q, \"object\": %s}\n", event, object)
	}

	objects, _, _, changed := s.lookUpPath(req.URL.Path)
	initial := req.URL.Query().Get("sendInitialEvents") == "true"
	if !initial {
		known = objects
	}

	for {
		for _, o := range objects {
			if !slices.Contains(known, o) {
				sendEvent("ADDED", o)
			}
		}
		for _, o := range known {
			if !slices.Contains(objects, o) {
				sendEvent("DELETED", o)
			}
		}
		if initial {
			sendEvent("BOOKMARK",
				`{"metadata": {"resourceVersion": "1", "annotations": {"k8s.io/initial-events-end": "true"}}}`)
			initial = false
		}

		w.(http.Flusher).Flush()
		known = objects

		select {
		case <-req.Context().Done():
			return
		case <-changed:
		}
		objects, _, _, changed = s.lookUpPath(req.URL.Path)
	}
}
