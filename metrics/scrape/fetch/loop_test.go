//go:build linux

package fetch

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testcert"
)

// A testLoop is a Loop with a test server.
type testLoop struct {
	*Loop
	addr      string
	tls       *tls.Config
	conns     atomic.Int32 // that the server has accepted
	idleCalls atomic.Int32
}

func newTestLoop(t *testing.T, scheme string, serve http.HandlerFunc) *testLoop {
	t.Helper()
	g := new(testLoop)
	srv := httptest.NewUnstartedServer(serve)
	srv.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			g.conns.Add(1)
		}
	}
	if cert := testcert.New("a").Start(srv, scheme); scheme == "https" {
		g.tls = cert.NewClientConfig()
	}
	g.addr = srv.Listener.Addr().String()
	g.Loop = New(NewPagePool(), (&net.Dialer{}).DialContext, func() { g.idleCalls.Add(1) })
	t.Cleanup(func() { g.Close(); srv.Close() })
	return g
}

// get requests uri and waits for the page.
func (l *testLoop) get(uri string, timeout time.Duration, limit int64) (body string, err error) {
	done := make(chan struct{})
	l.Get(&Request{
		TLS: l.tls, Addr: l.addr, Host: l.addr, URI: uri, Header: "X-Test: 1\r\n", Timeout: timeout,
		Deadline: time.Now().Add(timeout), Limit: limit,
		Done: func(pg Page, e error) {
			body, err = string(pg.Body), e
			l.pagePool.Discard(pg)
			close(done)
		},
	})
	<-done
	return body, err
}

func TestConcurrentRequestsReuseConnections(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		g := newTestLoop(t, scheme, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Test") != "1" || r.Header.Get("X-Prometheus-Scrape-Timeout-Seconds") != "10" {
				http.Error(w, "header is missing", http.StatusBadRequest)
			}
			fmt.Fprint(w, strings.Repeat(r.URL.RequestURI(), 1+len(r.URL.Path)*500))
		})
		for range 5 {
			var wg sync.WaitGroup
			for i := range 40 {
				wg.Go(func() {
					uri := fmt.Sprintf("/%d?a=%s", i, strings.Repeat("x", i*i))
					want := strings.Repeat(uri, 1+len(fmt.Sprint("/", i))*500)
					if got, err := g.get(uri, 10*time.Second, 1<<30); err != nil || got != want {
						t.Errorf("%s: %d bytes, %v; want %d bytes", uri, len(got), err, len(want))
					}
				})
			}
			wg.Wait()
		}
		if n := g.conns.Load(); n > 40 {
			t.Errorf("%d connections for 40 requests at a time", n)
		}
	})
}

// An overloaded node parses other pages for longer than the timeout.
func TestTheTimeoutOfABusyLoopStartsWithTheRequest(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		const timeout = time.Second
		g := newTestLoop(t, scheme, func(w http.ResponseWriter, _ *http.Request) {
			<-time.After(50 * time.Millisecond)
			fmt.Fprint(w, "here")
		})

		isBusy := make(chan struct{})
		g.Get(&Request{
			TLS: g.tls, Addr: g.addr, Host: g.addr, URI: "/", Deadline: time.Now().Add(time.Minute), Limit: 1 << 20,
			Done: func(pg Page, _ error) {
				g.pagePool.Discard(pg)
				close(isBusy)
				<-time.After(timeout + timeout/2)
			},
		})
		<-isBusy

		if body, err := g.get("/", timeout, 1<<20); err != nil || body != "here" {
			t.Errorf("got %q, %v", body, err)
		}
	})
}

// The loop skips the short poll delays while responses are slow, and uses them again when they are
// fast.
func TestSlowTargetsAreNotPolledEarly(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		var latency atomic.Int64
		g := newTestLoop(t, scheme, func(w http.ResponseWriter, _ *http.Request) {
			<-time.After(time.Duration(latency.Load()))
			fmt.Fprint(w, "here")
		})
		request := func(want bool) {
			t.Helper()
			pollsEarly := func() bool { // evaluated on the loop's goroutine
				result := make(chan bool, 1)
				g.Get(&Request{
					TLS: g.tls, Addr: g.addr, Host: g.addr, URI: "/", Deadline: time.Now().Add(10 * time.Second), Limit: 1 << 20,
					Done: func(pg Page, _ error) {
						result <- g.hasFastTargets()
						g.pagePool.Discard(pg)
					},
				})
				return <-result
			}
			for n := 0; pollsEarly() != want; n++ {
				if n == 10*maxSlowScore {
					t.Fatalf("after %d responses that took %s: polls early: %t", n, time.Duration(latency.Load()), !want)
				}
			}
		}
		request(true)
		latency.Store(int64(40 * time.Millisecond))
		request(false)
		latency.Store(0)
		request(true)
	})
}

// Targets do not count as slow if the kernel reports no arrival times.
func TestUnknownArrivalTimesAreIgnored(t *testing.T) {
	f := func(arrived int64, want bool) {
		t.Helper()
		var l Loop
		for range maxSlowScore {
			l.observeLatency(&conn{sent: time.Now().Add(-time.Second), arrived: arrived}, 0)
		}
		if got := l.hasFastTargets(); got != want {
			t.Errorf("came at %d: polls early: %t", arrived, got)
		}
	}
	f(0, true)
	f(1, false)
}

