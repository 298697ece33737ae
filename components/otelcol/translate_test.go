package otelcol

import (
	"reflect"
	"strings"
	"testing"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/zipkinexporter"

	"github.com/divvy-collector/divvy/otel/exporters"
)

// The update of an embedded type can give a configuration a decoder that skips its other fields.
func TestUpstreamDecodersReadEveryField(t *testing.T) {
	for _, k := range listCollectorKinds() {
		for field := range reflect.Indirect(reflect.ValueOf(k.factory().CreateDefaultConfig())).Type().Fields() {
			key, _, _ := strings.Cut(field.Tag.Get("mapstructure"), ",")
			if key == "" || key == "-" {
				continue
			}

			if _, err := k.unmarshalConfig(values{key: 1i}); err == nil {
				t.Errorf("%s accepts a complex number for %s", k.name, key)
			}
		}
	}
}

func TestZipkinExporterGetsItsOwnArgumentsAndThoseOfItsClient(t *testing.T) {
	k := kind{factory: exporters.Zipkin}
	decoded, err := k.unmarshalConfig(values{"format": "proto", "endpoint": "http://a", "headers": values{"Token": "b"}})
	if err != nil {
		t.Fatal(err)
	}

	cfg := decoded.(*zipkinexporter.Config)
	token, _ := cfg.ClientConfig.Headers.Get("Token")
	if cfg.Format != "proto" || cfg.ClientConfig.Endpoint != "http://a" || token != "b" {
		t.Errorf("got the format %q, the endpoint %q and the token %q", cfg.Format, cfg.ClientConfig.Endpoint, string(token))
	}
}
