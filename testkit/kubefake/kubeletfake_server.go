package kubefake

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// A Kubelet serves pods and their logs. It is an http.Handler and, for tests in virtual time, an
// http.RoundTripper. It is safe for concurrent use.
type Kubelet struct {
	mu             sync.Mutex // guards the fields below, and all containers and files
	pods           map[string]*pod
	changed        chan struct{}  // closed at every change
	aborted        chan struct{}  // closed to abort the open streams
	denied         map[string]int // status by resource: pods or pods/log
	requests       map[string]int // counts by resource
	failure        string         // error text that ends streams with follow=true; empty: none
	missesRotation bool           // open streams stay in the rotated file
	lastID         int
}

// A pod is an API object with its containers, in the order of its spec.
type pod struct {
	object     corev1.Pod
	containers []*Container
}

// NewKubelet returns a server without pods.
func NewKubelet() *Kubelet {
	return &Kubelet{
		pods: map[string]*pod{}, changed: make(chan struct{}), aborted: make(chan struct{}),
		denied: map[string]int{}, requests: map[string]int{},
	}
}

// wakeStreamsLocked signals a change to the open log streams. The caller must hold mu.
func (s *Kubelet) wakeStreamsLocked() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// Add creates a pod with the given restart policy. Its containers are not started.
func (s *Kubelet) Add(namespace, name string, policy corev1.RestartPolicy, containers ...string) []*Container {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastID++
	p := &pod{object: corev1.Pod{
		TypeMeta: metav1.TypeMeta{Kind: "Pod", APIVersion: "v1"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: namespace, Name: name, UID: types.UID(fmt.Sprintf("uid-%d", s.lastID)), CreationTimestamp: metav1.Now(),
		},
		Spec:   corev1.PodSpec{RestartPolicy: policy, NodeName: "n1"},
		Status: corev1.PodStatus{Phase: corev1.PodPending},
	}}
	for _, c := range containers {
		p.containers = append(p.containers, &Container{server: s, pod: p, name: c})
		p.object.Spec.Containers = append(p.object.Spec.Containers, corev1.Container{Name: c})
	}
	s.pods[namespace+"/"+name] = p
	s.wakeStreamsLocked()
	return p.containers
}

// Remove deletes a pod. Its containers stop.
func (s *Kubelet) Remove(namespace, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.pods[namespace+"/"+name].containers {
		c.running = false
	}
	delete(s.pods, namespace+"/"+name)
	s.wakeStreamsLocked()
}

// AbortStreams aborts all open log streams, as a load balancer might.
func (s *Kubelet) AbortStreams() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.aborted)
	s.aborted = make(chan struct{})
}

// Deny rejects requests for pods or pods/log with status; 0 allows them again.
func (s *Kubelet) Deny(resource string, status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.denied[resource] = status
}

// Fail makes each stream with follow=true end with text instead of waiting for new lines. An empty
// text restores the normal behaviour.
func (s *Kubelet) Fail(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = text
}

// MissRotation sets whether open streams stay in the old file after a rotation.
func (s *Kubelet) MissRotation(enabled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missesRotation = enabled
}

// RequestCount returns the number of requests for pods or pods/log.
func (s *Kubelet) RequestCount(resource string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests[resource]
}

