package post

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testcert"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A testClient is a Client with a test server.
type testClient struct {
	*Client
	t     *testing.T
	tls   *tls.Config
	conns atomic.Int32 // that the server has accepted
	test  string       // field X-Test of requests
}

func mustParse(t *testing.T, addr string) *url.URL {
	t.Helper()
	u, err := url.Parse(addr)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

// newTestClient returns a client over TCP.
func newTestClient(t *testing.T, scheme string, serve http.HandlerFunc) *testClient {
	t.Helper()
	client := &testClient{t: t, test: "1"}
	srv := httptest.NewUnstartedServer(serve)
	srv.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			client.conns.Add(1)
		}
	}
	client.tls = testcert.New("a").Start(srv, scheme).NewClientConfig()
	client.Client = New(mustParse(t, srv.URL+"/push?a=b"), (&net.Dialer{}).DialContext)
	t.Cleanup(func() { client.Close(); srv.Close() })
	return client
}

// send posts body and returns the status, X-Test header and body of the response.
func (client *testClient) send(body string, timeout time.Duration) (summary string, err error) {
	test := ""
	a, err := client.Post(client.t.Context(), Request{
		TLS: client.tls, Fields: "X-Test: " + client.test + "\r\n", Body: []byte(body), Timeout: timeout,
		See: func(name, val []byte) {
			if string(name) == "X-Test" {
				test = string(val)
			}
		},
	})
	return fmt.Sprintf("%d %s %s", a.Code, test, a.Body), err
}

// serveEcho responds with the URI, X-Test header and body length of the request.
func serveEcho(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil || r.Method != http.MethodPost || r.ContentLength != int64(len(body)) {
		http.Error(w, "bad request", http.StatusBadRequest)
		return
	}
	w.Header().Set("X-Test", r.URL.RequestURI()+r.Header.Get("X-Test"))
	fmt.Fprint(w, len(body))
}

func TestBodiesOfAnySizeArriveOverKeptConnections(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		client := newTestClient(t, scheme, serveEcho)
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() {
				for size := 1; size < 20<<20; size *= 7 {
					got, err := client.send(strings.Repeat("a", size-1), 10*time.Second)
					if want := fmt.Sprint("200 /push?a=b1 ", size-1); got != want || err != nil {
						t.Errorf("%s, %v; want %s", got, err, want)
					}
				}
			})
		}
		wg.Wait()
		if n := client.conns.Load(); n > 4 {
			t.Errorf("%d connections for 4 senders", n)
		}
	})
}

func TestClientRecoversAfterAbnormalResponses(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		release := make(chan struct{})
		client := newTestClient(t, scheme, func(w http.ResponseWriter, r *http.Request) {
			switch r.Header.Get("X-Test") {
			case "hang":
				select {
				case <-release:
				case <-r.Context().Done():
				}
			case "half":
				c, _, _ := http.NewResponseController(w).Hijack()
				fmt.Fprint(c, "HTTP/1.1 200 OK\r\nContent-Le")
				c.Close()
			case "cut":
				w.Header().Set("Content-Length", "100")
				w.WriteHeader(http.StatusBadRequest)
				fmt.Fprint(w, "short")
			case "endless":
				w.WriteHeader(http.StatusInternalServerError)
				for r.Context().Err() == nil {
					if _, err := w.Write(make([]byte, 1<<16)); err != nil {
						return
					}
				}
			case "reset":
				c, _, _ := http.NewResponseController(w).Hijack()
				if secure, ok := c.(*tls.Conn); ok {
					c = secure.NetConn()
				}
				c.(*net.TCPConn).SetLinger(0)
				c.Close()
			case "204":
				w.WriteHeader(http.StatusNoContent)
			case "moved":
				http.Redirect(w, r, "/", http.StatusTemporaryRedirect)
			default:
				serveEcho(w, r)
			}
		})
		defer close(release)
		f := func(how, want, wantErr string) {
			t.Helper()
			client.test = how
			timeout := 10 * time.Second
			if how == "hang" {
				timeout = 50 * time.Millisecond
			}
			got, err := client.send("12345", timeout)
			if len(got) > 100 {
				got = got[:8]
			}
			if got != want || !strings.HasSuffix(fmt.Sprint(err), wantErr) {
				t.Errorf("%s: %q, %v; want %q, %s", how, got, err, want, wantErr)
			}
			client.test = "1"
			if got, err := client.send("12345", 10*time.Second); err != nil || got != "200 /push?a=b1 5" {
				t.Errorf("after %s: %s, %v", how, got, err)
			}
		}
		f("hang", "0  ", context.DeadlineExceeded.Error())
		f("half", "0  ", io.ErrUnexpectedEOF.Error())
		f("cut", "400  short", "<nil>")
		f("endless", "500  \x00\x00\x00", "<nil>")
		f("reset", "0  ", "connection reset by peer")
		f("204", "204  ", "<nil>")
		f("moved", "0  ", ErrUnusual.Error())
	})
}

