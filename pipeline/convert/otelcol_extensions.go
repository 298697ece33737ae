package convert

import (
	"cmp"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

const (
	healthCheckKind = "otelcol.extension.health_check"
	pprofKind       = "otelcol.extension.pprof"
)

// writeExtensions converts the enabled extensions that serve a port. It reports the others to which
// no component refers.
func (c *otelcolConverter) writeExtensions(enabled *yaml.Node) {
	seen := map[string]bool{}
	for _, reference := range listReferences(enabled) {
		id := reference.Value
		isUsed := c.byKey["extensions "+id+" "] != nil
		if seen[id] || isUsed {
			continue
		}
		seen[id] = true

		typ, _, _ := strings.Cut(id, "/")
		kind := c.findKind("extensions", typ)
		settings := get(get(c.root, "extensions"), id)
		switch {
		case settings == nil:
			c.addNote(reference, "the extension %s is left out: it is not defined in extensions", id)
		case kind == healthCheckKind:
			c.writeExtension(kind, id, c.selectHealthSettings(typ, settings))
		case kind == pprofKind:
			c.writeExtension(kind, id, c.selectSettings(settings, "endpoint"))
		case typ == "zpages":
			c.addNote(reference, "the extension %s is left out: divvy serves its own pages at --server.http.listen-addr", id)
		case kind == "":
			c.addNote(reference, "the extension %s is left out: divvy has no extension %s", id, typ)
		default:
			c.addNote(reference, "the extension %s is left out: no component uses it", id)
		}
	}
}

func (c *otelcolConverter) writeExtension(kind, id string, settings *yaml.Node) {
	_, name, _ := strings.Cut(id, "/")
	label := c.allocateLabel(kind, cmp.Or(name, "default"))

	fmt.Fprintf(&c.out, "%s%s %q {\n", c.markOrigin(getKey(get(c.root, "extensions"), id)), kind, label)
	c.writeSettings(settings, c.kinds[kind], strings.TrimPrefix(kind, "otelcol."))
	c.out.WriteString("}\n\n")
}

// selectSettings returns the named settings of n, and reports the others. It returns n itself if
// that is not a mapping.
func (c *otelcolConverter) selectSettings(n *yaml.Node, names ...string) *yaml.Node {
	if n.Kind != yaml.MappingNode {
		return n
	}

	c.checkKeys(n, names...)
	return onlyKeys(n, names...)
}

// selectHealthSettings returns the arguments of healthCheckKind. The second version of the
// extension has its settings in the block http, and ignores those of the first.
func (c *otelcolConverter) selectHealthSettings(typ string, n *yaml.Node) *yaml.Node {
	server := get(n, "http")
	allowsVersion2 := !strings.HasSuffix(typ, "v2") || getText(n, "use_v2", "") == "true"
	if server == nil || !allowsVersion2 {
		return c.selectSettings(c.rejectHealthAuth(n), "endpoint", "path", "response_body", "tls")
	}

	c.checkKeys(n, "http", "use_v2")
	c.checkKeys(c.rejectHealthAuth(server), "endpoint", "tls", "status")
	c.checkKeys(get(server, "status"), "enabled", "path")
	c.addNote(getKey(n, "http"), "the health check reports whether divvy is ready, not the status of each component")

	path := cmp.Or(get(get(server, "status"), "path"), newScalar("/status", server))
	return withSetting(onlyKeys(server, "endpoint", "tls"), "path", path)
}

// rejectHealthAuth returns the settings of a health check's server without auth. That setting is an
// error, because leaving it out would open the port to all clients.
func (c *otelcolConverter) rejectHealthAuth(server *yaml.Node) *yaml.Node {
	key := getKey(server, "auth")
	if key == nil {
		return server
	}

	c.applyDecision(key, get(server, "auth"), "extension.health_check")
	return withoutKeys(server, "auth")
}
