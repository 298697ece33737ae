package kubeletfake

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

// A Server knows pods. It is an http.Handler, and a http.RoundTripper for tests that have a
// time of their own. Any number of goroutines may use it.
type Server struct {
	mu             sync.Mutex // guards all below, and what containers and files hold
	pods           map[string]*pod
	changed        chan struct{}  // closed at every change
	aborted        chan struct{}  // closed when answers break off
	denied         map[string]int // status by resource: pods or pods/log
	requests       map[string]int // by the same
	failure        string         // text that ends answers that follow; empty: none
	missesRotation bool           // who follows stays in the file that was rotated
	lastID         int
}

// A pod is one, with its containers in their order.
type pod struct {
	object     corev1.Pod
	containers []*Container
}

// New returns a server without pods.
func New() *Server {
	return &Server{
		pods: map[string]*pod{}, changed: make(chan struct{}), aborted: make(chan struct{}),
		denied: map[string]int{}, requests: map[string]int{},
	}
}

// wakeStreamsLocked wakes those who follow.
func (s *Server) wakeStreamsLocked() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// Add makes a pod whose containers have not started. Policy says when they start again.
func (s *Server) Add(namespace, name string, policy corev1.RestartPolicy, containers ...string) []*Container {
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
func (s *Server) Remove(namespace, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.pods[namespace+"/"+name].containers {
		c.running = false
	}
	delete(s.pods, namespace+"/"+name)
	s.wakeStreamsLocked()
}

// Cut breaks all answers off, as a balancer does.
func (s *Server) Cut() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.aborted)
	s.aborted = make(chan struct{})
}

// Deny has questions for pods or pods/log answered with a status; 0 allows them.
func (s *Server) Deny(resource string, status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.denied[resource] = status
}

// Fail ends each answer that would follow a log with a text; empty: no more.
func (s *Server) Fail(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = text
}

// MissRotation has those who follow stay in the file that was rotated.
func (s *Server) MissRotation(enabled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missesRotation = enabled
}

// Asked returns how often pods or pods/log were asked for.
func (s *Server) Asked(resource string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests[resource]
}

// ServeHTTP answers GET /api/v1/namespaces/NS/pods/NAME and the same with /log.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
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
		writeError(w, apierrors.NewForbidden(group, parts[5], fmt.Errorf("account %q cannot get resource %q", "divvy", resource)))
	case denied != 0:
		writeError(w, apierrors.NewGenericServerResponse(denied, "get", group, parts[5], "denied", 0, true))
	case p == nil:
		writeError(w, apierrors.NewNotFound(group, parts[5]))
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

// writeError answers with an error.
func writeError(w http.ResponseWriter, err *apierrors.StatusError) {
	status := err.Status()
	status.TypeMeta = metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(int(status.Code))
	_ = json.NewEncoder(w).Encode(status)
}

// serveLog answers for the log of a container.
func (s *Server) serveLog(w http.ResponseWriter, r *http.Request, p *pod) {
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
		writeError(w, apierrors.NewBadRequest(fmt.Sprintf("container %q in pod %q is waiting to start: ContainerCreating", q.Get("container"), p.object.Name)))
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
			pos.file, pos.index, more = pos.file.next, 0, true
		}
		changed, ended, failure := s.changed, q.Get("follow") != "true" || !inst.isRunning(), s.failure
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

// RoundTrip answers a request without a network.
func (s *Server) RoundTrip(r *http.Request) (*http.Response, error) {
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

// A pipeBody body tells the one who writes it that nobody reads.
type pipeBody struct {
	io.ReadCloser
	stop func()
}

func (e *pipeBody) Close() error { e.stop(); return nil }

// A responseWriter is a http.ResponseWriter.
type responseWriter struct {
	out        io.Writer
	header     http.Header
	status     int
	once       sync.Once
	headerSent chan struct{}
}

func (a *responseWriter) Header() http.Header { return a.header }

func (a *responseWriter) WriteHeader(status int) {
	a.once.Do(func() { a.status = status; close(a.headerSent) })
}

func (a *responseWriter) Write(b []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	return a.out.Write(b)
}

// Flush has the header sent.
func (a *responseWriter) Flush() { a.WriteHeader(http.StatusOK) }
