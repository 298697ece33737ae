package testbed

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// Config configures a Bed.
type Config struct {
	Fleet    FleetConfig
	Receiver ReceiverConfig
	Addr     string // host:port to listen on; empty: a free port of 127.0.0.1
	HTTPS    HTTPS  // /sd lists the targets at this address, if there is one
}

// A Bed serves a fleet and a receiver over HTTP:
//
//	/t/<n>/metrics, /sd    the fleet
//	/api/v1/write          the receiver
//	/report                both reports as JSON; ?settle=5s leaves recent scrapes out
//	/mode?target=&kind=&delay=&until=   POST: Fleet.SetMode; without target, of all
//	/fault                 POST: Receiver.SetFault with a Fault as JSON
type Bed struct {
	Fleet    *Fleet
	Receiver *Receiver

	server    *Server
	tlsServer *Server // nil without HTTPS
}

// Status is the response of /report.
type Status struct {
	Series   int     `json:"series"`   // of the fleet
	Answered int64   `json:"answered"` // scrapes served by the fleet
	Increase float64 `json:"increase"` // with FleetConfig.Replicas: of all values, if each target is scraped once
	Receiver Report  `json:"receiver"`
	Verdict  Verdict `json:"verdict"`
}

// Open starts serving a new fleet and a new receiver. Close stops them.
func Open(cfg Config) (*Bed, error) {
	b := &Bed{Fleet: NewFleet(cfg.Fleet), Receiver: NewReceiver(cfg.Receiver)}

	var err error
	if cfg.HTTPS.Addr != "" {
		b.tlsServer, err = cfg.HTTPS.Serve(cfg.Fleet.Hosts, b)
		if err != nil {
			return nil, err
		}
	}

	b.server, err = Serve(cfg.Addr, cfg.Fleet.Hosts, b)
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// Addr returns host:port of the bed.
func (b *Bed) Addr() string { return b.server.Addr() }

// WriteURL returns the remote write URL of the receiver.
func (b *Bed) WriteURL() string { return "http://" + b.Addr() + "/api/v1/write" }

// DiscoveryURL returns the HTTP service discovery URL of the fleet.
func (b *Bed) DiscoveryURL() string { return "http://" + b.Addr() + "/sd" }

// Groups returns the targets as service discovery groups.
func (b *Bed) Groups() []Group { return b.Fleet.Groups(b.Addr()) }

// Status returns both reports. Scrapes younger than settle are left out of the
// verdict.
func (b *Bed) Status(settle time.Duration) Status {
	return Status{
		Series:   b.Fleet.Series(),
		Answered: b.Fleet.Answered(),
		Increase: b.Fleet.increasePerRound(),
		Receiver: b.Receiver.Report(),
		Verdict:  Check(b.Fleet, b.Receiver, time.Now().Add(-settle)),
	}
}

// Close closes every connection and waits for the servers to stop.
func (b *Bed) Close() (err error) {
	for _, s := range []*Server{b.server, b.tlsServer} {
		if s != nil {
			err = errors.Join(err, s.Close())
		}
	}
	return err
}

// ServeHTTP routes a request to the fleet, the receiver or the controls.
func (b *Bed) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var err error
	switch r.URL.Path {
	case "/api/v1/write":
		b.Receiver.ServeHTTP(w, r)
	case "/sd":
		if b.tlsServer != nil {
			r.Host = b.tlsServer.Addr()
		}
		b.Fleet.ServeHTTP(w, r)
	case "/report":
		err = b.serveReport(w, r)
	case "/mode":
		err = b.setMode(r)
	case "/fault":
		var f Fault
		err = json.NewDecoder(r.Body).Decode(&f)
		if err == nil {
			b.Receiver.SetFault(f)
		}
	default:
		b.Fleet.ServeHTTP(w, r)
	}

	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func (b *Bed) serveReport(w http.ResponseWriter, r *http.Request) error {
	settle := 5 * time.Second
	if text := r.FormValue("settle"); text != "" {
		var err error
		settle, err = time.ParseDuration(text)
		if err != nil {
			return fmt.Errorf("read settle: %w", err)
		}
	}

	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(b.Status(settle))
}

func (b *Bed) setMode(r *http.Request) error {
	m := Mode{Kind: Kind(r.FormValue("kind"))}
	for name, d := range map[string]*time.Duration{"delay": &m.Delay, "until": &m.Until} {
		text := r.FormValue(name)
		if text == "" {
			continue
		}

		var err error
		*d, err = time.ParseDuration(text)
		if err != nil {
			return fmt.Errorf("read %s: %w", name, err)
		}
	}

	if text := r.FormValue("target"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 || n >= len(b.Fleet.targets) {
			return fmt.Errorf("read target: there is no target %q", text)
		}
		b.Fleet.SetMode(n, m)
		return nil
	}

	for n := range b.Fleet.targets {
		b.Fleet.SetMode(n, m)
	}
	return nil
}

// A Server serves one http.Handler on loopback until it is closed.
type Server struct {
	http *http.Server
	addr string
	done sync.WaitGroup
}

// sharedListenerMinHosts is the number of addresses from which a single listener serves all of
// them. One listener each would need too many file descriptors.
const sharedListenerMinHosts = 1000

// Serve listens on addr (empty: a free port of 127.0.0.1), and on the same port of the first hosts
// loopback addresses of a fleet. To simulate an outage, close the Server and serve the same address
// again.
func Serve(addr string, hosts int, h http.Handler) (*Server, error) {
	return startServer(addr, hosts, &http.Server{Handler: h})
}

func startServer(addr string, hosts int, h *http.Server) (*Server, error) {
	if addr == "" {
		addr = "127.0.0.1:0"
	}

	if hosts >= sharedListenerMinHosts {
		l, err := listenLoopback("tcp", addr)
		if err != nil {
			return nil, fmt.Errorf("serve the testbed: %w", err)
		}
		_, port, _ := net.SplitHostPort(l.Addr().String())
		return newServer(h, net.JoinHostPort("127.0.0.1", port), l), nil
	}

	first, err := Listen(addr)
	if err != nil {
		return nil, fmt.Errorf("serve the testbed: %w", err)
	}

	listeners := []net.Listener{first}
	_, port, _ := net.SplitHostPort(first.Addr().String())
	for i := range hosts {
		l, err := Listen(net.JoinHostPort(loopbackHost(i), port))
		if err != nil {
			for _, open := range listeners {
				open.Close()
			}
			return nil, fmt.Errorf("serve the testbed: %w", err)
		}
		listeners = append(listeners, l)
	}

	return newServer(h, first.Addr().String(), listeners...), nil
}

// Listen listens on a TCP address that may just have been closed. A process that another test is
// starting has a copy of every socket until it executes its program, so the port can stay in use
// for a moment.
func Listen(addr string) (net.Listener, error) {
	deadline := time.Now().Add(2 * time.Second)
	for {
		l, err := net.Listen("tcp", addr)
		if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(deadline) {
			return l, err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// newServer serves h on the listeners.
func newServer(h *http.Server, addr string, listeners ...net.Listener) *Server {
	s := &Server{http: h, addr: addr}
	config := h.TLSConfig.Clone()
	for _, l := range listeners {
		if config != nil {
			l = tls.NewListener(l, config)
		}
		s.done.Go(func() { s.http.Serve(l) })
	}
	return s
}

// Addr returns host:port of the server.
func (s *Server) Addr() string { return s.addr }

// Close stops listening, gives in-flight requests a second to finish, closes every connection and
// waits. Without this grace period, requests could be accepted but never acknowledged.
func (s *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()

	s.http.Shutdown(ctx)
	err := s.http.Close()
	s.done.Wait()

	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}
