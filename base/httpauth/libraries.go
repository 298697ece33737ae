package httpauth

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"runtime"
	"unsafe"

	"github.com/prometheus/common/config"
)

// This file configures the clients that libraries create themselves.
//
// Most of them are out of reach, but their http.Transport calls a function to choose the proxy of a
// request, and fails the request with that function's error. CheckRedirect runs there. The transport
// skips the function only if it already has a connection with HTTP/2 to the new origin.

// defaultClientOptions is the first byte of the options with which the library starts each client.
//
// No public API serves: blackbox_exporter and Prometheus' discoverers create their own clients, and
// accept no options for them. It can go when config.HTTPClientConfig has cipher suites and a policy
// for redirects.
//
//go:linkname defaultClientOptions github.com/prometheus/common/config.defaultHTTPClientOptions
var defaultClientOptions byte

// ConfigureLibraries applies SetCipherSuites, CheckRedirect and charset.ReadSecret to every client of
// prometheus/common, and CheckRedirect to http.DefaultTransport and its clones. Call it before the first
// client is created.
func ConfigureLibraries() {
	// The option is a function that changes a struct of an unexported type.
	option := reflect.ValueOf(config.WithNewTLSConfigFunc(prepareLibraryClient))
	defaults := reflect.NewAt(option.Type().In(0).Elem(), unsafe.Pointer(&defaultClientOptions))
	option.Call([]reflect.Value{defaults})

	manager := defaults.Elem().FieldByName("secretManager")
	reflect.NewAt(manager.Type(), manager.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(secretFiles{}))

	if t, ok := http.DefaultTransport.(*http.Transport); ok {
		t.Proxy = guardProxy(t.Proxy)
	}
}

// clientBuilder is the function that passes a field of its own copy of an HTTPClientConfig to a
// config.NewTLSConfigFunc, and then builds the transport from that copy.
const clientBuilder = "github.com/prometheus/common/config.NewRoundTripperFromConfigWithContext"

// prepareLibraryClient is a config.NewTLSConfigFunc that also changes the HTTPClientConfig around c.
func prepareLibraryClient(ctx context.Context, c *config.TLSConfig, options ...config.TLSConfigOption) (*tls.Config, error) {
	// Another caller might pass a c that is part of something else.
	if pc, _, _, _ := runtime.Caller(1); runtime.FuncForPC(pc).Name() == clientBuilder {
		offset := int(unsafe.Offsetof(config.HTTPClientConfig{}.TLSConfig))
		cfg := (*config.HTTPClientConfig)(unsafe.Add(unsafe.Pointer(c), -offset))

		setProxyFunc(&cfg.ProxyConfig, guardProxy(excludeByName(cfg.Proxy())))
		cfg.OAuth2 = guardTokenRequests(cfg.OAuth2)
		referToSecretFiles(cfg)
	}
	return buildTLSConfig(ctx, c, options...)
}

// guardTokenRequests returns a copy of o whose client follows CheckRedirect. o may be nil.
func guardTokenRequests(o *config.OAuth2) *config.OAuth2 {
	if o == nil {
		return nil
	}

	guarded := *o
	setProxyFunc(&guarded.ProxyConfig, guardProxy(guarded.Proxy()))
	return &guarded
}

// A proxyFunc is an http.Transport.Proxy. Nil means no proxy.
type proxyFunc = func(*http.Request) (*url.URL, error)

// setProxyFunc sets the result of c.Proxy.
func setProxyFunc(c *config.ProxyConfig, f proxyFunc) {
	field := reflect.ValueOf(c).Elem().FieldByName("proxyFunc")
	reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(f))
}

// guardProxy returns choose, preceded by CheckRedirect.
func guardProxy(choose proxyFunc) proxyFunc {
	return func(r *http.Request) (*url.URL, error) {
		if err := CheckRedirect(r, nil); err != nil || choose == nil {
			return nil, err
		}
		return choose(r)
	}
}

// excludeByName applies no_proxy also to the name of a blackbox probe's target. The prober replaces
// that name in the URL with its address, and keeps it in the field Host.
func excludeByName(choose proxyFunc) proxyFunc {
	if choose == nil {
		return nil
	}

	return func(r *http.Request) (*url.URL, error) {
		if r.Host != "" && net.ParseIP(r.URL.Hostname()) != nil {
			named := &http.Request{URL: &url.URL{Scheme: r.URL.Scheme, Host: r.Host}}
			if proxy, err := choose(named); proxy == nil {
				return nil, err
			}
		}
		return choose(r)
	}
}

// GuardField sets CheckRedirect in the http.Client that a library keeps in unexported fields. path
// has their names, from owner to the client. It must be called before the first request.
func GuardField(owner any, path ...string) {
	v := reflect.ValueOf(owner)
	for _, name := range path {
		for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
			v = v.Elem()
		}
		v = v.FieldByName(name)
	}

	v = reflect.Indirect(v)
	client := reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Interface().(*http.Client)
	client.CheckRedirect = CheckRedirect
}
