//go:build linux

package scrape

import (
	"context"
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

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/testkit/testcert"
)

// startHTTPS scrapes a real server until the test ends. The result waits for a sample with a text.
func startHTTPS(t *testing.T, addr string, client config.HTTPClientConfig) (await func(text string)) {
	cfg, sink := defaultConfig(), newRecorder()
	cfg.Scheme = "https"
	cfg.HTTP = client
	cfg.Interval = time.Second / 2
	cfg.Timeout = time.Second / 2
	p, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p.SetSink(sink)
	p.SetTargets(makeTargets(addr))
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	return func(text string) {
		t.Helper()
		for end := time.Now().Add(time.Minute); !strings.Contains(strings.Join(sink.drainLines(), "\n"), text); <-time.After(10 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("no sample has %s", text)
			}
		}
	}
}

func describeRequest(w http.ResponseWriter, r *http.Request) {
	fmt.Fprintf(w, "request{text=\"%s %s %s\"} 1\n", r.Proto, r.Header.Get("Authorization"), r.Header.Get("X-Team"))
}

// HTTP/1.1 shows that package fetch has made the request, because net/http would choose HTTP/2.
func TestHTTPSFollowsRotatedFiles(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.HandlerFunc(describeRequest))
	closed := make(chan struct{})
	noteClosed := sync.OnceFunc(func() { close(closed) })
	var used sync.Map
	srv.Config.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateActive {
			used.Store(c, true)
		} else if _, ok := used.Load(c); ok && state == http.StateClosed {
			noteClosed()
		}
	}
	cert, dir := testcert.New("target").Start(srv, "https"), t.TempDir()
	defer srv.Close()
	write := func(name string, content []byte) string {
		if err := os.WriteFile(dir+name, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return dir + name
	}
	await := startHTTPS(t, srv.Listener.Addr().String(), config.HTTPClientConfig{
		EnableHTTP2: true, BearerTokenFile: write("/token", []byte("a\n")), TLSConfig: config.TLSConfig{CAFile: write("/ca", cert.CertPEM)},
		HTTPHeaders: &config.Headers{Headers: map[string]config.Header{"x-team": {Values: []string{"x"}}}},
	})
	await("HTTP/1.1 Bearer a x")
	write("/ca", testcert.New("other").CertPEM)
	await("stale")
	select {
	case <-closed:
	case <-time.After(time.Minute):
		t.Error("the connection of the previous CA stays open")
	}
	write("/token", []byte("b"))
	write("/ca", cert.CertPEM)
	await("HTTP/1.1 Bearer b x")
	os.Remove(dir + "/token")
	await("stale")
	write("/token", []byte("c"))
	await("HTTP/1.1 Bearer c x")
}

func TestHTTP2OnlyTargetIsScraped(t *testing.T) {
	cert := testcert.New("target")
	cert.RunWithHTTP2Only(t, describeRequest, func(t *testing.T, addr string) {
		await := startHTTPS(t, addr, config.HTTPClientConfig{EnableHTTP2: true, BearerToken: "a", TLSConfig: config.TLSConfig{CA: string(cert.CertPEM)}})
		await("HTTP/2.0 Bearer a")
	})
}

// The first scrapes time out, so that the following slots find the target busy.
func TestScrapeOfABusyTargetNeedsNoOtherClient(t *testing.T) {
	var requests atomic.Int32
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 1 {
			t.Error("net/http has made a request")
		}
		if requests.Add(1) <= 4 {
			<-r.Context().Done()
		}
		describeRequest(w, r)
	}))
	cert := testcert.New("target").Start(srv, "https")
	t.Cleanup(srv.Close)
	await := startHTTPS(t, srv.Listener.Addr().String(), config.HTTPClientConfig{EnableHTTP2: true, TLSConfig: config.TLSConfig{CA: string(cert.CertPEM)}})
	await("HTTP/1.1")
}
