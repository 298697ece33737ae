package httpsend

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/testkit/testcert"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

func newClient(t *testing.T, cfg Config, dial DialFunc) *Client {
	t.Helper()
	cfg.URL, cfg.Timeout = cmp.Or(cfg.URL, "http://a/b"), cmp.Or(cfg.Timeout, 30*time.Second)
	c, err := New(cfg, dial)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

type nopSigner struct{}

func (nopSigner) WrapTransport(next http.RoundTripper) (http.RoundTripper, error) {
	return struct{ http.RoundTripper }{next}, nil
}

// Both clients send the same requests and return the same replies.
func TestPlainRequestsMatchNetHTTP(t *testing.T) {
	testcert.RunWithBothSchemes(t, compareRequests)
}

func compareRequests(t *testing.T, scheme string) {
	requests := make(chan *http.Request, 1)
	bodies := make(chan string, 1)
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- r
		bodies <- string(body)
		switch len(body) {
		case 0:
			w.Header().Set("X-Prometheus-Remote-Write-Samples-Written", "0")
			w.WriteHeader(http.StatusNoContent)
		case 1:
			w.Header().Set("Retry-After", "7")
			http.Error(w, " not \xff now ", http.StatusServiceUnavailable)
		default:
			http.Error(w, strings.Repeat("a", 10_000)+"total ignored: 3 out of 9", http.StatusBadRequest)
		}
	}))
	cert := testcert.New("a").Start(srv, scheme)
	defer srv.Close()
	f := func(cfg Config) {
		t.Helper()
		cfg.URL, cfg.HTTP.TLSConfig.CA = srv.URL+cmp.Or(cfg.URL, "/push?x=%20y"), string(cert.CertPEM)
		c := newClient(t, cfg, nil)
		for _, header := range [][]Field{nil, {{"X-Scope-Orgid", "y"}, {"Content-Type", "a/b"}}} {
			for _, sent := range []string{"", "1", "22"} {
				var written []string
				r := Request{Path: sent, Query: sent, Header: header, Buffer: NewBuffer(), OnHeader: func(name, value []byte) {
					if strings.HasSuffix(string(name), "-Written") {
						written = append(written, string(value))
					}
				}}
				r.Buffer.Bytes = []byte(sent)
				got, ok := c.postPlain(t.Context(), r)
				if !ok {
					t.Fatalf("%+v: not sent", cfg)
				}
				plainReq, body := <-requests, <-bodies
				want := c.postWithLibrary(t.Context(), r)
				libraryReq := <-requests
				if again := <-bodies; body != sent || again != sent {
					t.Errorf("bodies %q and %q; want %q", body, again, sent)
				}
				if diff := gocmp.Diff(libraryReq.Header, plainReq.Header); diff != "" {
					t.Errorf("header (-library +plain):\n%s", diff)
				}
				if plainReq.RequestURI != libraryReq.RequestURI || plainReq.Host != libraryReq.Host || plainReq.ContentLength != libraryReq.ContentLength {
					t.Errorf("%+v; the library's is %+v", plainReq, libraryReq)
				}
				if got != want || (sent == "" && len(written) != 2) || (sent == "22" && !strings.HasSuffix(got.Text, "total ignored: 3 out of 9")) {
					t.Errorf("reply %+v with counts %q; want %+v", got, written, want)
				}
			}
		}
	}
	f(Config{})
	f(Config{Headers: map[string]string{"x-scope-orgid": "a", "Authorization": "mine"}})
	f(Config{HTTP: config.HTTPClientConfig{BasicAuth: &config.BasicAuth{Username: "u", Password: "p:q"}}})
	f(Config{
		Headers: map[string]string{"Authorization": "mine"},
		HTTP:    config.HTTPClientConfig{BasicAuth: &config.BasicAuth{Username: "u"}},
	})
	f(Config{HTTP: config.HTTPClientConfig{Authorization: &config.Authorization{Type: "Token", Credentials: "s"}}})
	f(Config{HTTP: config.HTTPClientConfig{BearerToken: "s"}})
	file := writeFile(t, t.TempDir()+"/secret", []byte(" s \n"))
	f(Config{URL: "?x", HTTP: config.HTTPClientConfig{BearerTokenFile: file}})
	f(Config{HTTP: config.HTTPClientConfig{BasicAuth: &config.BasicAuth{UsernameFile: file, PasswordFile: file}}})
	f(Config{HTTP: config.HTTPClientConfig{Authorization: &config.Authorization{Type: "Token", CredentialsFile: file}}})
	f(Config{HTTP: config.HTTPClientConfig{HTTPHeaders: &config.Headers{Headers: map[string]config.Header{
		"x-scope-orgid": {Values: []string{"1", ""}, Secrets: []config.Secret{"2"}, Files: []string{file}},
	}}}})
}

