package receivers

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/s2"

	"github.com/divvy-collector/divvy/telemetry/sinktest"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// Respond handles a request that the test has already decoded; h is the request header. It reports
// whether the whole request was accepted.
func (r *Receiver) Respond(w http.ResponseWriter, h http.Header, points []Point) bool {
	req := Request{Points: points, Version: protocolVersion(h)}
	req.Bytes, _ = strconv.Atoi(h.Get("Content-Length"))
	return r.Write(req).writeResponse(w, req.Version)
}

// protocolVersion returns the version of remote write that h announces.
func protocolVersion(h http.Header) int {
	if strings.Contains(h.Get("Content-Type"), "io.prometheus.write.v2.Request") {
		return 2
	}
	return 1
}

// writeResponse sends r, or aborts the connection if its status is 0. It returns r.OK().
func (r Reply) writeResponse(w http.ResponseWriter, version int) bool {
	if r.Status == 0 {
		panic(http.ErrAbortHandler)
	}

	if r.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(r.RetryAfter.Seconds())))
	}
	reportsCounts := r.OK() || r.Status/100 == 4
	if version == 2 && reportsCounts {
		const prefix = "X-Prometheus-Remote-Write-"
		w.Header().Set(prefix+"Samples-Written", strconv.Itoa(r.Written.Samples))
		w.Header().Set(prefix+"Histograms-Written", strconv.Itoa(r.Written.Histograms))
		w.Header().Set(prefix+"Exemplars-Written", strconv.Itoa(r.Written.Exemplars))
	}

	if r.OK() {
		w.WriteHeader(r.Status)
		return true
	}
	http.Error(w, r.Text, r.Status)
	return false
}

// ServeHTTP handles snappy-compressed remote write requests of both versions.
func (r *Receiver) ServeHTTP(w http.ResponseWriter, hr *http.Request) {
	body, err := io.ReadAll(hr.Body)
	if err != nil {
		return
	}
	if enc := hr.Header.Get("Content-Encoding"); enc != "snappy" {
		http.Error(w, "only snappy is supported", http.StatusUnsupportedMediaType)
		return
	}

	req := Request{Version: protocolVersion(hr.Header), Bytes: len(body)}
	req.Points, err = decodeRequest(body, req.Version)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	r.Write(req).writeResponse(w, req.Version)
}

func decodeRequest(body []byte, version int) (points []Point, err error) {
	raw, err := s2.Decode(nil, body)
	if err != nil {
		return nil, fmt.Errorf("decompress the request: %w", err)
	}

	if version == 2 {
		return sinktest.Decode2(raw)
	}
	points, _, err = sinktest.Decode1(raw)
	return points, err
}

// A Server serves a Receiver on loopback. Its port is closed while a Fault takes the receiver down.
type Server struct {
	receiver *Receiver
	addr     string

	mu   sync.Mutex      // held while the port is opened or closed
	http *testbed.Server // nil while the port is closed
}

// Serve listens on addr; empty: a free port of 127.0.0.1.
func Serve(addr string, r *Receiver) (*Server, error) {
	s, err := testbed.Serve(addr, 0, r)
	if err != nil {
		return nil, err
	}
	return &Server{receiver: r, addr: s.Addr(), http: s}, nil
}

// URL returns the remote write URL of the server.
func (s *Server) URL() string { return "http://" + s.addr + "/api/v1/write" }

// SetFault replaces the receiver's fault, and closes or opens the port.
func (s *Server) SetFault(f Fault) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	down := f.Down
	f.Down = false
	s.receiver.SetFault(f)

	if down {
		return s.closeLocked()
	}
	if s.http != nil {
		return nil
	}

	var err error
	s.http, err = testbed.Serve(s.addr, 0, s.receiver)
	return err
}

// Close closes the port and every connection, and waits for the requests.
func (s *Server) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closeLocked()
}

// closeLocked closes the port if it is open. The caller must hold mu.
func (s *Server) closeLocked() error {
	if s.http == nil {
		return nil
	}

	err := s.http.Close()
	s.http = nil
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}
