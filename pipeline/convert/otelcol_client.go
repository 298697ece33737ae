package convert

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// clientSettings are the settings of the Collector's HTTP clients that writeClient converts.
var clientSettings = []string{"endpoint", "timeout", "headers", "proxy_url", "tls", "auth"}

// An httpClient holds the settings of an exporter that becomes an endpoint of prometheus.remote_write
// or loki.write.
type httpClient struct {
	path     string
	settings *yaml.Node
	timeout  *yaml.Node
	headers  *yaml.Node // a mapping, which includes the headers of extensions
	auth     *instance  // nil if the headers have all credentials
}

// removeHeader removes a header and returns its value, or nil.
func (h *httpClient) removeHeader(name string) *yaml.Node {
	for key, value := range mappingPairs(h.headers) {
		if strings.EqualFold(key.Value, name) {
			h.headers = withoutKeys(h.headers, key.Value)
			return value
		}
	}
	return nil
}

func (h *httpClient) setHeader(name string, value *yaml.Node) {
	h.removeHeader(name)
	h.headers = withSetting(h.headers, name, value)
}

// readClient returns the client of an exporter, given the Collector's default timeout.
func (c *otelcolConverter) readClient(in *instance, path, timeout string) *httpClient {
	n := in.settings
	if getSet(n, "endpoint") == nil {
		c.addError(in.id, "the exporter %s needs an endpoint", in.id.Value)
	}

	h := &httpClient{
		path:     path,
		settings: n,
		timeout:  cmp.Or(getSet(n, "timeout"), newScalar(timeout, in.id)),
		headers:  &yaml.Node{Kind: yaml.MappingNode},
	}
	c.readHeaders(h, getSet(n, "headers"))

	if auth := getSet(n, "auth"); auth != nil {
		c.readAuth(h, c.findExtension(auth))
	}
	return h
}

// readHeaders adds a mapping or a list of headers to a client.
func (c *otelcolConverter) readHeaders(h *httpClient, headers *yaml.Node) {
	if headers != nil && headers.Kind == yaml.MappingNode {
		h.headers = headers
		return
	}

	for _, item := range listOf(headers) {
		c.checkSettings(item, h.path+" headers", "name", "value")
		h.setHeader(getText(item, "name", ""), newScalar(getText(item, "value", ""), item))
	}
}

// writeClient writes a client as arguments of an endpoint of type t.
func (c *otelcolConverter) writeClient(h *httpClient, t reflect.Type) {
	c.writeAttribute(t, "url", getSet(h.settings, "endpoint"))
	c.writeAttribute(t, "remote_timeout", h.timeout)
	if len(h.headers.Content) > 0 {
		c.writeAttribute(t, "headers", h.headers)
	}

	if proxy := getSet(h.settings, "proxy_url"); proxy != nil {
		c.writeAttribute(t, "proxy_url", proxy)
	} else {
		c.out.WriteString("proxy_from_environment = true\n")
	}

	c.writeTLS(getSet(h.settings, "tls"), t, h.path)
	if h.auth != nil {
		c.writeAuth(h, t)
	}
}

// tlsArguments maps the Collector's settings of TLS to the arguments of tls_config.
var tlsArguments = map[string]string{
	"ca_file":              "ca_file",
	"ca_pem":               "ca_pem",
	"cert_file":            "cert_file",
	"cert_pem":             "cert_pem",
	"key_file":             "key_file",
	"key_pem":              "key_pem",
	"insecure_skip_verify": "insecure_skip_verify",
	"server_name_override": "server_name",
}

// writeTLS writes the block tls_config of t. path is that of the enclosing component.
func (c *otelcolConverter) writeTLS(n *yaml.Node, t reflect.Type, path string) {
	converted := append(slices.Sorted(maps.Keys(tlsArguments)), "min_version")
	c.checkSettings(n, path+" tls", append(converted, "insecure")...)

	// The URL decides whether TLS is used. Without a CA, insecure makes the Collector ignore the other settings.
	hasCA := getSet(n, "ca_file") != nil || getSet(n, "ca_pem") != nil
	isIgnored := isTrue(get(n, "insecure")) && !hasCA
	if n == nil || isIgnored || len(onlyKeys(n, converted...).Content) == 0 {
		return
	}

	c.out.WriteString(c.markOrigin(n) + "tls_config {\n")
	c.writeRenamed(n, fieldsOf(t)["tls_config"].t, tlsArguments)
	if version := getSet(n, "min_version"); version != nil {
		value := c.quote("TLS" + strings.Replace(version.Value, ".", "", 1))
		if collectorReference.MatchString(version.Value) {
			value = fmt.Sprintf(`"TLS" + string.replace(%s, ".", "")`, c.quote(version.Value))
		}
		fmt.Fprintf(&c.out, "%smin_version = %s\n", c.markOrigin(version), value)
	}
	c.out.WriteString("}\n")
}
