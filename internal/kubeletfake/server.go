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
	mu      sync.Mutex // guards all below, and what containers and files hold
	pods    map[string]*pod
	news    chan struct{}  // closed at every change
	cut     chan struct{}  // closed when answers break off
	denied  map[string]int // status by resource: pods or pods/log
	asked   map[string]int // by the same
	fail    string         // text that ends answers that follow; empty: none
	misses  bool           // who follows stays in the file that was rotated
	serials int
}

// A pod is one, with its containers in their order.
type pod struct {
	object     corev1.Pod
	containers []*Container
}

// New returns a server without pods.
func New() *Server {
	return &Server{
		pods: map[string]*pod{}, news: make(chan struct{}), cut: make(chan struct{}),
		denied: map[string]int{}, asked: map[string]int{},
	}
}

// changedLocked wakes those who follow.
func (s *Server) changedLocked() {
	close(s.news)
	s.news = make(chan struct{})
}

// Add makes a pod whose containers have not started. Policy says when they start again.
func (s *Server) Add(namespace, name string, policy corev1.RestartPolicy, containers ...string) []*Container {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serials++
	p := &pod{object: corev1.Pod{
		TypeMeta: metav1.TypeMeta{Kind: "Pod", APIVersion: "v1"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: namespace, Name: name, UID: types.UID(fmt.Sprintf("uid-%d", s.serials)), CreationTimestamp: metav1.Now(),
		},
		Spec:   corev1.PodSpec{RestartPolicy: policy, NodeName: "n1"},
		Status: corev1.PodStatus{Phase: corev1.PodPending},
	}}
	for _, c := range containers {
		p.containers = append(p.containers, &Container{server: s, pod: p, name: c})
		p.object.Spec.Containers = append(p.object.Spec.Containers, corev1.Container{Name: c})
	}
	s.pods[namespace+"/"+name] = p
	s.changedLocked()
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
	s.changedLocked()
}

// Cut breaks all answers off, as a balancer does.
func (s *Server) Cut() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.cut)
	s.cut = make(chan struct{})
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
	s.fail = text
}

// MissRotation has those who follow stay in the file that was rotated.
func (s *Server) MissRotation(is bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.misses = is
}

// Asked returns how often pods or pods/log were asked for.
func (s *Server) Asked(resource string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.asked[resource]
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
	s.asked[resource]++
	denied, p := s.denied[resource], s.pods[parts[3]+"/"+parts[5]]
	s.mu.Unlock()
	group := schema.GroupResource{Resource: "pods"}
	switch {
	case denied == http.StatusForbidden:
		refuse(w, apierrors.NewForbidden(group, parts[5], fmt.Errorf("account %q cannot get resource %q", "divvy", resource)))
	case denied != 0:
		refuse(w, apierrors.NewGenericServerResponse(denied, "get", group, parts[5], "denied", 0, true))
	case p == nil:
		refuse(w, apierrors.NewNotFound(group, parts[5]))
	case resource == "pods":
		s.mu.Lock()
		body, err := json.Marshal(p.status())
		s.mu.Unlock()
		if err != nil {
			panic(err)
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(body)
	default:
		s.log(w, r, p)
	}
}

// refuse answers with an error.
func refuse(w http.ResponseWriter, err *apierrors.StatusError) {
	status := err.Status()
	status.TypeMeta = metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(int(status.Code))
	_ = json.NewEncoder(w).Encode(status)
}

// log answers for the log of a container.
func (s *Server) log(w http.ResponseWriter, r *http.Request, p *pod) {
	q := r.URL.Query()
	since, _ := time.Parse(time.RFC3339, q.Get("sinceTime"))
	s.mu.Lock()
	c := p.container(q.Get("container"))
	var of *instance
	if c != nil {
		of = c.instance(q.Get("previous") == "true")
	}
	if of == nil {
		s.mu.Unlock()
		refuse(w, apierrors.NewBadRequest(fmt.Sprintf("container %q in pod %q is waiting to start: ContainerCreating", q.Get("container"), p.object.Name)))
		return
	}
	if body := of.failure; body != "" {
		s.mu.Unlock()
		_, _ = w.Write([]byte(body))
		return
	}
	at := cursor{file: of.file}
	if q.Get("tailLines") == "1" {
		at.at = max(0, len(of.file.pieces)-1)
	}
	cut := s.cut
	s.mu.Unlock()
	flush := http.NewResponseController(w).Flush
	for {
		s.mu.Lock()
		text, more := at.read(since)
		if !more && at.file.next != nil && q.Get("follow") == "true" && !s.misses {
			at.file, at.at, more = at.file.next, 0, true
		}
		news, ended, fail := s.news, q.Get("follow") != "true" || !of.running(), s.fail
		s.mu.Unlock()
		if more {
			_, _ = io.WriteString(w, text)
			continue
		}
		_ = flush()
		if fail != "" && q.Get("follow") == "true" {
			_, _ = io.WriteString(w, fail)
			return
		}
		if ended {
			return
		}
		select {
		case <-news:
		case <-cut:
			panic(http.ErrAbortHandler)
		case <-r.Context().Done():
			return
		}
	}
}

// RoundTrip answers a request without a network.
func (s *Server) RoundTrip(r *http.Request) (*http.Response, error) {
	body, in := io.Pipe()
	w := &answer{out: in, header: http.Header{}, begun: make(chan struct{})}
	go func() {
		defer func() {
			err := io.EOF
			if recover() != nil {
				err = io.ErrUnexpectedEOF
			} else if gone := r.Context().Err(); gone != nil {
				err = gone
			}
			w.WriteHeader(http.StatusOK)
			_ = in.CloseWithError(err)
		}()
		s.ServeHTTP(w, r)
	}()
	select {
	case <-w.begun:
	case <-r.Context().Done():
		_ = body.CloseWithError(r.Context().Err())
		return nil, r.Context().Err()
	}
	stop := func() { _ = body.CloseWithError(errors.New("the client has gone")) }
	return &http.Response{
		StatusCode: w.status, Status: http.StatusText(w.status), Header: w.header, Request: r, ContentLength: -1,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Body: &ending{ReadCloser: body, stop: stop},
	}, nil
}

// An ending body tells the one who writes it that nobody reads.
type ending struct {
	io.ReadCloser
	stop func()
}

func (e *ending) Close() error { e.stop(); return nil }

// An answer is a http.ResponseWriter.
type answer struct {
	out    io.Writer
	header http.Header
	status int
	once   sync.Once
	begun  chan struct{}
}

func (a *answer) Header() http.Header { return a.header }

func (a *answer) WriteHeader(status int) {
	a.once.Do(func() { a.status = status; close(a.begun) })
}

func (a *answer) Write(b []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	return a.out.Write(b)
}

// Flush has the header sent.
func (a *answer) Flush() { a.WriteHeader(http.StatusOK) }
