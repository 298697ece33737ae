package otelcol

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/headerssetterextension"

	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// listSignals returns the signals that a type of component accepts, or nil for all.
func listSignals(name string) []string {
	switch name = strings.TrimPrefix(name, "otelcol."); name {
	case "exporter.prometheus", "processor.cumulativetodelta", "processor.deltatocumulative", "processor.interval", "processor.metric_start_time":
		return []string{"metrics"}
	case "exporter.loki", "exporter.syslog":
		return []string{"logs"}
	case "processor.probabilistic_sampler":
		return []string{"logs", "traces"}
	case "processor.discovery", "processor.span", "processor.tail_sampling",
		"connector.host_info", "connector.servicegraph", "connector.spanlogs", "connector.spanmetrics":
		return []string{"traces"}
	}
	return nil
}

// lintHTTPEndpoint finds an endpoint that already has the path which the exporter appends.
func (k *kind) lintHTTPEndpoint(args any) []component.Mistake {
	m := values{}
	_ = k.schema().translate(reflect.ValueOf(args), m) // the kind's Check reports its errors
	endpoint, _ := m["endpoint"].(string)
	for _, signal := range wire.Signals {
		if path := fmt.Sprint("/v1/", signal); strings.HasSuffix(strings.TrimSuffix(endpoint, "/"), path) && m[fmt.Sprint(signal, "_endpoint")] == nil {
			text := fmt.Sprintf("requests will go to %s%[1]s; remove %[1]s from endpoint, or set %s_endpoint", path, signal)
			return []component.Mistake{{Path: []string{"client", "endpoint"}, Text: text}}
		}
	}
	return nil
}

// lintHostHeader finds the header Host in otelcol.auth.headers. HTTP and gRPC clients ignore it.
func (k *kind) lintHostHeader(args any) []component.Mistake {
	cfg, _, err := k.buildConfig(args)
	if err != nil {
		return nil // the kind's Check reports it
	}

	for _, h := range cfg.(*headerssetterextension.Config).HeadersConfig {
		if h.Key != nil && strings.EqualFold(*h.Key, "Host") {
			text := "the header Host has no effect here; set it in headers of otelcol.exporter.otlphttp, or as authority of otelcol.exporter.otlp"
			return []component.Mistake{{Path: []string{"header"}, Text: text}}
		}
	}
	return nil
}