func TestRequestSucceedsAfterReportedFailure(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		release := make(chan struct{})
		g := newTestLoop(t, scheme, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/503":
				http.Error(w, "not now", http.StatusServiceUnavailable)
			case "/hang":
				select {
				case <-release:
				case <-r.Context().Done():
				}
			case "/cut":
				w.Header().Set("Content-Length", "100")
				fmt.Fprint(w, "short")
			case "/moved":
				http.Redirect(w, r, "/", http.StatusFound)
			default:
				fmt.Fprint(w, strings.Repeat("a", 10_000))
			}
		})
		defer close(release)
		f := func(uri string, limit int64, want string) {
			t.Helper()
			timeout := 10 * time.Second
			if uri == "/hang" {
				timeout = 50 * time.Millisecond
			}
			_, err := g.get(uri, timeout, limit)
			if got := fmt.Sprint(err); got != want {
				t.Errorf("%s: %s; want %s", uri, got, want)
			}
			if body, err := g.get("/", 10*time.Second, 1<<30); err != nil || len(body) != 10_000 {
				t.Errorf("after %s: %d bytes, %v", uri, len(body), err)
			}
		}
		f("/503", 1<<20, "server returned HTTP status 503 Service Unavailable: not now")
		f("/hang", 1<<20, context.DeadlineExceeded.Error())
		f("/cut", 1<<20, "unexpected EOF")
		f("/moved", 1<<20, ErrUnusual.Error())
		f("/", 10_000, ErrBodyLimit.Error())
		f("/", 10_001, "<nil>")
	})
}

// A server may close a connection while it is idle, or just as a request is sent. Neither fails a
// scrape.
func TestClosedConnectionsAreRedialled(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		served := make(chan net.Conn, 16)
		g := newTestLoop(t, scheme, func(w http.ResponseWriter, _ *http.Request) {
			c, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			fmt.Fprint(c, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
			served <- c
		})
		for i := range 20 {
			if body, err := g.get("/", 10*time.Second, 1<<20); err != nil || body != "ok" {
				t.Fatalf("request %d: %q, %v", i, body, err)
			}
			(<-served).Close()
		}
	})
}

// A response that arrives while the loop sleeps is read later. Page.Waited reports the delay.
func TestPagesReportWaitTime(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		var sent atomic.Int64 // Unix ns
		g := newTestLoop(t, scheme, func(w http.ResponseWriter, _ *http.Request) {
			<-time.After(5 * time.Millisecond) // miss the first poll
			sent.Store(time.Now().UnixNano())
			fmt.Fprint(w, "ok")
		})
		var waited time.Duration
		for range 5 {
			done := make(chan struct{})
			g.Get(&Request{
				TLS: g.tls, Addr: g.addr, Host: g.addr, URI: "/", Deadline: time.Now().Add(10 * time.Second), Limit: 1 << 20,
				Done: func(pg Page, err error) {
					arrived := time.Now().Add(-pg.Waited).UnixNano()
					if err != nil || arrived < sent.Load() {
						t.Errorf("came %s before it was sent: %v", time.Duration(sent.Load()-arrived), err)
					}
					waited += pg.Waited
					g.pagePool.Discard(pg)
					close(done)
				},
			})
			<-done
		}
		if waited == 0 {
			t.Error("no page has waited")
		}
	})
}

// A response that arrived before its deadline succeeds, even if the loop was busy until after it.
func TestTimelyResponseSucceedsWhenReadLate(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		requested := make(chan struct{})
		busy := make(chan struct{})
		late := make(chan error, 1)
		g := newTestLoop(t, scheme, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/late" {
				close(requested)
				<-busy
			}
			<-requested
			fmt.Fprint(w, "ok")
		})
		deadline := time.Now().Add(500 * time.Millisecond)
		request := func(uri string, done func(error)) {
			g.Get(&Request{
				TLS: g.tls, Addr: g.addr, Host: g.addr, URI: uri, Deadline: deadline, Limit: 1 << 20, Size: 2,
				Done: func(pg Page, err error) { g.pagePool.Discard(pg); done(err) },
			})
		}
		request("/late", func(err error) { late <- err })
		request("/busy", func(error) {
			close(busy)
			<-time.After(time.Until(deadline) + time.Millisecond)
		})
		if err := <-late; err != nil {
			t.Errorf("the timely response: %v", err)
		}
	})
}

func TestStalledLargeBodiesDelayNoOther(t *testing.T) {
	const size, stalled = LargeBytes + LargeBytes/2, 4
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		hanging, release := make(chan struct{}), make(chan struct{})
		g := newTestLoop(t, scheme, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", fmt.Sprint(size))
			w.Write(make([]byte, size-1))
			if r.URL.Path == "/stalled" {
				w.(http.Flusher).Flush()
				hanging <- struct{}{}
				<-release
			}
			w.Write([]byte{0})
		})
		get := func(path string) {
			if body, err := g.get(path, time.Minute, 1<<30); err != nil || len(body) != size {
				t.Errorf("%s: %d bytes, %v", path, len(body), err)
			}
		}

		var wg sync.WaitGroup
		for range stalled {
			wg.Go(func() { get("/stalled") })
			<-hanging
		}
		get("/")

		close(release)
		wg.Wait()
	})
}

func TestDialErrorsAndNonSocketConnections(t *testing.T) {
	f := func(dial Dial, want error) {
		t.Helper()
		l := New(NewPagePool(), dial, func() {})
		g := &testLoop{Loop: l, addr: "a:1"}
		if _, err := g.get("/", 10*time.Second, 1); !errors.Is(err, want) {
			t.Errorf("%v; want %v", err, want)
		}
		l.Close()
	}
	f(func(context.Context, string, string) (net.Conn, error) { return nil, os.ErrPermission }, os.ErrPermission)
	f(func(context.Context, string, string) (net.Conn, error) {
		a, b := net.Pipe()
		b.Close()
		return a, nil
	}, ErrUnusual)
}
