package listener

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/base/supervise"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var anyPort = Address{Network: "tcp", Address: "127.0.0.1:0"}

func listen(t *testing.T, s *Sockets, cfg Config) *Listener {
	t.Helper()
	l, err := s.Listen(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func dial(t *testing.T, a net.Addr) net.Conn {
	t.Helper()
	c, err := net.Dial(a.Network(), a.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// runUntilStopped calls run in a goroutine. stop cancels its context and waits for it.
func runUntilStopped(t *testing.T, ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { run(ctx) })
	stop = func() { cancel(); wg.Wait() }
	t.Cleanup(stop)
	return stop
}

// A testServer is a Server that calls a function.
type testServer struct {
	address Address
	run     func(context.Context, *testServer)
}

func (s *testServer) Address() Address        { return s.address }
func (s *testServer) Run(ctx context.Context) { s.run(ctx, s) }

func TestReloadsLoseNoConnectionRequestOrDatagram(t *testing.T) {
	type server func(ctx context.Context, s *Sockets, a Address, listening chan<- net.Addr) error
	f := func(name, network string, serve server, exchange func(c net.Conn) error) {
		t.Run(name, func(t *testing.T) {
			var sockets Sockets
			listening := make(chan net.Addr, 1)
			newServer := func() []*testServer {
				return []*testServer{{Address{Network: network, Address: "127.0.0.1:0"}, func(ctx context.Context, s *testServer) {
					if err := serve(ctx, &sockets, s.address, listening); err != nil {
						t.Error(err)
					}
				}}}
			}
			wanted := cell.New(newServer())
			stop := runUntilStopped(t, t.Context(), func(ctx context.Context) { Follow(ctx, &sockets, wanted) })
			addr := <-listening
			for range 100 {
				c := dial(t, addr)
				wanted.Set(newServer())
				c.SetDeadline(time.Now().Add(time.Minute))
				if err := errors.Join(exchange(c), c.Close()); err != nil {
					t.Error(err)
				}
				if next := <-listening; next.String() != addr.String() {
					t.Fatalf("the socket was opened again, at %s", next)
				}
			}
			stop()
			if len(sockets.open) > 0 {
				t.Error("the socket outlives its servers")
			}
		})
	}
	expect := func(request, response string) func(net.Conn) error {
		return func(c net.Conn) error {
			io.WriteString(c, request)
			got := make([]byte, len(response))
			if _, err := io.ReadFull(c, got); string(got) != response {
				return fmt.Errorf("got %q, %v; want %q", got, err, response)
			}
			return nil
		}
	}
	onListener := func(serve func(context.Context, *Listener) error) server {
		return func(ctx context.Context, s *Sockets, a Address, listening chan<- net.Addr) error {
			l, err := s.Listen(ctx, Config{Address: a})
			if err != nil {
				return err
			}
			listening <- l.Addr()
			return serve(ctx, l)
		}
	}
	f("connections", "tcp", onListener(func(ctx context.Context, l *Listener) error {
		ServeConnections(ctx, l, time.Minute, func(c net.Conn) { io.CopyN(c, c, 2) })
		return nil
	}), expect("hi", "hi"))
	f("HTTP", "tcp", onListener(func(ctx context.Context, l *Listener) error {
		return ServeHTTP(ctx, l, time.Minute, &http.Server{Handler: http.NotFoundHandler()})
	}), expect("GET / HTTP/1.1\r\nHost: x\r\n\r\n", "HTTP/1.1 404"))
	f("datagrams", "udp", func(ctx context.Context, s *Sockets, a Address, listening chan<- net.Addr) error {
		l, err := s.ListenPacket(ctx, PacketConfig{Address: a})
		if err != nil {
			return err
		}
		listening <- l.Conn.LocalAddr()
		return ServePackets(ctx, l, func(data []byte, from net.Addr) { l.Conn.WriteTo(data, from) })
	}, expect("hi", "hi"))
}

func TestBusyPortNamesItsOwner(t *testing.T) {
	var own, other Sockets
	first := listen(t, &other, Config{Address: anyPort})
	same := Address{Network: "tcp", Address: first.Addr().String()}
	if _, err := own.Listen(t.Context(), Config{Address: same}); err == nil || errors.Is(err, ErrOwnPort) {
		t.Errorf("the port of another component: %v", err)
	}
	first.Close()
	own.Retain(func(Address) bool { return true })
	defer own.Retain(nil)
	l := listen(t, &own, Config{Address: same})
	same.Server = "second"
	if _, err := own.Listen(t.Context(), Config{Address: same}); !errors.Is(err, ErrOwnPort) {
		t.Errorf("the port of another server of the component: %v", err)
	}
	l.Close()
	listen(t, &own, Config{Address: same}) // a retained socket without a server is closed to free the port
}

func TestConnectionsWaitForASlotAndForMemory(t *testing.T) {
	account, heap := memorytest.NewAccount(100 << 20)
	l := listen(t, new(Sockets), Config{Address: anyPort, MaxConnections: minConnections + 1, Memory: account})
	accepted := make(chan net.Conn)
	runUntilStopped(t, t.Context(), func(ctx context.Context) {
		defer context.AfterFunc(ctx, func() { l.Close() })()
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			accepted <- c
		}
	})
	expectWaiting := func(resource string) {
		select {
		case c := <-accepted:
			c.Close()
			t.Fatal("a connection was accepted without", resource)
		case <-time.After(100 * time.Millisecond):
		}
	}
	heap.SetLive(100 << 20)
	for range minConnections {
		dial(t, l.Addr())
		defer (<-accepted).Close()
	}
	heap.SetLive(0)
	dial(t, l.Addr())
	dial(t, l.Addr())
	first := <-accepted
	expectWaiting("a slot")
	heap.SetLive(71 << 20)
	_ = account.Check(1 << 20) // it measures the heap
	first.Close()
	for account.LoadRejections().Requests == 0 { // a short wait is not reported
		expectWaiting("memory")
	}
	heap.SetLive(0)
	(<-accepted).Close()
	if r := account.LoadRejections(); !strings.HasPrefix(r.Message, "connections wait") {
		t.Errorf("the rejection message is %q", r.Message)
	}
}

func TestStoppingServerDrainsConnections(t *testing.T) {
	l := listen(t, new(Sockets), Config{Address: anyPort})
	for range 3 { // they wait in the kernel, and stay open
		io.WriteString(dial(t, l.Addr()), "line\n")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var read atomic.Int64
	ServeConnections(ctx, l, time.Hour, func(c net.Conn) {
		n, _ := io.Copy(io.Discard, c)
		read.Add(n)
	})
	if read.Load() != 15 {
		t.Errorf("%d of 15 bytes were read", read.Load())
	}
}

func TestPanicAffectsOnlyItsSender(t *testing.T) {
	restarts := make(chan bool, 3)
	ctx := supervise.NewContext(t.Context(), supervise.New(slog.New(slog.DiscardHandler), func(_ *supervise.Panic, restart bool) { restarts <- restart }))
	var sockets Sockets
	served := make(chan struct{})
	serve := func(message string) {
		if !strings.Contains(message, "good") {
			panic("bad message")
		}
		served <- struct{}{}
	}
	streams, requests := listen(t, &sockets, Config{Address: anyPort}), listen(t, new(Sockets), Config{Address: anyPort})
	runUntilStopped(t, ctx, func(ctx context.Context) {
		ServeConnections(ctx, streams, 0, func(c net.Conn) {
			b := make([]byte, 10)
			io.ReadFull(c, b)
			serve(string(b))
		})
	})
	runUntilStopped(t, ctx, func(ctx context.Context) {
		ServeHTTP(ctx, requests, 0, &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { serve(r.URL.Path) })})
	})
	addrs := make(chan net.Addr)
	runUntilStopped(t, ctx, func(ctx context.Context) {
		l, _ := sockets.ListenPacket(ctx, PacketConfig{Address: Address{Network: "udp", Address: "127.0.0.1:0"}})
		addrs <- l.Conn.LocalAddr()
		ServePackets(ctx, l, func(data []byte, _ net.Addr) { serve(string(data)) })
	})
	for _, addr := range []net.Addr{streams.Addr(), requests.Addr(), <-addrs} {
		io.WriteString(dial(t, addr), "GET /evil HTTP/1.0\r\n\r\n")
		if <-restarts {
			t.Errorf("%s: the component restarts", addr)
		}
		io.WriteString(dial(t, addr), "GET /good HTTP/1.0\r\n\r\n")
		<-served
	}
}

func TestOnlyTheFileOfADeadSocketIsReplaced(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	cfg := Config{Address: Address{Network: "unix", Address: path}}
	expectBusy := func(description string) {
		if _, err := new(Sockets).Listen(t.Context(), cfg); err == nil {
			t.Fatal(description, "was replaced")
		}
	}
	os.WriteFile(path, nil, 0o600)
	expectBusy("a regular file")
	os.Remove(path)
	other, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	expectBusy("a socket in use")
	other.SetUnlinkOnClose(false)
	other.Close()
	l := listen(t, new(Sockets), cfg)
	dial(t, l.Addr())
	l.Close()
	if _, err := os.Stat(path); err == nil {
		t.Error("the file stays")
	}
}

func TestRequestsBeyondTheLimitAreRejected(t *testing.T) {
	l := listen(t, new(Sockets), Config{Address: anyPort})
	admitted := 0
	var nest func() error
	nest = func() error { admitted++; return l.AdmitRequest(nest) }
	for range 2 {
		admitted = 0
		if err := l.AdmitRequest(nest); err != ErrBusy || admitted != maxRequests {
			t.Errorf("%d requests were admitted, and then: %v", admitted, err)
		}
	}
}

func TestSenderOfARejectedBodyGetsTheResponse(t *testing.T) {
	l := listen(t, new(Sockets), Config{Address: anyPort})
	runUntilStopped(t, t.Context(), func(ctx context.Context) { ServeHTTP(ctx, l, 0, &http.Server{Handler: http.NotFoundHandler()}) })
	c, body := dial(t, l.Addr()), strings.Repeat("x", 16<<20)
	_, err := fmt.Fprintf(c, "POST / HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	if response, _ := io.ReadAll(c); err != nil || !strings.HasPrefix(string(response), "HTTP/1.1 404") {
		t.Errorf("got %q and %v", response, err)
	}
}

func TestSenderNoticesTheStopWhileItIsStillRead(t *testing.T) {
	l := listen(t, new(Sockets), Config{Address: anyPort, OneWay: true})
	ctx, cancel := context.WithCancel(t.Context())
	noticed, read := make(chan struct{}), make(chan []byte)
	runUntilStopped(t, ctx, func(ctx context.Context) {
		ServeConnections(ctx, l, time.Hour, func(c net.Conn) {
			cancel()
			<-noticed
			text, _ := io.ReadAll(c)
			read <- text
		})
	})
	c := dial(t, l.Addr())
	io.Copy(io.Discard, c)
	io.WriteString(c, "last line")
	close(noticed)
	if text := <-read; string(text) != "last line" {
		t.Errorf("got %q", text)
	}
}

func TestLongHeadersNeedMemory(t *testing.T) {
	account, heap := memorytest.NewAccount(100 << 20)
	l := listen(t, new(Sockets), Config{Address: anyPort, Memory: account})
	runUntilStopped(t, t.Context(), func(ctx context.Context) { ServeHTTP(ctx, l, 0, &http.Server{Handler: http.NotFoundHandler()}) })
	f := func(live int64, headerBytes int, wantResponse bool) {
		t.Helper()
		heap.SetLive(live)
		_ = account.Check(1 << 20) // it measures the heap
		c := dial(t, l.Addr())
		fmt.Fprintf(c, "GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\nX-Long: %s\r\n\r\n", strings.Repeat("x", headerBytes))
		if response, _ := io.ReadAll(c); strings.HasPrefix(string(response), "HTTP/1.1 404") != wantResponse {
			t.Errorf("%d bytes of headers beside %d MiB: got %q", headerBytes, live>>20, response)
		}
	}
	f(0, 60<<10, true)
	f(71<<20, 60<<10, false)
	f(71<<20, 4<<10, true)
}

func TestEndOfAConnectionWaitsForAGarbageCollection(t *testing.T) {
	account, heap := memorytest.NewAccount(100 << 20)
	l := listen(t, new(Sockets), Config{Address: anyPort, Memory: account})
	dial(t, l.Addr()).Close()
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	heap.Garbage.Store(101 << 20)
	if _, err := c.Read(make([]byte, 1)); err != io.EOF || heap.Collections.Load() != 1 {
		t.Errorf("Read returned %v after %d collections", err, heap.Collections.Load())
	}
}

func TestLongLineWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		account, _ := memorytest.NewAccount(1 << 20)
		reserved, start := account.ReserveForConnection(), time.Now()
		lines := bufio.NewScanner(strings.NewReader("short\n" + strings.Repeat("x", 1<<20)))
		lines.Buffer(nil, 2<<20)
		lines.Split(ReserveLines(t.Context(), &reserved, bufio.ScanLines))
		if !lines.Scan() || lines.Scan() || !memory.IsExhausted(lines.Err()) || time.Since(start) != memoryTimeout {
			t.Errorf("the scan ended with %v after %v", lines.Err(), time.Since(start))
		}
	})
}
