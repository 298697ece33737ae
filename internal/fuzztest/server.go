package fuzztest

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// A Route is a valid response, for requests that have Pattern in their path or body.
type Route struct{ Pattern, Body string }

// A Server stands in for the server of a client that makes several requests. It listens on
// loopback. One of its routes returns the fuzzed input, and the others stay valid.
type Server struct {
	URL    string
	Routes []Route // the first match counts

	mu       sync.Mutex
	replaced int // index in Routes, or -1
	body     []byte
}

// StartServer starts a Server that runs until the test ends.
func StartServer(t testing.TB, routes ...Route) *Server {
	s := &Server{Routes: routes, replaced: -1}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.URL = server.URL
	return s
}

// Replace makes the route that a fuzzed number selects return body, until restore is called.
func (s *Server) Replace(route uint8, body []byte) (restore func()) {
	set := func(i int, body []byte) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.replaced, s.body = i, body
	}
	set(int(route)%len(s.Routes), bytes.Clone(body))
	return func() { set(-1, nil) }
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	request, _ := io.ReadAll(r.Body)
	s.mu.Lock()
	replaced, body := s.replaced, s.body
	s.mu.Unlock()
	for i, route := range s.Routes {
		if !strings.Contains(r.URL.Path+" "+string(request), route.Pattern) {
			continue
		}
		if i != replaced {
			body = []byte(route.Body)
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Api-Version", "1.51") // for the client of Docker
		w.Header().Set("X-Consul-Index", "1")
		_, _ = w.Write(body)
		return
	}
	http.NotFound(w, r)
}
