package convert

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

// writeKafka writes a source that reads topics of Kafka or Event Hubs. It keeps Promtail's default
// group, and with it the committed offsets.
func (p *promtailConverter) writeKafka(s *yaml.Node, name, job, forward string) {
	kind := "loki.source." + name
	n := withoutZero(get(s, name), "group_id", "assignor", "version")
	p.openWithRules(s, kind, job, forward)
	if get(n, "group_id") == nil {
		p.out.WriteString("group_id = \"promtail\"\n")
	}

	// Promtail has the TLS settings inline.
	if login := get(get(n, "authentication"), "sasl_config"); login != nil {
		own := []string{"mechanism", "user", "password", "use_tls", "oauth_config", "tls_config"}
		plain := onlyKeys(login, own...)
		tls := withoutKeys(login, own...)
		if len(tls.Content) > 0 {
			login.Content = withSetting(plain, "tls_config", tls).Content
		}
	}

	p.writeBody(n, p.kinds[kind], "connection_string")
	if secret := get(n, "connection_string"); secret != nil {
		fmt.Fprintf(&p.out, "authentication {\nmechanism = \"connection_string\"\nconnection_string = %s\n}\n",
			p.formatString(secret))
	}
	p.out.WriteString("}\n\n")
}

// writeHeroku writes a source for Heroku's log drains.
func (p *promtailConverter) writeHeroku(s, n *yaml.Node, job, forward string) {
	const kind = "loki.source.heroku"
	p.openWithRules(s, kind, job, forward)
	p.writeBody(n, p.kinds[kind], "server")
	p.writeServer(n, p.kinds[kind], "heroku_drain")
}
