package gitclone

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/url"
	"sync"

	"github.com/go-git/go-git/v5/plumbing/transport"
	"golang.org/x/net/proxy"
)

// go-git's SSH client ignores the context until its session has started, so a silent server would
// block Fetch for ever. The client accepts a dialer only as the URL of a proxy. Such a URL has the
// scheme sshDialerScheme, and a key of sshDialers as its host.
const sshDialerScheme = "divvy-ssh"

var sshDialers sync.Map

// registerSSHDialer adds the scheme to the registry of package proxy, at the first fetch over SSH.
var registerSSHDialer = sync.OnceFunc(func() {
	proxy.RegisterDialerType(sshDialerScheme, func(u *url.URL, _ proxy.Dialer) (proxy.Dialer, error) {
		if d, ok := sshDialers.Load(u.Host); ok {
			return d.(sshDialer), nil
		}
		return nil, errors.New("dial SSH server: the fetch has ended")
	})
})

// buildProxyOptions returns the options for requests that end with ctx. The caller must cancel ctx.
func (s Source) buildProxyOptions(ctx context.Context) transport.ProxyOptions {
	if endpoint, err := transport.NewEndpoint(s.URL); err != nil || endpoint.Protocol != "ssh" {
		return transport.ProxyOptions{URL: s.ProxyURL}
	}

	registerSSHDialer()
	key := rand.Text()
	sshDialers.Store(key, sshDialer{ctx, s.ProxyURL})
	context.AfterFunc(ctx, func() { sshDialers.Delete(key) })
	return transport.ProxyOptions{URL: sshDialerScheme + "://" + key}
}

// An sshDialer closes its connections when ctx is done.
type sshDialer struct {
	ctx      context.Context
	proxyURL string // "": that of the environment, if any
}

// DialContext ignores go-git's context, which is not derived from that of the fetch.
func (d sshDialer) DialContext(_ context.Context, network, address string) (net.Conn, error) {
	return d.Dial(network, address)
}

func (d sshDialer) Dial(network, address string) (net.Conn, error) {
	dial := proxy.Dial
	if d.proxyURL != "" {
		u, err := url.Parse(d.proxyURL)
		if err != nil {
			return nil, err
		}
		through, err := proxy.FromURL(u, proxy.Direct)
		if err != nil {
			return nil, err
		}

		withContext, ok := through.(proxy.ContextDialer)
		if !ok {
			return nil, errors.New("dial SSH server: the proxy must use SOCKS5")
		}
		dial = withContext.DialContext
	}

	c, err := dial(d.ctx, network, address)
	if err == nil {
		context.AfterFunc(d.ctx, func() { _ = c.Close() })
	}
	return c, err
}
