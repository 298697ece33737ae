package gitclone

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/go-git/go-git/v5/plumbing/transport"
	githttp "github.com/go-git/go-git/v5/plumbing/transport/http"

	"github.com/divvy-collector/divvy/base/httpauth"
)

const socksProxy, webProxy = "socks5://proxy.example.org:1080", "http://proxy.example.org:3128"

func TestHostsInNoProxyAreReachedDirectlyOverHTTP(t *testing.T) {
	f := func(address, noProxy string, isDirect bool) {
		t.Helper()
		to, _ := url.Parse(address)
		client := login{Source{ProxyURL: webProxy, NoProxy: noProxy}, t.Context()}.newHTTPClient()
		got, err := client.Transport.(*http.Transport).Proxy(&http.Request{URL: to})
		if err != nil || (got == nil) != isDirect {
			t.Errorf("%s with no_proxy %q: got %v, %v", address, noProxy, got, err)
		}
	}
	t.Setenv("HTTP_PROXY", "http://environment.example.org")
	t.Setenv("HTTPS_PROXY", "http://environment.example.org")
	f("https://git.example.org/modules", "", false)
	f("https://git.example.org/modules", "example.org:443", true)
	f("http://git.example.org:8080/modules", "example.org:8080", true)
	f("https://[2001:db8::1]:8443/modules", "2001:db8::/32", true)
}

func TestHostsInNoProxyAreReachedDirectlyOverSSH(t *testing.T) {
	f := func(address, proxy, noProxy, want string) {
		t.Helper()
		server, _ := transport.NewEndpoint(address)
		through, isDirect := Source{ProxyURL: proxy, NoProxy: noProxy}.findSSHProxy(server)

		got := "environment"
		if isDirect {
			got = "direct"
		} else if through != nil {
			got = through.String()
		}
		if got != want {
			t.Errorf("%s with no_proxy %q: got %s; want %s", address, noProxy, got, want)
		}
	}
	f("git@git.example.org:team/modules", "", "", "environment")
	f("git@git.example.org:team/modules", socksProxy, "", socksProxy)
	f("ssh://git@git.example.org:2222/modules", socksProxy, "", socksProxy)
	f("ssh://git@git.example.org:2222/modules", socksProxy, "example.org", "direct")
	f("git@git.example.org:team/modules", webProxy, "", "environment")
	f("git@git.example.org:team/modules", webProxy, "example.org", "direct")
}

// A passwordLog records which hosts receive a password.
type passwordLog struct {
	gitServers
	hosts map[string]bool
}

func (l passwordLog) RoundTrip(req *http.Request) (*http.Response, error) {
	_, _, l.hosts[req.URL.Host] = req.BasicAuth()
	return l.gitServers.RoundTrip(req)
}

func TestSubmoduleOfAnotherServerGetsNoPassword(t *testing.T) {
	log := passwordLog{serveSubmodule(serveObjects(validObjects...), validObjects[2]), map[string]bool{}}
	c := newCopy(t, "http://own/repo.git", "HEAD")
	c.Source.Auth = &githttp.BasicAuth{Username: "a", Password: "hush"}
	c.Source.transport = log

	mustFetch(t, c)
	if len(log.hosts) != 2 || !log.hosts["own"] || log.hosts["other"] {
		t.Errorf("the password goes to %v", log.hosts)
	}
}

func TestPasswordFollowsNoRedirectToAnotherOrigin(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	server := httptest.NewServer(http.RedirectHandler(other.URL+"/info/refs", http.StatusFound))
	defer server.Close()

	c := newCopy(t, server.URL, "HEAD")
	c.Source.Auth = &githttp.BasicAuth{Username: "a", Password: "hush"}
	if err := c.Fetch(t.Context()); !errors.Is(err, httpauth.ErrOtherOrigin) {
		t.Errorf("got %v", err)
	}
}
