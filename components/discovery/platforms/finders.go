package platforms

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/discovery"
	"go.yaml.in/yaml/v2"

	"github.com/divvy-collector/divvy/components/args"
)

// The code in finders*.go declares the arguments of the discovery components that query a service registry
// or a cloud, and converts them to Prometheus' configuration.
//
// Arguments have the same names as Prometheus' settings, so loadSettings converts them through
// YAML. This also applies Prometheus' own checks and error messages.
//
// Invariant: validation sends no requests. Values that need a lookup, such as a region, are
// resolved when the component runs.

// Arguments are the arguments of one component type.
type Arguments interface {
	// buildConfig converts and validates the arguments.
	buildConfig() (discovery.Config, error)
}

// Source returns the discoverer's configuration. The arguments must be valid.
func Source[A Arguments](a A) discovery.Config {
	c, err := a.buildConfig()
	if err != nil {
		panic(fmt.Sprintf("BUG: set up discovery with arguments that were not validated: %v", err))
	}
	return c
}

// validateArguments is the common implementation of Validate.
func validateArguments(a Arguments, client *args.HTTPClient) error {
	if err := client.Validate(); err != nil {
		return err
	}
	if _, err := a.buildConfig(); err != nil {
		return err
	}
	return checkRefreshInterval(a)
}

// checkRefreshInterval rejects an interval of 0, with which Prometheus' discoverers panic. Only
// discovery.aws treats 0 as its default.
func checkRefreshInterval(a Arguments) error {
	if _, hasDefault := a.(AWS); hasDefault {
		return nil
	}

	v := reflect.ValueOf(a)
	if common := v.FieldByName("Common"); common.IsValid() {
		v = common
	}
	if interval := v.FieldByName("RefreshInterval"); interval.IsValid() && interval.IsZero() {
		return errors.New(`refresh_interval must be greater than 0, for instance "1m"`)
	}
	return nil
}

// convertArguments loads the attributes and blocks of a into c and returns c. client may be nil.
func convertArguments(a any, c discovery.Config, client *args.HTTPClient) (discovery.Config, error) {
	return loadSettings(collectFields(reflect.ValueOf(a)), c, client)
}

// loadSettings unmarshals settings into c, which validates them.
func loadSettings(settings map[string]any, c discovery.Config, client *args.HTTPClient) (discovery.Config, error) {
	text, err := yaml.Marshal(settings)
	if err != nil {
		return nil, err
	}
	if err := yaml.UnmarshalStrict(text, c); err != nil {
		return nil, errors.New(strings.TrimPrefix(err.Error(), "yaml: "))
	}

	v := reflect.ValueOf(c).Elem()
	if to := v.FieldByName("HTTPClientConfig"); client != nil && to.IsValid() {
		read := client.Prometheus()
		own := to.Interface().(config.HTTPClientConfig)
		if own.BasicAuth != nil && read.BasicAuth == nil { // Consul's username and password
			read.BasicAuth = own.BasicAuth
			if err := read.Validate(); err != nil {
				return nil, err
			}
		}
		to.Set(reflect.ValueOf(read))
	}

	if to := v.FieldByName("TLSConfig"); client != nil && to.IsValid() {
		if len(client.TLS.CipherSuites) > 0 {
			return nil, errors.New("tls_config cannot have cipher_suites: this component offers only the default suites")
		}
		to.Set(reflect.ValueOf(client.TLS.Prometheus()))
	}
	return c, nil
}

// collectFields returns the attributes and blocks of a struct by name, except for the HTTP
// client's. A yaml tag gives Prometheus' name for a field where it differs.
func collectFields(s reflect.Value) map[string]any {
	out := map[string]any{}
	for field, v := range s.Fields() {
		name, kind, _ := strings.Cut(field.Tag.Get("alloy"), ",")
		isEmpty := (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0
		if kind == "squash" || name == "tls_config" || isEmpty {
			continue
		}
		out[cmp.Or(field.Tag.Get("yaml"), name)] = toYAMLValue(v)
	}
	return out
}

// toYAMLValue converts v to its form in Prometheus' configuration.
func toYAMLValue(v reflect.Value) any {
	switch x := v.Interface().(type) {
	case time.Duration:
		return x.String()
	case alloytypes.Secret:
		return string(x)
	}
	switch v.Kind() {
	case reflect.Struct:
		return collectFields(v)
	case reflect.Slice:
		var list []any
		for i := range v.Len() {
			list = append(list, toYAMLValue(v.Index(i)))
		}
		return list
	}
	return v.Interface()
}

// transportArguments are the HTTP client arguments of components that have their own
// authentication.
type transportArguments struct {
	Proxy           args.Proxy                     `alloy:",squash"`
	FollowRedirects bool                           `alloy:"follow_redirects,attr,optional"`
	EnableHTTP2     bool                           `alloy:"enable_http2,attr,optional"`
	Headers         map[string][]alloytypes.Secret `alloy:"http_headers,attr,optional"`
}

// defaultTransportArguments enables redirects and HTTP/2.
func defaultTransportArguments() transportArguments {
	return transportArguments{FollowRedirects: true, EnableHTTP2: true}
}

// withTLS combines a and tls into complete client settings.
func (a transportArguments) withTLS(tls args.TLS) *args.HTTPClient {
	return &args.HTTPClient{
		Proxy:           a.Proxy,
		FollowRedirects: a.FollowRedirects,
		EnableHTTP2:     a.EnableHTTP2,
		Headers:         a.Headers,
		TLS:             tls,
	}
}
