package fuzztest

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
)

// An Exchange is a valid response, for requests that contain Pattern.
type Exchange struct{ Pattern, Response string }

// A Script describes a server for a protocol other than HTTP.
type Script struct {
	Greets    bool       // the first exchange is not requested, but starts each connection
	Exchanges []Exchange // the first match counts; a request without a match gets no response
	Fixed     []Exchange // precede Exchanges, and are never replaced

	// Frame adds the length or the ID of the request to a response. It may be nil.
	Frame func(request, response []byte) []byte
}

// A Replacement is a fuzzed response.
type Replacement struct {
	Exchange uint8 // selects the exchange
	Unframed bool  // Script.Frame does not apply
	Response []byte
}

// A ScriptedServer runs a Script on loopback. Each read from a client is one request.
type ScriptedServer struct {
	Script
	Address string

	mu          sync.Mutex
	replacement *Replacement // nil: none is pending
}

// Replace makes the server send r once, unless restore is called first.
func (s *ScriptedServer) Replace(r Replacement) (restore func()) {
	set := func(r *Replacement) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.replacement = r
	}
	r.Response = bytes.Clone(r.Response)
	set(&r)
	return func() { set(nil) }
}

// IsPending reports whether the latest replacement has not been sent.
func (s *ScriptedServer) IsPending() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.replacement != nil
}

// findExchange returns the exchange for a request, or nil.
func (s *ScriptedServer) findExchange(request []byte) *Exchange {
	requested := s.Exchanges
	if s.Greets {
		requested = requested[1:]
	}
	for _, list := range [][]Exchange{s.Fixed, requested} {
		for i := range list {
			if strings.Contains(string(request), list[i].Pattern) {
				return &list[i]
			}
		}
	}
	return nil
}

// buildResponse returns the pending replacement for an exchange, or else its valid response.
func (s *ScriptedServer) buildResponse(exchange *Exchange, request []byte) (response []byte, replaced bool) {
	r := &Replacement{Response: []byte(exchange.Response)}
	s.mu.Lock()
	if replaced = s.replacement != nil && &s.Exchanges[int(s.replacement.Exchange)%len(s.Exchanges)] == exchange; replaced {
		r, s.replacement = s.replacement, nil
	}
	s.mu.Unlock()
	if s.Frame == nil || r.Unframed {
		return r.Response, replaced
	}
	return s.Frame(request, r.Response), replaced
}

// StartStreamServer runs a script over TCP until the test ends. A replacement is the last response
// of its connection, so that the client does not wait for the rest of an incomplete one.
func StartStreamServer(t testing.TB, script Script) *ScriptedServer {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &ScriptedServer{Script: script, Address: listener.Addr().String()}
	var running sync.WaitGroup
	var open sync.Map
	accepting := make(chan struct{})
	go func() {
		defer close(accepting)
		for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
			open.Store(c, nil)
			running.Go(func() {
				defer open.Delete(c)
				s.serveStream(c.(*net.TCPConn))
			})
		}
	}()
	t.Cleanup(func() {
		_ = listener.Close()
		<-accepting
		for c := range open.Range {
			_ = c.(net.Conn).Close()
		}
		running.Wait()
	})
	return s
}

func (s *ScriptedServer) serveStream(c *net.TCPConn) {
	defer c.Close()
	_ = c.SetLinger(0) // closed connections would use up the ports
	buffer := make([]byte, 16<<10)
	for greet := s.Greets; ; greet = false {
		exchange, n := &s.Exchanges[0], 0
		if !greet {
			var err error
			if n, err = c.Read(buffer); err != nil {
				return
			}
			if exchange = s.findExchange(buffer[:n]); exchange == nil {
				continue
			}
		}
		response, replaced := s.buildResponse(exchange, buffer[:n])
		_, _ = c.Write(response)
		if replaced {
			_ = c.CloseWrite()
			_, _ = io.Copy(io.Discard, c)
			return
		}
	}
}

// StartDatagramServer runs a script over UDP until the test ends. The valid response follows a
// replacement, so that a client that ignores the replacement does not wait for its timeout.
func StartDatagramServer(t testing.TB, script Script) *ScriptedServer {
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &ScriptedServer{Script: script, Address: c.LocalAddr().String()}
	var running sync.WaitGroup
	running.Go(func() {
		buffer := make([]byte, 64<<10)
		for n, client, err := c.ReadFrom(buffer); err == nil; n, client, err = c.ReadFrom(buffer) {
			exchange := s.findExchange(buffer[:n])
			for more := exchange != nil; more; {
				var response []byte
				response, more = s.buildResponse(exchange, buffer[:n])
				_, _ = c.WriteTo(response, client)
			}
		}
	})
	t.Cleanup(func() {
		_ = c.Close()
		running.Wait()
	})
	return s
}
