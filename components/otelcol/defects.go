package otelcol

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/alloytypes"
	"go.opentelemetry.io/collector/config/configtls"
	"golang.org/x/net/http/httpguts"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs/kafka"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// findDefects returns the arguments that the upstream component accepts, but cannot work with.
func (k *kind) findDefects(arguments any) []kinds.Defect {
	m := values{}
	_ = k.schema().translate(reflect.ValueOf(arguments), m) // the kind's Check reports its errors
	defects := replaceUnusable(m)
	if k.isAdded {
		return defects
	}

	hostnames, _ := ensureSection(m, []string{"resolver", "static"})["hostnames"].([]string)
	if slices.Contains(hostnames, "") {
		defects = append(defects, kinds.NewDefect(errors.New("an element is empty"), "resolver", "static", "hostnames"))
	}

	brokers, _ := m["brokers"].([]string)
	defects = append(defects, kinds.ListDefect(kafka.CheckBrokers(brokers...), "brokers")...)

	defects = append(defects, findInBlocks(m, findTLSDefects)...)
	if k.opensPorts() {
		defects = append(defects, findInBlocks(m, findListenerDefects)...)
	}

	switch k.name {
	case "otelcol.exporter.otlphttp", "otelcol.exporter.zipkin":
		defects = append(defects, findHeaderDefects(m)...)
	case "otelcol.receiver.otlp":
		defects = append(defects, findSharedEndpoint(m)...)
	}
	return defects
}

func (k *kind) opensPorts() bool {
	isServer := k.isInNamespace("receiver") && !k.isClient
	return isServer || k.name == prometheusServerName
}

// findInBlocks calls find for m and each block in it.
func findInBlocks(m values, find func(block values) []kinds.Defect) []kinds.Defect {
	defects := find(m)
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if block, ok := m[name].(values); ok && name != "headers" {
			defects = append(defects, findInBlocks(block, find)...)
		}
	}
	return defects
}

func findTLSDefects(block values) []kinds.Defect {
	ca, _ := block["ca_pem"].(string)
	cert, _ := block["cert_pem"].(string)
	key, _ := block["key_pem"].(string)
	defects := args.TLS{CA: ca, Cert: cert, Key: alloytypes.Secret(key)}.FindDefects()

	check := func(name string, cfg configtls.Config) {
		_, err := configtls.ClientConfig{Config: cfg}.LoadTLSConfig(context.Background())
		defects = append(defects, kinds.ListDefect(err, name)...)
	}
	if suites, ok := block["cipher_suites"].([]string); ok {
		allowsInsecure := block["include_insecure_cipher_suites"] == true
		check("cipher_suites", configtls.Config{CipherSuites: suites, IncludeInsecureCipherSuites: allowsInsecure})
	}
	if curves, ok := block["curve_preferences"].([]string); ok {
		check("curve_preferences", configtls.Config{CurvePreferences: curves})
	}
	return defects
}

func findListenerDefects(block values) []kinds.Defect {
	transport, _ := block["transport"].(string)
	if strings.HasPrefix(transport, "udp") || strings.HasPrefix(transport, "ip") {
		return kinds.ListDefect(fmt.Errorf("%q has no connections; use tcp or unix", transport), "transport")
	}

	endpoint, _ := block["endpoint"].(string)
	isPath := strings.HasPrefix(endpoint, "unix://") || strings.HasPrefix(endpoint, "/")
	isSocket := isPath || strings.HasPrefix(transport, "unix")
	if endpoint == "" || isSocket {
		return nil
	}
	return kinds.ListDefect(kinds.CheckHostAndPort(endpoint), "endpoint")
}

func findHeaderDefects(client values) (defects []kinds.Defect) {
	headers, _ := client["headers"].(values)
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(fmt.Sprint(headers[name])) {
			err := fmt.Errorf("%q or its value cannot be sent: "+
				"names are letters, digits and hyphens, and values one line", name)
			defects = append(defects, kinds.NewDefect(err, "client", "headers"))
		}
	}
	return defects
}

// findSharedEndpoint finds two servers of an OTLP receiver with one address.
func findSharedEndpoint(m values) []kinds.Defect {
	grpc := ensureSection(m, []string{"protocols", "grpc"})
	http := ensureSection(m, []string{"protocols", "http"})

	endpoint, ok := http["endpoint"].(string)
	if ok && endpoint == grpc["endpoint"] && !strings.HasSuffix(endpoint, ":0") {
		return kinds.ListDefect(errors.New("grpc has the same endpoint; give each a port of its own"), "http")
	}
	return nil
}
