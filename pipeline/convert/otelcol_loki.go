package convert

import (
	"fmt"
	"slices"
)

const lokiKind = "otelcol.exporter.loki"

// writeLoki writes the Collector's exporter loki as two components.
func (c *otelcolConverter) writeLoki(in *instance) {
	const path = "exporter.loki"
	c.checkSettings(in.settings, path, append(slices.Clip(clientSettings), "default_labels_enabled")...)

	client := c.readClient(in, path, "30s")
	tenant := client.removeHeader("X-Scope-OrgID")

	fmt.Fprintf(&c.out, "%s%s %q {\nforward_to = [loki.write.%[3]s.receiver]\nlegacy_label_names = true\n",
		c.markOrigin(in.id), lokiKind, in.label)
	if tenant == nil { // the header overrides the hint
		c.out.WriteString("honor_tenant_hint = true\n")
	}
	c.writeAttribute(c.kinds[lokiKind], "default_labels_enabled", getSet(in.settings, "default_labels_enabled"))
	c.out.WriteString("}\n\n")

	endpoint := fieldsOf(c.kinds["loki.write"])["endpoint"].t
	fmt.Fprintf(&c.out, "%sloki.write %q {\nendpoint {\n", c.markOrigin(in.id), in.label)
	c.writeAttribute(endpoint, "tenant_id", tenant)
	c.writeClient(client, endpoint)
	c.out.WriteString("}\n}\n\n")
}
