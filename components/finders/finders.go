// Package finders has the arguments of the ways of discovery that ask a registry or a
// cloud: what a user writes, and what that means to Prometheus' package for it.
//
// An argument has the name that the same setting has in Prometheus' configuration, so the
// arguments are read as that: load. With them come Prometheus' own checks and messages.
//
// Invariant: checking arguments asks nobody. What has to be asked for, such as a region,
// is asked for when the component runs.
package finders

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

// Arguments are those of one kind.
type Arguments interface {
	// buildConfig returns what they mean, or what is wrong with them.
	buildConfig() (discovery.Config, error)
}

// Source returns the set-up of the discoverer for arguments that were validated.
func Source[A Arguments](a A) discovery.Config {
	c, err := a.buildConfig()
	if err != nil {
		panic(fmt.Sprintf("BUG: set up discovery with arguments that were not validated: %v", err))
	}
	return c
}

// validateArguments is the Validate of all kinds.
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
// discovery.aws takes it for its default.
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

// convertArguments returns what a's attributes and blocks mean in Prometheus' configuration, loaded
// into c. client may be nil.
func convertArguments(a any, c discovery.Config, client *args.HTTPClient) (discovery.Config, error) {
	return loadSettings(collectFields(reflect.ValueOf(a)), c, client)
}

// loadSettings reads settings into c, with their checks.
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
		read, own := client.Prometheus(), to.Interface().(config.HTTPClientConfig)
		if own.BasicAuth != nil && read.BasicAuth == nil { // Consul's username and password
			read.BasicAuth = own.BasicAuth
			if err := read.Validate(); err != nil {
				return nil, err
			}
		}
		to.Set(reflect.ValueOf(read))
	}
	if to := v.FieldByName("TLSConfig"); client != nil && to.IsValid() {
		to.Set(reflect.ValueOf(client.TLS.Prometheus()))
	}
	return c, nil
}

// collectFields returns the attributes and blocks of a struct by name, but for those of the HTTP
// client. A tag yaml has another name for a field, where Prometheus has one.
func collectFields(s reflect.Value) map[string]any {
	out := map[string]any{}
	for field, v := range s.Fields() {
		name, kind, _ := strings.Cut(field.Tag.Get("alloy"), ",")
		if kind == "squash" || name == "tls_config" || v.Kind() == reflect.Slice && v.Len() == 0 || v.Kind() == reflect.Map && v.Len() == 0 {
			continue
		}
		out[cmp.Or(field.Tag.Get("yaml"), name)] = toYAMLValue(v)
	}
	return out
}

// toYAMLValue returns a value as Prometheus' configuration has it.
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

// transportArguments is what kinds have that authenticate in their own way.
type transportArguments struct {
	Proxy           args.Proxy                     `alloy:",squash"`
	FollowRedirects bool                           `alloy:"follow_redirects,attr,optional"`
	EnableHTTP2     bool                           `alloy:"enable_http2,attr,optional"`
	Headers         map[string][]alloytypes.Secret `alloy:"http_headers,attr,optional"`
}

// defaultTransportArguments follows redirects and allows HTTP/2, as the documents say.
func defaultTransportArguments() transportArguments {
	return transportArguments{FollowRedirects: true, EnableHTTP2: true}
}

// withTLS returns c with settings for TLS as a whole client.
func (c transportArguments) withTLS(tls args.TLS) *args.HTTPClient {
	return &args.HTTPClient{Proxy: c.Proxy, FollowRedirects: c.FollowRedirects, EnableHTTP2: c.EnableHTTP2, Headers: c.Headers, TLS: tls}
}