// A server may close a connection while it is idle, or just as a request is sent. Neither fails the
// request.
func TestClosedConnectionsAreRedialled(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		served := make(chan net.Conn, 16)
		client := newTestClient(t, scheme, func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			c, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			fmt.Fprint(c, "HTTP/1.1 200 OK\r\nX-Test: a\r\nContent-Length: 2\r\n\r\nok")
			served <- c
		})
		for i := range 20 {
			got, err := client.send("1", 10*time.Second)
			if err != nil || got != "200 a ok" {
				t.Fatalf("request %d: %s, %v", i, got, err)
			}
			c := <-served
			if i%2 == 0 {
				if secure, ok := c.(*tls.Conn); ok {
					c = secure.NetConn()
				}
				c.(*net.TCPConn).SetLinger(0) // RST instead of FIN
			}
			c.Close()
		}
	})
}

// A server may reject a request without reading it.
func TestEarlyResponseStopsSending(t *testing.T) {
	testenv.RequireLinux(t, "reading a socket during a write")
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		ends := make(chan struct{})
		client := newTestClient(t, scheme, func(w http.ResponseWriter, _ *http.Request) {
			c, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			fmt.Fprint(c, "HTTP/1.1 413 Too Large\r\nContent-Length: 2\r\n\r\nno")
			<-ends
			c.Close()
		})
		defer close(ends)
		if got, err := client.send(strings.Repeat("a", 50<<20), 10*time.Second); err != nil || got != "413  no" {
			t.Errorf("%s, %v", got, err)
		}
		if len(client.idle) != 0 {
			t.Error("a connection with half a request is kept")
		}
	})
}

func TestCancellingEndsTheWait(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		received := make(chan struct{})
		client := newTestClient(t, scheme, func(_ http.ResponseWriter, r *http.Request) {
			close(received)
			<-r.Context().Done()
		})
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-received; cancel() }()
		if _, err := client.Post(ctx, Request{TLS: client.tls, Timeout: time.Minute}); !errors.Is(err, context.Canceled) {
			t.Errorf("%v; want %v", err, context.Canceled)
		}
		if _, err := client.Post(ctx, Request{TLS: client.tls, Timeout: time.Minute}); !errors.Is(err, context.Canceled) {
			t.Errorf("%v; want %v", err, context.Canceled)
		}
	})
}

func TestOnlyOrdinaryAddressesAreSupported(t *testing.T) {
	f := func(addr string, want bool) {
		t.Helper()
		if got := Supports(mustParse(t, addr)); got != want {
			t.Errorf("%s: %t", addr, got)
		}
	}
	f("http://a:9/b?c=d%20e", true)
	f("http://a", true)
	f("http://[::1]:9/", true)
	f("https://a/", true)
	f("http://a:/", false)
	f("http://u:p@a/", false)
	f("http://ä/", false)
	f("http://[fe80::1%25eth0]/", false)
	f("http:opaque", false)
}

func TestAfterCloseNoConnectionIsKept(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		client := newTestClient(t, scheme, serveEcho)
		for range 3 {
			if _, err := client.send("1", 10*time.Second); err != nil {
				t.Error(err)
			}
			client.Close()
		}
		if n := client.conns.Load(); n != 3 || len(client.idle) != 0 {
			t.Errorf("%d connections, %d kept; want 3, 0", n, len(client.idle))
		}
	})
}

// The body exceeds the server's receive buffer, so its end is still on the client's side at the timeout.
func TestRequestDoesNotArriveAfterItsTimeout(t *testing.T) {
	for _, scheme := range []string{"http", "https"} {
		timedOut := make(chan struct{})
		readErr := make(chan error, 1)
		client := newTestClient(t, scheme, func(_ http.ResponseWriter, r *http.Request) {
			if r.ContentLength == 0 {
				return
			}

			<-timedOut
			_, err := io.ReadAll(r.Body)
			readErr <- err
		})

		// The handshake must not count against the short timeout.
		if _, err := client.send("", time.Minute); err != nil {
			t.Fatal(err)
		}

		_, err := client.send(strings.Repeat("x", 2<<20), time.Second)
		close(timedOut)

		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("%s: got %v; want a timeout", scheme, err)
		}
		if <-readErr == nil {
			t.Errorf("%s: the server has received the whole request", scheme)
		}
	}
}