func TestUnsupportedConfigUsesNetHTTP(t *testing.T) {
	f := func(cfg Config, want bool) {
		t.Helper()
		if got := newClient(t, cfg, nil).plain != nil; got != want {
			t.Errorf("%+v: plain is %t", cfg, got)
		}
	}
	f(Config{}, true)
	f(Config{URL: "https://a/b"}, true)
	f(Config{URL: "https://a/b", PreferHTTP2: true}, false)
	f(Config{PreferHTTP2: true}, true)
	f(Config{URL: "http://u:p@a/b"}, false)
	f(Config{Headers: map[string]string{"host": "b"}}, false)
	f(Config{Signer: nopSigner{}}, false)
	f(Config{HTTP: config.HTTPClientConfig{BearerTokenFile: "f"}}, true)
	f(Config{HTTP: config.HTTPClientConfig{BasicAuth: &config.BasicAuth{PasswordFile: "f"}}}, true)
	f(Config{HTTP: config.HTTPClientConfig{Authorization: &config.Authorization{CredentialsFile: "f"}}}, true)
	f(Config{HTTP: config.HTTPClientConfig{OAuth2: &config.OAuth2{}}}, false)
	f(Config{HTTP: config.HTTPClientConfig{HTTPHeaders: &config.Headers{Headers: map[string]config.Header{"host": {}}}}}, false)
	f(Config{HTTP: config.HTTPClientConfig{ProxyConfig: config.ProxyConfig{ProxyFromEnvironment: true}}}, false)
	f(Config{HTTP: config.HTTPClientConfig{ProxyConfig: config.ProxyConfig{ProxyURL: config.URL{URL: &url.URL{Host: "p"}}}}}, false)
}

// After a redirect, the request is repeated with net/http, which also sends all later requests.
func TestUnsupportedResponseFallsBackToNetHTTP(t *testing.T) {
	var redirected, accepted atomic.Int32
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/push" {
			redirected.Add(1)
			http.Redirect(w, r, "/new", http.StatusPermanentRedirect)
			return
		}
		if body, _ := io.ReadAll(r.Body); string(body) == "abc" {
			accepted.Add(1)
		}
	}))
	defer srv.Close()
	c := newClient(t, Config{URL: srv.URL + "/push", HTTP: config.HTTPClientConfig{FollowRedirects: true}}, nil)
	for i := range int32(3) {
		r := c.Post(t.Context(), Request{Body: []byte("abc")})
		if r.Err != nil || r.Status != http.StatusOK || redirected.Load() != i+2 || accepted.Load() != i+1 {
			t.Errorf("%+v after %d redirects, %d accepted", r, redirected.Load(), accepted.Load())
		}
	}
}

// The connections are unused after the fallback, so a close by the server would go unnoticed.
func TestFallbackClosesPlainConnections(t *testing.T) {
	var both sync.WaitGroup
	both.Add(2)
	closed := make(chan struct{}, 3)
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength == 0 {
			w.WriteHeader(http.StatusNotModified)
			return
		}
		both.Done()
		both.Wait()
	}))
	srv.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateClosed {
			closed <- struct{}{}
		}
	}
	srv.Start()
	defer srv.Close()
	c := newClient(t, Config{URL: srv.URL}, nil)
	var sent sync.WaitGroup
	for range 2 {
		sent.Go(func() {
			if r, ok := c.postPlain(t.Context(), Request{Body: []byte("a")}); !ok || r.Err != nil {
				t.Errorf("%+v, %t", r, ok)
			}
		})
	}
	sent.Wait()
	if _, ok := c.postPlain(t.Context(), Request{}); ok {
		t.Error("the plain client accepted an unsupported response")
	}
	for range 2 {
		select {
		case <-closed:
		case <-time.After(10 * time.Second):
			t.Fatal("a connection is still open")
		}
	}
}

