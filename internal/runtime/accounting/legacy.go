package accounting

import (
	"path"
	"slices"
	"strings"
)

// legacyRoles has the roles of the component types of versions up to 0.3.0, by the start of their
// names. The first match applies. A new type needs no entry.
var legacyRoles = []struct {
	role     Role
	prefixes []string
}{
	{RoleConverter, []string{
		"otelcol.receiver.loki.", "otelcol.receiver.prometheus.",
		"otelcol.exporter.loki.", "otelcol.exporter.prometheus.",
	}},
	{RoleSource, []string{
		"prometheus.scrape.", "prometheus.operator.", "prometheus.receive_http.",
		"loki.source.", "faro.receiver.", "otelcol.receiver.", "pyroscope.receive_http.",
	}},
	{RoleSampler, []string{"pyroscope.scrape.", "pyroscope.ebpf."}},
	{RoleWriter, []string{
		"prometheus.remote_write.", "loki.write.", "pyroscope.write.", "otelcol.exporter.",
		"prometheus.echo.", "loki.echo.", "pyroscope.echo.",
	}},
	{RoleExporter, []string{"prometheus.exporter."}},
}

// findRole returns the role of b's component. A balance without one comes from an older peer,
// which does not sum its signals itself.
func (b Balance) findRole() Role {
	if b.Role != "" {
		return b.Role
	}

	matches := func(prefix string) bool { return strings.HasPrefix(path.Base(b.Component), prefix) }
	for _, r := range legacyRoles {
		if slices.ContainsFunc(r.prefixes, matches) {
			return r.role
		}
	}
	return RoleProcessor
}
