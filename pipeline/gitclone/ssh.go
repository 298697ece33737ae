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

// registerSSHScheme adds the scheme to the registry of package proxy, at the first fetch over SSH.
var registerSSHScheme = sync.OnceFunc(func() {
	proxy.RegisterDialerType(sshDialerScheme, func(u *url.URL, _ proxy.Dialer) (proxy.Dialer, error) {
		if d, ok := sshDialers.Load(u.Host); ok {
			return d.(sshDialer), nil
		}
		return nil, errors.New("dial SSH server: the fetch has ended")
	})
})

// registerSSHDialer returns the options for a connection to server.
func (l login) registerSSHDialer(server *transport.Endpoint) transport.ProxyOptions {
	through, isDirect := l.findSSHProxy(server)

	registerSSHScheme()
	key := rand.Text()
	sshDialers.Store(key, sshDialer{l.ctx, through, isDirect})
	context.AfterFunc(l.ctx, func() { sshDialers.Delete(key) })
	return transport.ProxyOptions{URL: sshDialerScheme + "://" + key}
}

// An sshDialer closes its connections when ctx is done.
type sshDialer struct {
	ctx      context.Context
	proxyURL *url.URL // nil: that of the environment, if any
	isDirect bool     // no proxy is used
}

// DialContext ignores go-git's context, which is not derived from that of the fetch.
func (d sshDialer) DialContext(_ context.Context, network, address string) (net.Conn, error) {
	return d.Dial(network, address)
}

func (d sshDialer) Dial(network, address string) (net.Conn, error) {
	dial := proxy.Dial
	if d.isDirect {
		dial = proxy.Direct.DialContext
	} else if d.proxyURL != nil {
		through, err := proxy.FromURL(d.proxyURL, proxy.Direct)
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