func TestPlainErrorsMatchNetHTTP(t *testing.T) {
	lis, err := net.Listen("tcp", testnet.ReserveAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	f := func(timeout time.Duration) {
		t.Helper()
		c := newClient(t, Config{URL: "http://" + lis.Addr().String() + "/push", Timeout: timeout}, nil)
		got, _ := c.postPlain(context.Background(), Request{})
		want := c.postWithLibrary(context.Background(), Request{})
		if got.Answer(deliver.Failed, 0).Text != want.Answer(deliver.Failed, 0).Text || got.Err == nil {
			t.Errorf("%q; want %q", got.Answer(deliver.Failed, 0).Text, want.Answer(deliver.Failed, 0).Text)
		}
	}
	f(50 * time.Millisecond) // the listener never accepts the connection
	lis.Close()
	f(10 * time.Second)
}

// net/http reads the rest of a body after Close, which must delay neither that request nor the next.
func TestEndlessOrStalledResponseDelaysNothing(t *testing.T) {
	f := func(pieces int, signer Signer) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				for range pieces {
					if _, err := w.Write(make([]byte, maxResponse)); err != nil {
						return
					}
				}
				<-r.Context().Done()
			}))
			c := newClient(t, Config{Signer: signer}, server.Client().Transport.(*http.Transport).DialContext)

			start := time.Now()
			for range 3 {
				if r := c.Post(t.Context(), Request{Body: []byte("a")}); r.Status != http.StatusOK {
					t.Errorf("%d pieces: status %d, error %v", pieces, r.Status, r.Err)
				}
			}
			if took := time.Since(start); took > 0 {
				t.Errorf("%d pieces: three requests took %s", pieces, took)
			}
		})
	}
	for _, signer := range []Signer{nil, nopSigner{}} { // with a signer, net/http sends
		f(2, signer)
		f(math.MaxInt, signer)
	}
}

func TestHTTP10ResponseCausesNoDuplicateRequest(t *testing.T) {
	f := func(response string, want deliver.Outcome) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			network, requests := testnet.New(), atomic.Int32{}
			listener := network.Listen("10.0.0.1:80")
			defer listener.Close()
			go func() {
				for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
					if r, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
						_, _ = io.Copy(io.Discard, r.Body)
						requests.Add(1)
						fmt.Fprint(conn, response)
					}
					conn.Close()
				}
			}()
			c := newClient(t, Config{URL: "http://10.0.0.1:80/"}, network.Dialer("10.0.0.2"))
			for i := range int32(2) {
				if r := c.Post(t.Context(), Request{Body: []byte("a")}); r.Outcome() != want || requests.Load() != i+1 {
					t.Errorf("%q: %+v after %d requests; want %s after %d", response, r, requests.Load(), want, i+1)
				}
			}
		})
	}
	f("HTTP/1.0 204 No Content\r\n\r\n", deliver.Taken)
	f("HTTP/1.1 200 OK\r\n\r\nno length", deliver.Taken)
	f("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n", deliver.Taken)
	f("HTTP/1.0 400 Bad Request\r\n\r\nout of order", deliver.Refused)
	f("HTTP/1.0 200 OK\r\n\r\n<html>Sign in</html>", deliver.Barred)
}

func TestBusyClientRenewsItsConnections(t *testing.T) {
	for _, cfg := range []Config{{}, {Signer: nopSigner{}}} {
		synctest.Test(t, func(t *testing.T) {
			network, dials := testnet.New(), 0
			server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
			listener := network.Listen("10.0.0.1:80")
			go func() { _ = server.Serve(listener) }()
			defer server.Close()
			cfg.URL = "http://10.0.0.1:80/"
			c := newClient(t, cfg, func(ctx context.Context, kind, addr string) (net.Conn, error) {
				dials++
				return network.Dialer("10.0.0.2")(ctx, kind, addr)
			})
			for range 16 * 60 {
				if r := c.Post(t.Context(), Request{}); r.Err != nil {
					t.Fatal(r.Err)
				}
				time.Sleep(time.Second)
			}
			if dials != 4 {
				t.Errorf("%d connections in 16 minutes; want 4", dials)
			}
		})
	}
}

func TestTimeoutNamesItsArgument(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(t, Config{Timeout: 5 * time.Second}, func(context.Context, string, string) (net.Conn, error) {
			conn, _ := net.Pipe()
			return conn, nil
		})

		err := c.Post(t.Context(), Request{}).Err
		if !strings.HasSuffix(fmt.Sprint(err), "deadline exceeded (remote_timeout: 5s)") {
			t.Errorf("got %v", err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := c.Post(ctx, Request{}).Err; err == nil || strings.Contains(err.Error(), "remote_timeout") {
			t.Errorf("with the caller's deadline: got %v", err)
		}
	})
}
