package otelcol

import (
	"errors"
	"reflect"
	"time"

	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

const prometheusServerName = "otelcol.exporter.prometheus_server"

// describePrometheusServer returns the component type otelcol.exporter.prometheus_server.
func describePrometheusServer() *kind {
	return &kind{
		name:    prometheusServerName,
		factory: adaptFactory(newPrometheusServerFactory),
		adjust:  adjustPrometheusServer,
		check:   checkPrometheusServer,
	}
}

// adjustPrometheusServer removes the queue, and rewrites resource_to_telemetry_conversion, which
// upstream has deprecated.
func adjustPrometheusServer(m values) {
	// The exporter only updates series in memory. A queue before it would acknowledge data that
	// it may still drop, and reorder the points of a series.
	delete(m, "sending_queue")

	conversion, _ := m["resource_to_telemetry_conversion"].(values)
	delete(m, "resource_to_telemetry_conversion")
	if conversion["enabled"] != true || m["resource_constant_labels"] != nil {
		return
	}

	labels := values{"included": []string{"*"}}
	if conversion["exclude_service_attributes"] == true {
		labels["excluded"] = []string{"service.name", "service.namespace", "service.instance.id"}
	}
	m["resource_constant_labels"] = labels
}

// checkPrometheusServer finds the arguments with which the exporter would serve nothing.
func checkPrometheusServer(m values) error {
	var errs []error
	if m["endpoint"] == nil {
		errs = append(errs, errors.New(`endpoint: it is required; write for example "0.0.0.0:8889"`))
	}

	if expiration, ok := m["metric_expiration"].(time.Duration); ok && expiration <= 0 {
		errs = append(errs, errors.New("metric_expiration: it must be positive, or every series expires before it is scraped"))
	}
	return errors.Join(errs...)
}

// lintMetricSuffixes finds add_metric_suffixes = false, which upstream accepts but ignores.
func (k *kind) lintMetricSuffixes(args any) []kinds.ArgumentError {
	m := values{}
	_ = k.schema().translate(reflect.ValueOf(args), m) // the kind's Check reports its errors

	if m["add_metric_suffixes"] != false || m["translation_strategy"] != nil {
		return nil
	}

	text := "add_metric_suffixes has no effect, as in the Collector; " +
		`write translation_strategy = "UnderscoreEscapingWithoutSuffixes"`
	return []kinds.ArgumentError{{Path: []string{"add_metric_suffixes"}, Text: text}}
}
