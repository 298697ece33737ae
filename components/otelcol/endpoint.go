package otelcol

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// requirePort rejects an address without a valid port. Upstream detects this only when it starts to
// listen.
func requirePort(v any) (any, error) {
	addr := fmt.Sprint(v)
	if strings.Contains(addr, "/") { // a path, for the unix transport
		return v, nil
	}

	host, port, err := net.SplitHostPort(addr)
	if err == nil && port != "" {
		if _, err := net.LookupPort("tcp", port); err == nil {
			return v, nil
		}
		return nil, fmt.Errorf("%q has no valid port: use a number up to 65535", addr)
	}

	if _, err := strconv.ParseUint(addr, 10, 16); err == nil {
		return nil, fmt.Errorf("%q has no host; write for example %q", addr, "0.0.0.0:"+addr)
	}

	if host == "" {
		host = strings.Trim(addr, ":[]")
	}
	return nil, fmt.Errorf("%q has no port; write for example %q", addr, net.JoinHostPort(host, "4317"))
}

// addDefaultGRPCPort appends gRPC's default port to a client endpoint without a port. Upstream
// requires a port, but Alloy does not. A bare name such as "tempo" is rejected, because its port
// was probably forgotten.
func addDefaultGRPCPort(v any) (any, error) {
	text := fmt.Sprint(v)
	addr := text
	for _, scheme := range []string{"http://", "https://", "dns:///"} {
		addr = strings.TrimPrefix(addr, scheme)
	}

	hasScheme := addr != text
	isHTTPURL := hasScheme && strings.HasPrefix(text, "http")
	isBareName := !hasScheme && !strings.Contains(addr, ".")
	switch {
	case text == "":
		return nil, errors.New(`it is empty; write for example "tempo:4317"`)
	case isHTTPURL && strings.Contains(addr, "@"): // the upstream error would quote the password
		return nil, errors.New("it has credentials, which gRPC does not send: use otelcol.auth.basic")
	case isHTTPURL && strings.Contains(addr, "/"):
		return nil, fmt.Errorf("%q has a path, which gRPC does not support: "+
			"write host:port, or use otelcol.exporter.otlphttp", text)
	case !isBareName && !strings.ContainsAny(addr, ":/"):
		return text + ":443", nil
	}
	return requirePort(v)
}

// An unusableAddress is the converted value of an address that is reported as a defect. The
// upstream component gets a substitute to which every request fails at once, without using the
// network, so that the data stays in the queue.
type unusableAddress struct {
	argument   string // set by translate
	substitute string
	err        error
}

// checkGRPCEndpoint is like addDefaultGRPCPort, but returns an unusableAddress instead of an error.
func checkGRPCEndpoint(v any) (any, error) {
	address, err := addDefaultGRPCPort(v)
	if err != nil {
		return unusableAddress{substitute: "unix:///dev/null/the-configured-endpoint-is-unusable", err: err}, nil
	}
	return address, nil
}

// checkURL returns an unusableAddress for a URL to which no request can be sent.
func checkURL(v any) (any, error) {
	if err := kinds.CheckURL(fmt.Sprint(v)); err != nil {
		return unusableAddress{substitute: "none://the-configured-url-is-unusable", err: err}, nil
	}
	return v, nil
}

// checkOptionalURL is like checkURL, but accepts the empty string.
func checkOptionalURL(v any) (any, error) {
	if v == "" {
		return v, nil
	}
	return checkURL(v)
}

// signalEndpoints are the arguments that override the endpoint of an OTLP exporter for HTTP.
var signalEndpoints = []string{"metrics_endpoint", "logs_endpoint", "traces_endpoint"}

// replaceUnusable replaces each unusableAddress in m with its substitute, and returns the defects.
func replaceUnusable(m values) (defects []kinds.Defect) {
	isSet := func(name string) bool { return m[name] != nil && m[name] != "" }
	isOverridden := slices.ContainsFunc(signalEndpoints, isSet)

	for _, name := range slices.Sorted(maps.Keys(m)) {
		switch v := m[name].(type) {
		case values:
			defects = append(defects, replaceUnusable(v)...)
		case unusableAddress:
			m[name] = ""
			if name != "endpoint" || !isOverridden { // Alloy always requires an endpoint
				m[name] = v.substitute
				defects = append(defects, kinds.NewDefect(v.err, v.argument))
			}
		}
	}
	return defects
}

// checkSyslogEndpoint reports a host with a scheme or a port.
func checkSyslogEndpoint(m values) error {
	if strings.EqualFold(fmt.Sprint(m["network"]), "unixgram") {
		return errors.New("network: unixgram is not supported; use tcp, udp or unix")
	}
	if _, _, err := net.SplitHostPort(fmt.Sprint(m["endpoint"])); err == nil && m["network"] != "unix" {
		return errors.New("endpoint: write only the host, and set the port with the argument port")
	}
	return nil
}
