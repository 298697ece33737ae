package reachability

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"
)

func TestConnectDialsTheTargetOrItsProxy(t *testing.T) {
	f := func(target, proxy, want string) {
		t.Helper()
		p := Target{URL: target, Dial: func(_ context.Context, _, addr string) (net.Conn, error) { return nil, errors.New(addr) }}
		p.Proxy = func(*http.Request) (*url.URL, error) {
			if proxy == "" {
				return nil, nil
			}
			return url.Parse(proxy)
		}
		if err := p.Connect(t.Context()); err == nil || err.Error() != want {
			t.Errorf("%s: dialled %v, want %s", target, err, want)
		}
	}
	f("http://app:9100/metrics", "", "app:9100")
	f("http://app/metrics", "", "app:80")
	f("https://[::1]/metrics", "", "[::1]:443")
	f("https://app/metrics", "http://proxy:3128", "proxy:3128")
	f("https://app/metrics", "socks5://proxy", "proxy:1080")
}

func TestFetchReportsSizeOrErrorWithoutPasswords(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/metrics":
			w.Write([]byte(r.Header.Get("Accept")))
		case "/empty":
			w.WriteHeader(http.StatusNoContent)
		case "/slow":
			<-r.Context().Done()
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	f := func(target string, timeout time.Duration, size int, want string) {
		t.Helper()
		p := Target{URL: target, Header: http.Header{"Accept": {"text/plain"}}, Timeout: timeout, Client: server.Client()}
		got := p.Fetch(t.Context())
		if got.Bytes != size || !strings.Contains(got.Err, want) || (got.Err == "") != (want == "") || strings.Contains(got.Err, "hunter2") {
			t.Errorf("%s: %+v", target, got)
		}
	}
	f(server.URL+"/metrics", time.Minute, 10, "")
	f(server.URL+"/other", time.Minute, 0, "404 Not Found")
	f(server.URL+"/slow?password=hunter2", time.Millisecond, 0, "deadline exceeded")
	f("http://user:hunter2@[app/metrics", time.Minute, 0, "invalid address")
	f(server.URL+"/empty", time.Minute, 0, "204 No Content")
	lenient := Target{URL: server.URL + "/empty", Header: http.Header{}, Timeout: time.Minute, Client: server.Client(), Accepts2xx: true}
	if got := lenient.Fetch(t.Context()); got.Err != "" {
		t.Errorf("with Accepts2xx: %+v", got)
	}
}
