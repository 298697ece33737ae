package otelcol

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/internal/kafka"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// requirePort refuses an address that nobody can listen at. The library notices that when it
// listens.
func requirePort(v any) (any, error) {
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

// addDefaultGRPCPort gives the endpoint of a gRPC client the port that gRPC uses where there is none. The
// library wants it written; Alloy does not. After a bare name such as "tempo" it was forgotten.
func addDefaultGRPCPort(v any) (any, error) {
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
	return requirePort(v)
}

// A unusableAddress is the converted value of an address that is a defect. The library gets a substitute
// to which every request fails at once, without the network, so that the data waits on disk.
type unusableAddress struct {
	argument   string // is set by translate
	substitute string
	err        error
}

// checkGRPCEndpoint is like addDefaultGRPCPort, and returns an unusable instead of an error.
func checkGRPCEndpoint(v any) (any, error) {
	address, err := addDefaultGRPCPort(v)
	if err != nil {
		return unusableAddress{substitute: "unix:///dev/null/the-configured-endpoint-is-unusable", err: err}, nil
	}
	return address, nil
}

// checkURL returns an unusable for a URL to which no request can be sent.
func checkURL(v any) (any, error) {
	if err := kinds.CheckURL(fmt.Sprint(v)); err != nil {
		return unusableAddress{substitute: "none://the-configured-url-is-unusable", err: err}, nil
	}
	return v, nil
}

// checkOptionalURL is like checkURL, and accepts the empty text.
func checkOptionalURL(v any) (any, error) {
	if v == "" {
		return v, nil
	}
	return checkURL(v)
}

// signalEndpoints are the arguments that override the endpoint of an OTLP exporter for HTTP.
var signalEndpoints = []string{"metrics_endpoint", "logs_endpoint", "traces_endpoint"}

// replaceUnusable replaces each unusable in m with its substitute, and returns the defects.
func replaceUnusable(m values) (defects []kinds.Defect) {
	isOverridden := slices.ContainsFunc(signalEndpoints, func(name string) bool { return m[name] != nil && m[name] != "" })
	for _, name := range slices.Sorted(maps.Keys(m)) {
		switch v := m[name].(type) {
		case values:
			defects = append(defects, replaceUnusable(v)...)
		case unusableAddress:
			if m[name] = ""; name != "endpoint" || !isOverridden { // the language requires an endpoint in any case
				m[name], defects = v.substitute, append(defects, kinds.NewDefect(v.err, v.argument))
			}
		}
	}
	return defects
}

// findDefects returns the addresses in args that are unusable.
func (k *kind) findDefects(args any) []kinds.Defect {
	m := values{}
	_ = k.schema().translate(reflect.ValueOf(args), m) // the kind's Check reports its errors
	defects := replaceUnusable(m)
	if names, _ := ensureSection(m, []string{"resolver", "static"})["hostnames"].([]string); slices.Contains(names, "") {
		defects = append(defects, kinds.NewDefect(errors.New("an element is empty"), "resolver", "static", "hostnames"))
	}
	brokers, _ := m["brokers"].([]string)
	defects = append(defects, kinds.ListDefect(kafka.CheckBrokers(brokers...), "brokers")...)
	return defects
}

// checkSyslogEndpoint reports a host with a scheme or a port.
func checkSyslogEndpoint(m values) error {
	if _, _, err := net.SplitHostPort(fmt.Sprint(m["endpoint"])); err == nil && m["network"] != "unix" {
		return errors.New("endpoint: write only the host, and set the port with the argument port")
	}
	return nil
}
