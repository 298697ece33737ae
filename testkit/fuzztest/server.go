package fuzztest

import (
	"bytes"
	"cmp"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// A Route is a valid response, for requests that have Pattern in their path, their body or
// the header that names an operation of AWS.
type Route struct {
	Pattern, Body string
	Status        int // 0: 200
}

// maxReplacements limits the responses with one fuzzed input, which may link to a next page.
const maxReplacements = 8

// A Server stands in for the server of a client that makes several requests. It listens on
// loopback. One of its routes returns the fuzzed input, and the others stay valid.
type Server struct {
	URL    string
	Routes []Route // the first match counts

	// DisableKeepAlives is for clients that leave idle connections open. Set it before a request.
	DisableKeepAlives bool

	mu       sync.Mutex
	replaced int // index in Routes, or -1
	body     []byte
	uses     int // of body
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
		s.replaced = i
		s.body = body
		s.uses = 0
	}
	set(int(route)%len(s.Routes), bytes.Clone(body))
	return func() { set(-1, nil) }
}

// selectBody returns the next response of a route.
func (s *Server) selectBody(route int) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if route != s.replaced || s.uses == maxReplacements {
		return []byte(s.Routes[route].Body)
	}
	s.uses++
	return s.body
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	request, _ := io.ReadAll(r.Body)
	if s.DisableKeepAlives {
		w.Header().Set("Connection", "close")
	}
	for i, route := range s.Routes {
		if !strings.Contains(r.URL.Path+" "+string(request)+" "+r.Header.Get("X-Amz-Target"), route.Pattern) {
			continue
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Api-Version", "1.51")            // for the client of Docker
		w.Header().Set("Smithy-Protocol", "rpc-v2-cbor") // for the client of CloudWatch
		w.Header().Set("X-Consul-Index", "1")
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "60")
		w.WriteHeader(cmp.Or(route.Status, http.StatusOK))
		_, _ = w.Write(s.selectBody(i))
		return
	}
	http.NotFound(w, r)
}

// StartProxy starts an HTTP proxy on loopback that passes the requests for every host to handler,
// and returns its URL. The proxy tunnels HTTPS to tlsAddress, which has an untrusted certificate.
func StartProxy(t testing.TB, handler http.Handler) (url, tlsAddress string) {
	secure := httptest.NewUnstartedServer(handler)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	t.Cleanup(secure.Close)
	tlsAddress = secure.Listener.Addr().String()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodConnect {
			serveTunnel(w, tlsAddress)
		} else {
			handler.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL, tlsAddress
}

func serveTunnel(w http.ResponseWriter, address string) {
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		_, _ = io.Copy(server, client)
		_ = server.Close()
	})
	_, _ = io.Copy(client, server)
	_ = client.Close()
}
