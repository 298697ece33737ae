package otelcol

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/divvy-collector/divvy/logs/kafka/kafkatest"
	"github.com/divvy-collector/divvy/testkit/testcert"
)

func TestRemovedSettingsAreRewritten(t *testing.T) {
	all := indexKinds()
	f := func(kind, arguments string, want ...string) {
		t.Helper()
		text := strings.ReplaceAll(fmt.Sprintf("x { %s }", arguments), "; ", "\n")
		flat := flattenConfig(t, decodeBlock(t, all["otelcol."+kind], []byte(text)))
		for _, setting := range want {
			key, value, _ := strings.Cut(setting, "=")
			if got := flat[key]; strings.TrimPrefix(got, "<nil>") != value {
				t.Errorf("%s: %s is %q; want %q", arguments, key, got, value)
			}
		}
	}

	const endpoint = `endpoint = "http://a"; `
	f("exporter.otlphttp", `client { `+endpoint+`}`, "keepalive::max_idle_conns=100", "keepalive::idle_conn_timeout=1m30s")
	f("exporter.zipkin", `client { `+endpoint+`idle_conn_timeout = "7s"; max_idle_conns = 8; max_idle_conns_per_host = 9 }`,
		"keepalive::idle_conn_timeout=7s", "keepalive::max_idle_conns=8", "keepalive::max_idle_conns_per_host=9")
	f("exporter.otlphttp", `client { `+endpoint+`max_idle_conns = 8; disable_keep_alives = true }`, "keepalive::max_idle_conns=")

	f("receiver.kafka", `group_rebalance_strategy = "sticky"; output { }`, "group_rebalance_strategies=[sticky]")
	f("exporter.kafka", `resolve_canonical_bootstrap_servers_only = true; tls { server_name = "outer" }
		authentication { tls { server_name = "inner" }; sasl { mechanism = "PLAIN"; username = "u"; password = "p"; version = 1 } }`,
		"tls::server_name_override=outer", "auth::sasl::username=u")
	f("exporter.kafka", `authentication { plaintext { username = "u"; password = "p" }; kerberos { username = "k" } }`,
		"auth::kerberos::username=k", "auth::sasl::username=")

	f("connector.servicegraph", `output { }`,
		"virtual_node_peer_attributes=[peer.service db.name db.system]", "database_name_attributes=[db.name]")
	f("connector.servicegraph", `database_name_attribute = "a"; virtual_node_peer_attributes = ["b"]; output { }`,
		"virtual_node_peer_attributes=[b]", "database_name_attributes=[a]")
}

func TestReceiversCloseConnectionsOnlyWithoutKeepAlives(t *testing.T) {
	f := func(arguments string, wantClosed bool) {
		t.Helper()
		b := newBackend(t)
		startNode(t, t.TempDir(), b.buildConfig("", "", `otelcol.receiver.otlp "x" { http { endpoint = IN; `+arguments+` }; output { logs = OUT } }`))
		sendItem(t, b.in, "logs", "a")

		resp, err := http.Get(fmt.Sprint("http://", b.in, "/v1/logs"))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.Close != wantClosed {
			t.Errorf("%s: the connection is closed: %v", arguments, resp.Close)
		}
	}
	f(`idle_timeout = "1h"`, false)
	f(`keep_alives_enabled = false`, true)
}

func TestKafkaLogsInWithPlaintextAndTLSOfAuthentication(t *testing.T) {
	cert := testcert.New("kafka")
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "data"), kfake.TLS(cert.NewServerConfig()),
		kfake.EnableSASL(), kfake.Superuser("PLAIN", "u", "p"))
	login := fmt.Sprintf("authentication {\ntls { ca_pem = %q }\nplaintext {\nusername = \"u\"\npassword = \"p\"\n}\n}", cert.CertPEM)

	address := reserveAddrs(t, 1)[0]
	end := &recorder{}
	startNode(t, t.TempDir(), receiveFor(address, "exporter.kafka", "logs")+passThroughKafka(b.Address, "logs", login, ""), end.kind())
	sendItem(t, address, "logs", "item")
	end.await(t, "item")
}
