package convert

import (
	"cmp"
	"fmt"
	"reflect"

	"go.yaml.in/yaml/v3"
)

// writeScrapes writes the jobs of the Collector's receiver prometheus.
func (c *otelcolConverter) writeScrapes(in *instance) {
	root := cmp.Or(get(in.settings, "config"), &yaml.Node{Kind: yaml.MappingNode})
	p := prometheusConverter{writer: c.writer, root: root, sink: in.kind + "." + in.label + ".receiver"}
	p.resolveNulls(root)
	p.checkKeys(root, "global", "scrape_configs")

	p.global = cmp.Or(get(root, "global"), &yaml.Node{Kind: yaml.MappingNode})
	removeUnset(p.global)
	if labels := get(p.global, "external_labels"); labels != nil {
		c.addNote(labels, "external_labels is left out: set these labels with relabel_configs")
	}
	p.noteUnsupportedGlobals()

	for _, job := range listOf(get(root, "scrape_configs")) {
		removeUnset(job)
		p.writeJob(job)
	}
}

// writeRemoteWrite writes the Collector's exporter prometheusremotewrite as two components.
func (c *otelcolConverter) writeRemoteWrite(in *instance) {
	n := in.settings
	if auth := get(n, "auth"); auth != nil {
		c.addError(auth, "remote write cannot use an extension; "+
			"convert without auth, and add basic_auth, oauth2 or sigv4 to the endpoint")
	}
	c.checkKeys(n, "endpoint", "headers", "timeout", "tls", "auth", "external_labels",
		"add_metric_suffixes", "target_info", "resource_to_telemetry_conversion")

	writeValue := func(t reflect.Type, name string, value *yaml.Node) {
		if value != nil && value.Tag != "!!null" {
			fmt.Fprintf(&c.out, "%s = %s\n", name, c.convertValue(value, fieldsOf(t)[name].t))
		}
	}

	fmt.Fprintf(&c.out, "%s%s %q {\nforward_to = [prometheus.remote_write.%[3]s.receiver]\n",
		c.markOrigin(in.id), in.kind, in.label)
	writeValue(c.kinds[in.kind], "add_metric_suffixes", get(n, "add_metric_suffixes"))
	writeValue(c.kinds[in.kind], "include_target_info", get(get(n, "target_info"), "enabled"))
	writeValue(c.kinds[in.kind], "resource_to_telemetry_conversion",
		get(get(n, "resource_to_telemetry_conversion"), "enabled"))

	fmt.Fprintf(&c.out, "}\n\n%sprometheus.remote_write %q {\n", c.markOrigin(in.id), in.label)
	writeValue(c.kinds["prometheus.remote_write"], "external_labels", get(n, "external_labels"))
	c.out.WriteString("endpoint {\n")
	endpoint := fieldsOf(c.kinds["prometheus.remote_write"])["endpoint"].t
	writeValue(endpoint, "url", get(n, "endpoint"))
	writeValue(endpoint, "headers", get(n, "headers"))
	writeValue(endpoint, "remote_timeout", get(n, "timeout"))

	// The URL decides about TLS.
	if secure := withoutKeys(cmp.Or(get(n, "tls"), &yaml.Node{}), "insecure"); len(secure.Content) > 0 {
		c.out.WriteString("tls_config {\n")
		c.writeSettings(secure, fieldsOf(endpoint)["tls_config"].t, "exporter.prometheus tls")
		c.out.WriteString("}\n")
	}
	c.out.WriteString("}\n}\n\n")
}
