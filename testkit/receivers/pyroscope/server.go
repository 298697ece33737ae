// Package pyroscope is a fake Pyroscope server for tests. It records the profiles sent to the
// push API, which it decodes with the upstream libraries, and to POST /ingest.
package pyroscope

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"connectrpc.com/connect"
	pushv1 "github.com/grafana/pyroscope/api/gen/proto/go/push/v1"
	"github.com/prometheus/prometheus/model/labels"
)

// A Push is one received profile.
type Push struct {
	Labels labels.Labels // empty for /ingest
	ID     string
	Raw    []byte
	At     time.Time
	Header http.Header
	URL    string // path and query
}

// A Server is an http.Handler. It is safe for concurrent use.
type Server struct {
	push http.Handler

	mu         sync.Mutex
	statusFunc func(*http.Request) int
	pushes     []Push
	rejected   int
}

// New returns a server that accepts all requests.
func New() *Server {
	s := &Server{}
	s.push = connect.NewUnaryHandler("/push.v1.PusherService/Push", s.handlePush)
	return s
}

// SetStatusFunc sets a function that chooses the status of each response; 200 accepts the profile. If f is
// nil, all requests are accepted.
func (s *Server) SetStatusFunc(f func(*http.Request) int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.statusFunc = f
}

// Pushes returns the accepted profiles in order of arrival.
func (s *Server) Pushes() []Push {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]Push(nil), s.pushes...)
}

// Rejected returns the number of rejected requests.
func (s *Server) Rejected() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rejected
}

// ServeHTTP accepts a request, or responds with the configured error status.
func (s *Server) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	s.mu.Lock()
	statusFunc := s.statusFunc
	s.mu.Unlock()
	if statusFunc != nil {
		if code := statusFunc(req); code != http.StatusOK {
			_, _ = io.Copy(io.Discard, req.Body)
			s.mu.Lock()
			s.rejected++
			s.mu.Unlock()
			http.Error(w, "simulated failure", code)
			return
		}
	}
	if req.URL.Path == "/ingest" {
		body, err := io.ReadAll(req.Body)
		if err != nil {
			return
		}
		s.recordPush(Push{Raw: body, At: time.Now(), Header: req.Header, URL: req.URL.RequestURI()})
		return
	}
	s.push.ServeHTTP(w, req)
}

func (s *Server) handlePush(_ context.Context, req *connect.Request[pushv1.PushRequest]) (*connect.Response[pushv1.PushResponse], error) {
	for _, series := range req.Msg.Series {
		b := labels.NewBuilder(labels.EmptyLabels())
		for _, l := range series.Labels {
			b.Set(l.Name, l.Value)
		}
		for _, sample := range series.Samples {
			s.recordPush(Push{Labels: b.Labels(), ID: sample.ID, Raw: sample.RawProfile, At: time.Now(), Header: req.Header()})
		}
	}
	return connect.NewResponse(&pushv1.PushResponse{}), nil
}

func (s *Server) recordPush(p Push) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pushes = append(s.pushes, p)
}
