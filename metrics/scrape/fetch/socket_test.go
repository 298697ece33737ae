//go:build linux

package fetch

import (
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testcert"
)

// A choppingListener returns connections that send their bytes in pieces, with pauses.
type choppingListener struct{ net.Listener }

func (l choppingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return choppingConn{c, rand.New(rand.NewPCG(1, 2))}, err
}

type choppingConn struct {
	net.Conn
	rnd *rand.Rand
}

func (c choppingConn) Write(b []byte) (n int, err error) {
	for written := 0; n < len(b) && err == nil; n += written {
		<-time.After(time.Millisecond)
		written, err = c.Conn.Write(b[n:min(len(b), n+1<<c.rnd.IntN(14))])
	}
	return n, err
}

func TestRecordsMayArriveInPieces(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		page := strings.Repeat("0123456789", 5000)
		srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page) }))
		srv.Listener = choppingListener{srv.Listener}
		g := &testLoop{Loop: New(NewPagePool(), (&net.Dialer{}).DialContext, func() {}), addr: srv.Listener.Addr().String()}
		g.tls = testcert.New("a").Start(srv, "https").NewClientConfig()
		g.tls.MaxVersion = version
		for range 3 {
			if got, err := g.get("/", time.Minute, 1<<20); got != page {
				t.Errorf("%s: %d bytes, %v", tls.VersionName(version), len(got), err)
			}
		}
		g.Close()
		srv.Close()
	}
}

// The first response fills the buffer exactly, so that the second one stays inside the tls.Conn.
func TestSurplusResponseIsNotTheNextPage(t *testing.T) {
	const head = "HTTP/1.1 200 OK\r\nContent-Length: %4d\r\n\r\n%s"
	page := strings.Repeat("a", 1<<minClass-len(fmt.Sprintf(head, 0, "")))
	g := newTestLoop(t, "https", func(w http.ResponseWriter, _ *http.Request) {
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		fmt.Fprintf(c, head+head, len(page), page, 5, "stale")
		c.Read(make([]byte, 1))
	})
	for range 3 {
		if got, err := g.get("/", time.Minute, 1<<20); got != page {
			t.Fatalf("%.10q, %v", got, err)
		}
	}
}

func TestConnectionsAreNotSharedAcrossTLSConfigurations(t *testing.T) {
	g := newTestLoop(t, "https", func(http.ResponseWriter, *http.Request) {})
	if _, err := g.get("/", time.Minute, 1); err != nil {
		t.Fatal(err)
	}
	g.tls = testcert.New("b").NewClientConfig()
	if _, err := g.get("/", time.Minute, 1); !strings.Contains(fmt.Sprint(err), "unknown authority") {
		t.Errorf("with another CA: %v", err)
	}
}

func TestUnusualResponsesNeedNoSecondRequest(t *testing.T) {
	testcert.RunWithBothSchemes(t, func(t *testing.T, scheme string) {
		page := strings.Repeat("a 1\n", 1<<19)
		f := func(response, want string) {
			t.Helper()
			g := newTestLoop(t, scheme, func(w http.ResponseWriter, _ *http.Request) {
				c, _, _ := http.NewResponseController(w).Hijack()
				defer c.Close()
				fmt.Fprint(c, response)
			})
			if got, err := g.get("/", time.Minute, 3<<20); got != want && fmt.Sprint(err) != want {
				t.Errorf("%.40q: %d bytes, %v", response, len(got), err)
			}
		}
		f("HTTP/1.0 200 OK\r\n\r\n"+page, page)
		f("HTTP/1.1 200 OK\n\n"+page, page)
		f("HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", "ok")
		f("HTTP/1.0 200 OK\r\n\r\n"+page+page, ErrBodyLimit.Error())
		f("HTTP/1.0 500 Oops\r\n\r\nno database", "server returned HTTP status 500 Oops: no database")
	})
}

func TestRetiredConnectionIsClosedAfterItsRequest(t *testing.T) {
	requested := make(chan struct{})
	retired := make(chan struct{})
	closed := make(chan error, 1)
	g := newTestLoop(t, "https", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/slow" {
			return
		}
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		close(requested)
		<-retired
		fmt.Fprint(c, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
		c.SetDeadline(time.Now().Add(time.Minute))
		_, err := c.Read(make([]byte, 1))
		closed <- err
	})
	go func() {
		<-requested
		g.Retire(g.tls)
		g.get("/", time.Minute, 1) // afterwards the loop has seen the call
		close(retired)
	}()
	if got, err := g.get("/slow", time.Minute, 9); got != "ok" {
		t.Errorf("%q, %v", got, err)
	}
	if err := <-closed; err != io.EOF {
		t.Errorf("the connection stays open: %v", err)
	}
}
