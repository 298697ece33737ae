package convert

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

const telemetryKind = "otelcol.extension.telemetry"

// writeLogging converts the settings of the Collector's own logs. Only the level is kept.
func (c *otelcolConverter) writeLogging(logs *yaml.Node) {
	c.checkKeys(logs, "level")
	level := get(logs, "level")
	if level == nil {
		return
	}

	value := strconv.Quote(strings.ToLower(level.Value))
	if strings.Contains(level.Value, "$") {
		value = "string.to_lower(" + c.quote(level.Value) + ")"
	}
	fmt.Fprintf(&c.out, "%slogging {\nlevel = %s\n}\n\n", c.markOrigin(level), value)
}

// writeOwnMetrics writes a component for each port on which the Collector serves its own metrics.
func (c *otelcolConverter) writeOwnMetrics(metrics *yaml.Node) {
	switch strings.ToLower(getText(metrics, "level", "")) {
	case "none":
		return
	case "", "normal":
	default:
		c.addNote(get(metrics, "level"), "level is left out: divvy's own metrics have only one level")
	}
	c.checkKeys(metrics, "level", "address", "readers")

	hasAddress := getText(metrics, "address", "") != ""
	if hasAddress {
		address := get(metrics, "address")
		c.writeMetricsPort(address, "endpoint = "+c.quote(address.Value))
	}

	readers := get(metrics, "readers")
	for _, reader := range listReferences(readers) {
		c.writeReader(reader)
	}

	// The configuration does not ask for the default port, so divvy must also start if it is in use.
	if !hasAddress && readers == nil {
		c.writeMetricsPort(&yaml.Node{}, "endpoint = \"localhost:8888\"\noptional = true")
	}
}

// writeReader converts an item of telemetry > metrics > readers.
func (c *otelcolConverter) writeReader(reader *yaml.Node) {
	exporter := get(get(get(reader, "pull"), "exporter"), "prometheus")
	if exporter == nil {
		c.addNote(reader, "this reader is left out: divvy does not push its own metrics; "+
			"scrape them at /metrics of --server.http.listen-addr")
		return
	}

	// divvy always behaves as if these settings were true.
	known := []string{"host", "port"}
	for _, name := range []string{"without_scope_info", "without_type_suffix", "without_units"} {
		if getText(exporter, name, "true") == "true" {
			known = append(known, name)
		}
	}
	c.checkKeys(exporter, known...)

	host := get(exporter, "host")
	port := get(exporter, "port")
	if host == nil || port == nil {
		c.addError(reader, "the exporter prometheus of a reader needs host and port")
		return
	}
	c.writeMetricsPort(port, "endpoint = "+c.quoteHostPort(host.Value, port.Value))
}

// quoteHostPort returns the expression for an endpoint. host may be an IPv6 address, with or
// without brackets.
func (c *otelcolConverter) quoteHostPort(host, port string) string {
	if !strings.Contains(host, "${") {
		return c.quote(net.JoinHostPort(strings.Trim(host, "[]"), port))
	}

	// The value is not known yet, but a listener accepts brackets around any host.
	return fmt.Sprintf(`"[" + string.trim(%s, "[]") + %s`, c.quote(host), c.quote("]:"+port))
}

func (c *otelcolConverter) writeMetricsPort(origin *yaml.Node, body string) {
	label := c.allocateLabel(telemetryKind, "default")
	fmt.Fprintf(&c.out, "%s%s %q {\n%s\n}\n\n", c.markOrigin(origin), telemetryKind, label, body)
}