// ServeHTTP serves GET /api/v1/namespaces/NS/pods/NAME and its subresource /log.
func (s *Kubelet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	if len(parts) < 6 || parts[4] != "pods" {
		http.NotFound(w, r)
		return
	}
	resource := "pods"
	if len(parts) == 7 {
		resource = "pods/log"
	}
	s.mu.Lock()
	s.requests[resource]++
	denied, p := s.denied[resource], s.pods[parts[3]+"/"+parts[5]]
	s.mu.Unlock()
	group := schema.GroupResource{Resource: "pods"}
	switch {
	case denied == http.StatusForbidden:
		writeKubeletError(w, apierrors.NewForbidden(group, parts[5], fmt.Errorf("account %q cannot get resource %q", "divvy", resource)))
	case denied != 0:
		writeKubeletError(w, apierrors.NewGenericServerResponse(denied, "get", group, parts[5], "denied", 0, true))
	case p == nil:
		writeKubeletError(w, apierrors.NewNotFound(group, parts[5]))
	case resource == "pods":
		s.mu.Lock()
		body, err := json.Marshal(p.buildObject())
		s.mu.Unlock()
		if err != nil {
			panic(err)
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(body)
	default:
		s.serveLog(w, r, p)
	}
}

// writeKubeletError responds with a Status object.
func writeKubeletError(w http.ResponseWriter, err *apierrors.StatusError) {
	status := err.Status()
	status.TypeMeta = metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(int(status.Code))
	_ = json.NewEncoder(w).Encode(status)
}

// serveLog streams the log of a container.
func (s *Kubelet) serveLog(w http.ResponseWriter, r *http.Request, p *pod) {
	q := r.URL.Query()
	since, _ := time.Parse(time.RFC3339, q.Get("sinceTime"))
	s.mu.Lock()
	c := p.findContainer(q.Get("container"))
	var inst *instance
	if c != nil {
		inst = c.findInstance(q.Get("previous") == "true")
	}
	if inst == nil {
		s.mu.Unlock()
		writeKubeletError(w, apierrors.NewBadRequest(fmt.Sprintf("container %q in pod %q is waiting to start: ContainerCreating", q.Get("container"), p.object.Name)))
		return
	}
	if body := inst.failure; body != "" {
		s.mu.Unlock()
		_, _ = w.Write([]byte(body))
		return
	}
	pos := cursor{file: inst.file}
	if q.Get("tailLines") == "1" {
		pos.index = max(0, len(inst.file.records)-1)
	}
	aborted := s.aborted
	s.mu.Unlock()
	flush := http.NewResponseController(w).Flush
	for {
		s.mu.Lock()
		text, more := pos.readRecord(since)
		if !more && pos.file.next != nil && q.Get("follow") == "true" && !s.missesRotation {
			pos.file = pos.file.next
			pos.index = 0
			more = true
		}
		changed := s.changed
		ended := q.Get("follow") != "true" || !inst.isRunning()
		failure := s.failure
		s.mu.Unlock()
		if more {
			_, _ = io.WriteString(w, text)
			continue
		}
		_ = flush()
		if failure != "" && q.Get("follow") == "true" {
			_, _ = io.WriteString(w, failure)
			return
		}
		if ended {
			return
		}
		select {
		case <-changed:
		case <-aborted:
			panic(http.ErrAbortHandler)
		case <-r.Context().Done():
			return
		}
	}
}

// RoundTrip serves a request without a network.
func (s *Kubelet) RoundTrip(r *http.Request) (*http.Response, error) {
	body, in := io.Pipe()
	w := &responseWriter{out: in, header: http.Header{}, headerSent: make(chan struct{})}
	go func() {
		defer func() {
			err := io.EOF
			if recover() != nil {
				err = io.ErrUnexpectedEOF
			} else if ctxErr := r.Context().Err(); ctxErr != nil {
				err = ctxErr
			}
			w.WriteHeader(http.StatusOK)
			_ = in.CloseWithError(err)
		}()
		s.ServeHTTP(w, r)
	}()
	select {
	case <-w.headerSent:
	case <-r.Context().Done():
		_ = body.CloseWithError(r.Context().Err())
		return nil, r.Context().Err()
	}
	stop := func() { _ = body.CloseWithError(errors.New("the client has gone")) }
	return &http.Response{
		StatusCode: w.status, Status: http.StatusText(w.status), Header: w.header, Request: r, ContentLength: -1,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Body: &pipeBody{ReadCloser: body, stop: stop},
	}, nil
}

// A pipeBody is a response body whose Close makes the handler's writes fail.
type pipeBody struct {
	io.ReadCloser
	stop func()
}

func (b *pipeBody) Close() error { b.stop(); return nil }

// A responseWriter is an http.ResponseWriter that writes to a pipe.
type responseWriter struct {
	out        io.Writer
	header     http.Header
	status     int
	once       sync.Once
	headerSent chan struct{}
}

func (w *responseWriter) Header() http.Header { return w.header }

func (w *responseWriter) WriteHeader(status int) {
	w.once.Do(func() { w.status = status; close(w.headerSent) })
}

func (w *responseWriter) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.out.Write(b)
}

// Flush sends the header.
func (w *responseWriter) Flush() { w.WriteHeader(http.StatusOK) }
