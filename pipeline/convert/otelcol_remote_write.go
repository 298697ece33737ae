package convert

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"github.com/prometheus/otlptranslator"
	"go.yaml.in/yaml/v3"
)

const remoteWritePath = "exporter.prometheusremotewrite"

// writeRemoteWrite writes the Collector's exporter prometheusremotewrite as two components.
func (c *otelcolConverter) writeRemoteWrite(in *instance) {
	n := in.settings
	c.checkSettings(n, remoteWritePath, slices.Concat(clientSettings, []string{
		"namespace", "add_metric_suffixes", "translation_strategy", "disable_scope_info", "target_info",
		"resource_to_telemetry_conversion", "resource_constant_labels", "external_labels", "send_metadata",
		"protobuf_message", "http",
	})...)
	c.writeTranslation(in)

	const kind = "prometheus.remote_write"
	fmt.Fprintf(&c.out, "%s%s %q {\n", c.markOrigin(in.id), kind, in.label)
	c.writeAttribute(c.kinds[kind], "external_labels", c.normalizeLabelNames(getSet(n, "external_labels")))

	endpoint := fieldsOf(c.kinds[kind])["endpoint"].t
	c.out.WriteString(c.markOrigin(in.id) + "endpoint {\n")
	c.writeAttribute(endpoint, "protobuf_message", getSet(n, "protobuf_message"))
	c.writeClient(c.readRemoteWriteClient(in), endpoint)

	// The component adds the schema URL to the other labels of a scope, and keeps those of a scraped series.
	dropped := "otel_scope_schema_url"
	if isTrue(get(n, "disable_scope_info")) {
		dropped = "otel_scope_.+"
	}
	fmt.Fprintf(&c.out, "write_relabel_config {\naction = \"labeldrop\"\nregex = %q\n}\n}\n}\n\n", dropped)
}

// readRemoteWriteClient returns the client of the exporter. The block http replaces the settings of
// the client beside it, except for their timeout.
func (c *otelcolConverter) readRemoteWriteClient(in *instance) *httpClient {
	block := getSet(in.settings, "http")
	if block == nil {
		return c.readClient(in, remoteWritePath, "5s")
	}

	c.checkSettings(block, remoteWritePath, clientSettings...)
	return c.readClient(&instance{id: in.id, settings: block}, remoteWritePath, getText(in.settings, "timeout", "5s"))
}

// writeTranslation writes the component that converts metrics to series for remote write.
func (c *otelcolConverter) writeTranslation(in *instance) {
	n := in.settings
	t := c.kinds[in.kind]
	fmt.Fprintf(&c.out, "%s%s %q {\nforward_to = [prometheus.remote_write.%[3]s.receiver]\n",
		c.markOrigin(in.id), in.kind, in.label)

	c.out.WriteString("collector_compatibility = true\n")
	c.writeAttribute(t, "namespace", getSet(n, "namespace"))
	c.writeAttribute(t, "add_metric_suffixes", c.readSuffixes(n))
	c.writeAttribute(t, "include_target_info", c.readSwitch(n, "target_info"))
	c.writeAttribute(t, "resource_to_telemetry_conversion", c.readResourceLabels(n))
	fmt.Fprintf(&c.out, "include_scope_labels = %s\n", c.negate(getSet(n, "disable_scope_info")))

	if getText(n, "protobuf_message", "") == "io.prometheus.write.v2.Request" { // it always has metadata
		c.out.WriteString("honor_metadata = true\n")
	} else {
		c.writeAttribute(t, "honor_metadata", getSet(n, "send_metadata"))
	}
	c.out.WriteString("}\n\n")
}

// negate returns the expression for the opposite of a boolean, which is false if it is nil.
func (c *otelcolConverter) negate(n *yaml.Node) string {
	if n == nil || n.Tag == "!!bool" {
		return strconv.FormatBool(!isTrue(n))
	}
	return "!" + c.convertValue(n, reflect.TypeFor[bool]())
}

// readSwitch returns the setting enabled of a block of the exporter, or nil.
func (c *otelcolConverter) readSwitch(n *yaml.Node, block string) *yaml.Node {
	c.checkSettings(get(n, block), remoteWritePath+" "+block, "enabled")
	return getSet(get(n, block), "enabled")
}

// readResourceLabels returns whether resource attributes become labels, or nil.
func (c *otelcolConverter) readResourceLabels(n *yaml.Node) *yaml.Node {
	older := c.readSwitch(n, "resource_to_telemetry_conversion")
	block := get(n, "resource_constant_labels")
	c.checkSettings(block, remoteWritePath+" resource_constant_labels", "included", "excluded")

	included := listOf(getSet(block, "included"))
	excluded := listOf(getSet(block, "excluded"))
	switch {
	case len(included) == 0 && len(excluded) == 0:
		return older
	case len(included) == 1 && included[0].Value == "*" && len(excluded) == 0:
		return newScalar("true", block)
	}

	c.addError(block, "divvy makes labels of all resource attributes or none; write included: [\"*\"], "+
		"or copy the attributes that you need to the data points with the processor transform")
	return nil
}

// readSuffixes returns the value of add_metric_suffixes, which translation_strategy overrides, or nil.
func (c *otelcolConverter) readSuffixes(n *yaml.Node) *yaml.Node {
	strategy := getSet(n, "translation_strategy")
	if strategy == nil {
		return getSet(n, "add_metric_suffixes")
	}

	switch otlptranslator.TranslationStrategyOption(strategy.Value) {
	case otlptranslator.UnderscoreEscapingWithSuffixes:
		return newScalar("true", strategy)
	case otlptranslator.UnderscoreEscapingWithoutSuffixes:
		return newScalar("false", strategy)
	}

	c.addError(strategy,
		"divvy does not support the translation_strategy %q; use %s or %s, or send the metrics with otlphttp",
		strategy.Value, otlptranslator.UnderscoreEscapingWithSuffixes, otlptranslator.UnderscoreEscapingWithoutSuffixes)
	return nil
}

// normalizeLabelNames returns external labels with the names that the Collector gives them.
func (c *otelcolConverter) normalizeLabelNames(labels *yaml.Node) *yaml.Node {
	if labels == nil || labels.Kind != yaml.MappingNode {
		return labels
	}

	//lint:ignore SA1019 The Collector sets this field.
	namer := otlptranslator.LabelNamer{UnderscoreLabelSanitization: true}
	out := onlyKeys(labels)
	for key, value := range mappingPairs(labels) {
		name, err := namer.Build(key.Value)
		if err != nil {
			c.addError(key, "%q is not a valid label name; use letters, digits and underscores", key.Value)
		}
		out = withSetting(out, cmp.Or(name, key.Value), value)
	}
	return out
}
