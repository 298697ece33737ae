package gitclone

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"

	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/plumbing/transport/client"
	githttp "github.com/go-git/go-git/v5/plumbing/transport/http"
	"golang.org/x/net/http/httpproxy"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// A login has the connection settings of a fetch. It poses as the credentials, which are the only
// setting that go-git passes on to submodules.
type login struct {
	Source
	ctx context.Context // the connections end with it
}

func (login) Name() string   { return "divvy" }
func (login) String() string { return "divvy" }

// newLogin returns the Auth for requests that end with ctx. The caller must cancel ctx.
func (s Source) newLogin(ctx context.Context) transport.AuthMethod {
	installConnectors()
	return login{s, ctx}
}

// installConnectors wraps the protocols in go-git's registry, at the first fetch.
var installConnectors = sync.OnceFunc(func() {
	for scheme, protocol := range client.Protocols {
		client.InstallProtocol(scheme, connector{protocol})
	}
})

// A connector applies a login to the server of each session.
type connector struct{ transport.Transport }

func (c connector) NewUploadPackSession(to *transport.Endpoint, auth transport.AuthMethod) (transport.UploadPackSession, error) {
	l, ok := auth.(login)
	if !ok {
		return c.Transport.NewUploadPackSession(to, auth)
	}

	switch to.Protocol {
	case "http", "https":
		return githttp.NewClient(l.newHTTPClient()).NewUploadPackSession(to, l.findHTTPAuth(to))
	case "ssh":
		to.Proxy = l.registerSSHDialer(to)
	}
	return c.Transport.NewUploadPackSession(to, l.Auth)
}

func (l login) newHTTPClient() *http.Client {
	if l.transport != nil {
		return &http.Client{Transport: l.transport}
	}

	t := http.DefaultTransport.(*http.Transport).Clone()
	t.Proxy = func(r *http.Request) (*url.URL, error) { return l.findHTTPProxy(r.URL) }
	context.AfterFunc(l.ctx, t.CloseIdleConnections)
	return &http.Client{Transport: t, CheckRedirect: httpauth.CheckRedirect}
}

// findHTTPAuth returns the credentials for a server. A submodule on another server gets none.
func (s Source) findHTTPAuth(to *transport.Endpoint) transport.AuthMethod {
	repository, err := transport.NewEndpoint(s.URL)
	if err != nil || !httpauth.IsWithinOrigin(getOrigin(repository), getOrigin(to)) {
		return nil
	}
	return s.Auth
}

// findHTTPProxy returns the proxy for a URL, or nil for a direct connection.
func (s Source) findHTTPProxy(to *url.URL) (*url.URL, error) {
	if s.ProxyURL == "" {
		return http.ProxyFromEnvironment(&http.Request{URL: to})
	}

	proxies := httpproxy.Config{HTTPProxy: s.ProxyURL, HTTPSProxy: s.ProxyURL, NoProxy: s.NoProxy}
	return proxies.ProxyFunc()(to)
}

// findSSHProxy returns the proxy for a server. If that is nil, the connection is direct or uses the
// proxy of the environment.
func (s Source) findSSHProxy(server *transport.Endpoint) (_ *url.URL, isDirect bool) {
	if s.ProxyURL == "" {
		return nil, false
	}

	to := getOrigin(server)
	to.Scheme = "https" // httpproxy has proxies only for HTTP
	proxy, _ := s.findHTTPProxy(to)
	if proxy == nil {
		return nil, true
	}
	if !strings.HasPrefix(proxy.Scheme, "socks5") { // SSH can use no other
		return nil, false
	}
	return proxy, false
}

func getOrigin(e *transport.Endpoint) *url.URL {
	origin := &url.URL{Scheme: e.Protocol, Host: e.Host}
	if e.Port != 0 {
		origin.Host += ":" + strconv.Itoa(e.Port)
	}
	return origin
}
