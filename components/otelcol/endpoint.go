package otelcol

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
)

// withPort refuses an address that nobody can listen at. The library notices that when it
// listens.
func withPort(v any) (any, error) {
	addr := fmt.Sprint(v)
	if strings.Contains(addr, "/") { // a path, for the transport unix
		return v, nil
	}
	host, port, err := net.SplitHostPort(addr)
	if err == nil && port != "" {
		if _, err = net.LookupPort("tcp", port); err == nil {
			return v, nil
		}
		return nil, fmt.Errorf("%q has no valid port: use a number up to 65535", addr)
	}
	if host == "" {
		host = strings.Trim(addr, ":[]")
	}
	return nil, fmt.Errorf("%q has no port; write for example %q", addr, net.JoinHostPort(host, "4317"))
}

// toDial gives the endpoint of a gRPC client the port that gRPC uses where there is none. The
// library wants it written; Alloy does not. After a bare name such as "tempo" it was forgotten.
func toDial(v any) (any, error) {
	text := fmt.Sprint(v)
	addr := text
	for _, scheme := range []string{"http://", "https://", "dns:///"} {
		addr = strings.TrimPrefix(addr, scheme)
	}
	switch {
	case text == "":
		return nil, errors.New(`it is empty; write for example "tempo:4317"`)
	case strings.HasPrefix(text, "http") && addr != text && strings.Contains(addr, "@"): // the library would quote the password
		return nil, errors.New("it has credentials, which gRPC does not send: use otelcol.auth.basic")
	case strings.HasPrefix(text, "http") && addr != text && strings.Contains(addr, "/"):
		return nil, fmt.Errorf("%q has a path, which gRPC has not: write host:port, or use otelcol.exporter.otlphttp", text)
	case (addr != text || strings.Contains(addr, ".")) && !strings.ContainsAny(addr, ":/"):
		return text + ":443", nil
	}
	return withPort(v)
}

// withScheme refuses a URL that cannot be asked. The library notices that with the first
// request.
func withScheme(v any) (any, error) {
	text := fmt.Sprint(v)
	if u, err := url.Parse(text); text == "" || err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" {
		return v, nil
	}
	return nil, fmt.Errorf("%q is no URL; write for example %q", text, "http://"+strings.TrimPrefix(text, "//"))
}
