// Package dockerfake is an in-memory fake of the part of the Docker Engine API that collectors use.
// It listens on a Unix socket in the test's directory. The test starts, stops and removes
// containers, and writes their logs.
//
// Responses follow Docker's documentation. The log of a container is kept until the container is
// removed; a response with follow=1 ends when the container stops. A line longer than 16 KiB is
// split into chunks with the same timestamp. The last line of a container may lack its newline.
package dockerfake

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// A Daemon is a fake Docker daemon. It is safe for concurrent use.
type Daemon struct {
	// Host is its address, as in unix:///tmp/docker.sock.
	Host string

	// Before23 selects the behaviour of daemons before version 23, which apply the parameter since to
	// every line instead of only up to the first match. Set it before the first request.
	Before23 bool

	http *httptest.Server

	mu         sync.Mutex // guards the fields below
	containers map[string]*container
	events     []event
	changed    chan struct{} // closed at every change
	epoch      int           // incremented to abort all streaming responses
	denied     map[string]int
	requests   map[string]int
}

// A container exists from Create until Remove.
type container struct {
	id       string
	labels   map[string]string
	terminal bool
	running  bool
	runs     int // number of starts
	address  string
	log      []logChunk
}

// An event is a state change of a container.
type event struct{ id, action string }

// Start starts a Daemon that runs until the test ends.
func Start(t testing.TB) *Daemon {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "docker.sock")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	d := &Daemon{
		Host: "unix://" + socket, containers: map[string]*container{}, changed: make(chan struct{}),
		denied: map[string]int{}, requests: map[string]int{},
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/_ping", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Api-Version", "1.51") })
	mux.HandleFunc("GET /v1.51/containers/json", d.countRequests("list", d.serveContainers))
	mux.HandleFunc("GET /v1.51/networks", d.countRequests("networks", serveNetworks))
	mux.HandleFunc("GET /v1.51/containers/{id}/json", d.countRequests("inspect", d.serveInspect))
	mux.HandleFunc("GET /v1.51/containers/{id}/logs", d.countRequests("logs", d.serveLogs))
	mux.HandleFunc("GET /v1.51/events", d.countRequests("events", d.serveEvents))
	d.http = httptest.NewUnstartedServer(mux)
	_ = d.http.Listener.Close() // the default listener, on loopback
	d.http.Listener = listener
	d.http.Start()
	t.Cleanup(func() { d.AbortStreams(); d.http.Close() })
	return d
}

// applyChange calls f with mu held, and wakes all streaming responses.
func (d *Daemon) applyChange(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
	close(d.changed)
	d.changed = make(chan struct{})
}

// Create creates a container without starting it.
func (d *Daemon) Create(id string, terminal bool, labels map[string]string) {
	d.applyChange(func() {
		n := len(d.containers) + 2
		d.containers[id] = &container{id: id, terminal: terminal, labels: labels, address: fmt.Sprintf("172.17.0.%d", n)}
	})
}

// Run starts a container.
func (d *Daemon) Run(id string) { d.setRunning(id, true, "start") }

// Stop stops a container.
func (d *Daemon) Stop(id string) { d.setRunning(id, false, "die") }

// RunBriefly starts and stops a container, so quickly that no request finds it running.
func (d *Daemon) RunBriefly(id string) {
	d.applyChange(func() { d.events = append(d.events, event{id, "start"}, event{id, "die"}) })
}

func (d *Daemon) setRunning(id string, running bool, action string) {
	d.applyChange(func() {
		c := d.containers[id]
		c.running = running
		if running {
			c.runs++
		}
		d.events = append(d.events, event{id, action})
	})
}

// Remove removes a container and its log.
func (d *Daemon) Remove(id string) {
	d.applyChange(func() {
		delete(d.containers, id)
		d.events = append(d.events, event{id, "destroy"})
	})
}

// AbortStreams aborts all streaming responses, some of them in the middle of a line.
func (d *Daemon) AbortStreams() { d.applyChange(func() { d.epoch++ }) }

// Deny rejects requests of the given kind with status; 0 allows them again. The kinds are list,
// networks, inspect, logs and events.
func (d *Daemon) Deny(kind string, status int) { d.applyChange(func() { d.denied[kind] = status }) }

// RequestCount returns the number of requests of the given kind.
func (d *Daemon) RequestCount(kind string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.requests[kind]
}

// countRequests wraps f to count its requests and to apply Deny.
func (d *Daemon) countRequests(kind string, f http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		d.mu.Lock()
		d.requests[kind]++
		status := d.denied[kind]
		d.mu.Unlock()
		if status != 0 {
			writeError(w, status, "denied by the test")
			return
		}
		f(w, r)
	}
}

func writeError(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"message": message})
}

func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v)
}

// serveContainers lists the running containers or, with the parameter all, every container. It
// knows one filter, that for the status exited.
func (d *Daemon) serveContainers(w http.ResponseWriter, r *http.Request) {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := []any{}
	wantsExited := strings.Contains(r.URL.Query().Get("filters"), `"exited"`)
	for _, c := range d.containers {
		if c.running == wantsExited && r.URL.Query().Get("all") == "" {
			continue
		}

		address := c.address
		if wantsExited {
			address = ""
		}
		out = append(out, map[string]any{
			"Id": c.id, "Names": []string{"/" + c.id}, "Labels": c.labels, "State": "running",
			"HostConfig":      map[string]string{"NetworkMode": "bridge"},
			"NetworkSettings": map[string]any{"Networks": map[string]any{"bridge": map[string]string{"NetworkID": "n1", "IPAddress": address}}},
		})
	}
	writeJSON(w, out)
}

func serveNetworks(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, []any{map[string]any{"Id": "n1", "Name": "bridge", "Scope": "local"}})
}

func (d *Daemon) serveInspect(w http.ResponseWriter, r *http.Request) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := d.containers[r.PathValue("id")]
	if c == nil {
		writeError(w, http.StatusNotFound, "No such container: "+r.PathValue("id"))
		return
	}
	writeJSON(w, map[string]any{
		"Id": c.id, "State": map[string]any{"Running": c.running}, "Config": map[string]any{"Tty": c.terminal},
	})
}

// serveEvents streams new events that match the filter of the request.
func (d *Daemon) serveEvents(w http.ResponseWriter, r *http.Request) {
	var filters map[string]map[string]bool
	_ = json.Unmarshal([]byte(r.URL.Query().Get("filters")), &filters)
	w.Header().Set("Content-Type", "application/json")
	d.mu.Lock()
	next, epoch := len(d.events), d.epoch
	d.mu.Unlock()
	for {
		_ = http.NewResponseController(w).Flush()
		d.mu.Lock()
		list := slices.Clone(d.events[next:])
		changed := d.changed
		currentEpoch := d.epoch
		d.mu.Unlock()
		if currentEpoch != epoch {
			panic(http.ErrAbortHandler)
		}
		for _, e := range list {
			if wanted := filters["event"]; len(wanted) == 0 || wanted[e.action] {
				_ = json.NewEncoder(w).Encode(map[string]any{
					"Type": "container", "Action": e.action, "Actor": map[string]any{"ID": e.id},
				})
			}
		}
		next += len(list)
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

// isTorn reports whether an aborted response ends in the middle of a line.
func isTorn(id string, epoch int) bool { return (len(strings.TrimLeft(id, "0"))+epoch)%2 == 0 }
