package otelcol

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/headerssetterextension"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// listSignals returns the signals that a type of component accepts, or nil for all.
func listSignals(name string) []string {
	switch strings.TrimPrefix(name, "otelcol.") {
	case "exporter.prometheus", "exporter.prometheus_server", "processor.cumulativetodelta",
		"processor.deltatocumulative", "processor.interval", "processor.metric_start_time":
		return []string{"metrics"}
	case "exporter.loki", "exporter.syslog":
		return []string{"logs"}
	case "processor.probabilistic_sampler":
		return []string{"logs", "traces"}
	case "exporter.zipkin", "processor.discovery", "processor.span", "processor.tail_sampling",
		"connector.host_info", "connector.servicegraph", "connector.spanlogs", "connector.spanmetrics":
		return []string{"traces"}
	}
	return nil
}

// lintHTTPEndpoint finds an endpoint that already has the path which the exporter appends.
func (k *kind) lintHTTPEndpoint(args any) []component.ArgumentError {
	m := values{}
	_ = k.schema().translate(reflect.ValueOf(args), m) // the kind's Check reports its errors

	endpoint, _ := m["endpoint"].(string)
	for _, signal := range wire.Signals {
		path := fmt.Sprint("/v1/", signal)
		hasPath := strings.HasSuffix(strings.TrimSuffix(endpoint, "/"), path)
		if hasPath && m[fmt.Sprint(signal, "_endpoint")] == nil {
			text := fmt.Sprintf("requests will go to %s%[1]s; remove %[1]s from endpoint, or set %s_endpoint", path, signal)
			return []component.ArgumentError{{Path: []string{"client", "endpoint"}, Text: text}}
		}
	}
	return nil
}

// lintHeaders finds the headers of otelcol.auth.headers that would not arrive as intended.
func (k *kind) lintHeaders(arguments any) (found []component.ArgumentError) {
	cfg, _, err := k.buildConfig(arguments)
	if err != nil {
		return nil // the kind's Check reports it
	}

	report := func(text string) {
		found = append(found, component.ArgumentError{Path: []string{"header"}, Text: text})
	}
	for _, h := range cfg.(*headerssetterextension.Config).HeadersConfig {
		if h.Key != nil && strings.EqualFold(*h.Key, "Host") {
			report("the header Host has no effect here; " +
				"set it in headers of otelcol.exporter.otlphttp, or as authority of otelcol.exporter.otlp")
		}

		if h.ValueFile == nil {
			continue
		}
		if err := args.CheckUndecodedTokenFile("value_file", *h.ValueFile); err != nil {
			report(err.Error())
		}
	}
	return found
}

func lacksProtocol(c *otlpreceiver.Config) bool {
	return !c.Protocols.GRPC.HasValue() && !c.Protocols.HTTP.HasValue()
}

// lintOTLP finds an otelcol.receiver.otlp that receives nothing, or two signals at one path.
func (k *kind) lintOTLP(args any) []component.ArgumentError {
	cfg, _, err := k.buildConfig(args)
	if err != nil {
		return nil // the kind's Check reports it
	}
	if lacksProtocol(cfg.(*otlpreceiver.Config)) {
		return []component.ArgumentError{{Text: "it receives nothing; add a grpc or an http block"}}
	}

	http := cfg.(*otlpreceiver.Config).Protocols.HTTP.Get()
	if http == nil {
		return nil
	}

	paths := map[wire.Signal]otlpreceiver.SanitizedURLPath{
		wire.Metrics: http.MetricsURLPath,
		wire.Logs:    http.LogsURLPath,
		wire.Traces:  http.TracesURLPath,
	}
	for i, a := range wire.Signals {
		for _, b := range wire.Signals[i+1:] {
			if paths[a] == paths[b] {
				text := fmt.Sprintf("%s_url_path and %s_url_path are both %s, "+
					"so the receiver cannot start with outputs for both", a, b, paths[a])
				return []component.ArgumentError{{Path: []string{"http"}, Text: text}}
			}
		}
	}
	return nil
}
