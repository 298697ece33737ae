package e2e

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/testkit/testbed"
	"github.com/divvy-collector/divvy/testkit/testbed/senders"
)

// sourceTypes names the component of senders.Node that receives each input, by the start of its name.
var sourceTypes = map[string]string{
	"OTLP": "otelcol.receiver.otlp", "Zipkin": "otelcol.receiver.zipkin", "Jaeger": "otelcol.receiver.jaeger", "Fluent": "otelcol.receiver.fluentforward",
	"tcplog": "otelcol.receiver.tcplog", "syslog to OTLP": "otelcol.receiver.syslog", "Loki push": "loki.source.api", "syslog to Loki": "loki.source.syslog",
	"GELF": "loki.source.gelf", "remote write": "prometheus.receive_http", "Pyroscope": "pyroscope.receive_http",
}

// countedElsewhere are the components that need a server or scrape continuously. The tests of
// components/loki and of the packages that scrape check their counts. k8sattributes is counted by
// the code that all processors share.
var countedElsewhere = []string{
	"prometheus.scrape", "prometheus.operator.", "pyroscope.scrape", "otelcol.processor.k8sattributes",
	"loki.source.docker", "loki.source.journal", "loki.source.kubernetes", "loki.source.podlogs",
	// The tests of components/otelcol check these.
	"otelcol.receiver.hostmetrics", "otelcol.receiver.journald", "otelcol.receiver.k8s", "otelcol.receiver.kubeletstats",
	// The callers of awaitForwarded check these.
	"faro.receiver", "loki.source.awsfirehose", "loki.source.azure_event_hubs", "loki.source.heroku", "loki.source.kafka",
	"otelcol.receiver.kafka", "pyroscope.ebpf",
}

// accountingArguments are required, or make a component drop items.
var accountingArguments = map[string]string{
	"loki.process":       `stage.sampling { rate = 0.5 }`,
	"loki.relabel":       `rule { source_labels = ["id"]; regex = "1.*"; action = "drop" }`,
	"prometheus.relabel": `rule { source_labels = ["id"]; regex = "1.*"; action = "drop" }`,
	"pyroscope.relabel":  `rule { source_labels = ["id"]; regex = "1.*"; action = "drop" }`,
	"loki.enrich":        `targets = []; target_match_label = "a"`,
	"pyroscope.enrich":   `targets = []; target_match_label = "a"`,
	"prometheus.enrich":  `targets = []; target_match_label = "a"`,

	"loki.write":                     `endpoint { url = "http://SINK" }`,
	"prometheus.remote_write":        `endpoint { url = "http://SINK"; write_relabel_config { source_labels = ["id"]; regex = "1.*"; action = "drop" } }`,
	"pyroscope.write":                `endpoint { url = "http://SINK/reject" }`,
	"otelcol.exporter.otlphttp":      `client { endpoint = "http://SINK/reject" }`,
	"otelcol.exporter.file":          `path = "/dev/null"`,
	"otelcol.exporter.kafka":         `brokers = ["SINK"]`,
	"otelcol.exporter.syslog":        `endpoint = "/dev/null"; network = "unix"`,
	"otelcol.exporter.zipkin":        `client { endpoint = "http://SINK/reject" }`,
	"otelcol.exporter.otlp":          `client { endpoint = "SINK" }`,
	"otelcol.exporter.loadbalancing": `resolver { static { hostnames = ["SINK"] } }; protocol { otlp { client { } } }`,

	"otelcol.exporter.prometheus_server":      `endpoint = "127.0.0.1:0"`,
	"otelcol.connector.spanmetrics":           `histogram { explicit { } }; metrics_flush_interval = "1s"`,
	"otelcol.connector.spanlogs":              `spans = true`,
	"otelcol.processor.attributes":            `action { key = "a"; action = "delete" }`,
	"otelcol.processor.discovery":             `targets = []`,
	"otelcol.processor.filter":                `traces { span = ["IsMatch(name, \"1\")"] }`,
	"otelcol.processor.memory_limiter":        `check_interval = "1s"; limit = "4GiB"`,
	"otelcol.processor.probabilistic_sampler": `sampling_percentage = 50`,
	"otelcol.processor.resource":              `attribute { key = "a"; action = "delete" }`,
	"otelcol.processor.resourcedetection":     `detectors = ["env"]`,
	"otelcol.processor.span":                  `status { code = "Ok" }`,
	"otelcol.processor.tail_sampling":         `decision_wait = "1s"; policy { name = "half"; type = "probabilistic"; probabilistic { sampling_percentage = 50 } }`,
}

// An accountingConfig connects every component that has an input to a source, and to an echo of its own.
type accountingConfig struct {
	text   string
	inputs map[string]string // lists of references, by the family or signal that feeds them
	echoes map[string]string // by component; empty for a writer
}

func (c *accountingConfig) addComponent(k component.Kind, export reflect.StructField) {
	families := map[string]string{"loki.Receiver": "loki", "args.Receiver": "prometheus", "pyroscope.Receiver": "pyroscope"}
	id := k.Name + ".law"
	label := strings.ReplaceAll(k.Name, ".", "_")
	body := accountingArguments[k.Name]
	feed := cmp.Or(families[export.Type.String()], append(k.Signals, "traces")[max(len(k.Signals)-1, 0)])
	c.inputs[feed], c.echoes[id] = c.inputs[feed]+id+"."+strings.ToLower(export.Name)+", ", ""
	echo := ""
	if field, ok := k.Arguments().FieldByName("ForwardTo"); ok {
		echo = families[field.Type.Elem().String()] + ".echo"
		body += fmt.Sprintf("; forward_to = [%s.%s.receiver]", echo, label)
	} else if _, ok := k.Arguments().FieldByName("Output"); ok {
		echo = "otelcol.exporter.debug"
		body += fmt.Sprintf("; output { traces = [%s]; logs = [%[1]s]; metrics = [%[1]s] }", echo+"."+label+".input")
	}
	c.text += fmt.Sprintf("%s \"law\" { %s }\n", k.Name, body)
	if echo != "" {
		c.text, c.echoes[id] = c.text+fmt.Sprintf("%s %q { }\n", echo, label), echo+"."+label
	}
}

func newAccountingConfig(t *testing.T) *accountingConfig {
	c := &accountingConfig{inputs: map[string]string{}, echoes: map[string]string{}}
	sources := slices.AppendSeq([]string{"loki.source.file", "otelcol.receiver.filelog"}, maps.Values(sourceTypes))
	for _, k := range components.All() {
		export, hasInput := cmp.Or(k.Exports, reflect.TypeFor[struct{}]()).FieldByNameFunc(func(name string) bool { return name == "Receiver" || name == "Input" })
		switch {
		case slices.ContainsFunc(countedElsewhere, func(prefix string) bool { return strings.HasPrefix(k.Name, prefix) }):
		case hasInput:
			c.addComponent(k, export)
		case k.Data != "" && k.Data != live.Targets && !slices.Contains(sources, k.Name):
			t.Errorf("no test counts the items of %s", k.Name)
		}
	}
	return c
}

func (d *divvy) fetchBalances() (balances traffic.Balances) {
	_, body := d.get("/api/v0/fleet/balance")
	_ = json.Unmarshal([]byte(body), &balances) // the caller notices missing counts
	return balances
}

// sumCounts returns the counts of all units of data, by component.
func (d *divvy) sumCounts() map[string]accounting.Counts {
	sums := map[string]accounting.Counts{}
	for _, b := range d.fetchBalances().Components {
		for _, a := range b.Totals {
			if a.Unit.IsData() {
				sums[b.Component] = sums[b.Component].Plus(a.Counts)
			}
		}
	}
	return sums
}

// awaitForwarded waits until the balance of a source has the wanted number of items, all forwarded.
func (d *divvy) awaitForwarded(id string, want func() int) {
	d.fx.t.Helper()
	d.fx.waitUntil(time.Minute, "the balance of "+id, func() bool { return d.sumCounts()[id] == accounting.Counts{Out: int64(want())} })
}

// Each component's input count equals the items that its source sent, and its output count equals
// the items that its echo received.
func TestEveryComponentBalancesItsItems(t *testing.T) {
	t.Parallel()
	const items = 40
	fx, c := newFixture(t, testbed.FleetConfig{Targets: 1}), newAccountingConfig(t)
	sink := fx.serve(fx.host+":24418", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/reject") {
			http.Error(w, "invalid", http.StatusBadRequest)
		}
	}))
	defer sink.Close()
	d, node := fx.newDivvy(), senders.Node{Host: fx.host, BasePort: 20_000}
	if err := os.WriteFile(d.path("app.log"), []byte(strings.Repeat("line\n", items)), 0o644); err != nil {
		t.Fatal(err)
	}
	config := node.FormatConfig(sink.Addr())
	for feed, first := range map[string]string{
		"traces": "[otelcol.processor.tail_sampling.in", "metrics": "[otelcol.processor.deltatocumulative.in",
		"loki": "[loki.process.in", "prometheus": "[prometheus.remote_write.out", "pyroscope": "[pyroscope.write.out",
	} {
		config = strings.Replace(config, first, "["+c.inputs[feed]+first[1:], 1)
	}
	d.configure(config + strings.NewReplacer("; ", "\n", "SINK", sink.Addr()).Replace(c.text+fmt.Sprintf(`
		otelcol.receiver.filelog "in" { include = [%q]; start_at = "beginning"; output { logs = [%s] } }
		loki.source.file "in" { targets = [{__path__ = %[1]q}]; forward_to = [] }`, d.path("app.log"), c.inputs["logs"])))
	d.args = append(d.args, "--stability.level=experimental")
	d.start()

	sent := sendToSources(t, node, items)
	sent["loki.source.file.in"], sent["otelcol.receiver.filelog.in"] = items, items
	for id := range c.echoes {
		sent[id] = items
	}
	var wrong []string
	defer func() { t.Log(strings.Join(wrong, "\n")) }()
	fx.waitUntil(time.Minute, "all balances are right", func() bool {
		wrong = c.listViolations(d.sumCounts(), sent)
		return len(wrong) == 0
	})
}

// Each listener that decodes messages reports one that it cannot decode.
func TestInvalidMessagesAreProblems(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	d, node := fx.newDivvy(), senders.Node{Host: fx.host, BasePort: 20_000}
	d.configure(node.FormatConfig(fx.host + ":24418"))
	d.args = append(d.args, "--stability.level=experimental")
	d.start()
	countFailed := func() (sum int64) {
		for _, b := range d.fetchBalances().Components {
			for _, a := range b.Totals {
				sum += a.Counts.In() - a.Counts.Out + a.Counts.Errors
			}
		}
		return sum
	}
	for _, in := range senders.ListInputs() {
		before := countFailed()
		_, _ = in.Send(t.Context(), node, []byte("\xc1 not valid\n"), "")
		// A listener that accepts any text queues it instead.
		for i := 0; countFailed() == before; i++ {
			fx.wait(200 * time.Millisecond)
			if i == 100 {
				t.Errorf("%s: the message is neither failed nor held", in.Name)
				break
			}
		}
	}
}

// A sender that does not trust the certificate is counted, and a health check is not.
func TestFailedHandshakesAreProblems(t *testing.T) {
	t.Parallel()
	donor := httptest.NewTLSServer(nil)
	donor.Close()
	key, _ := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	block := fmt.Sprintf("tls {\ncert_pem = %q\nkey_pem = %q\n}",
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	d := fx.newDivvy()
	d.configure(strings.NewReplacer("; ", "\n", "HOST", fx.host, "TLS", block, "OUTPUT", "output { logs = [otelcol.exporter.debug.out.input] }").Replace(`
		otelcol.receiver.otlp "http" { http { endpoint = "HOST:25001"; TLS }; OUTPUT }
		otelcol.receiver.otlp "grpc" { grpc { endpoint = "HOST:25002"; TLS }; OUTPUT }
		otelcol.receiver.tcplog "tcp" { listen_address = "HOST:25003"; TLS; OUTPUT }
		otelcol.exporter.debug "out" { }`))
	d.args = append(d.args, "--stability.level=experimental")
	d.start()
	for _, port := range []string{":25001", ":25002", ":25003"} {
		probe, err1 := net.Dial("tcp", fx.host+port)
		trusting, err2 := tls.Dial("tcp", fx.host+port, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
		if err := cmp.Or(err1, err2); err != nil {
			t.Fatal(err)
		}
		probe.Close()
		trusting.Close()
		if _, err := tls.Dial("tcp", fx.host+port, nil); err == nil {
			t.Fatal("the certificate is trusted")
		}
	}
	text := ""
	defer func() { t.Log(text) }()
	fx.waitUntil(30*time.Second, "each listener has one failed handshake", func() bool {
		text, _ = d.runFleet("status")
		return strings.Count(text, "rejected 1 of 1 request") == 3 && strings.Count(text, "TLS handshake: ") == 3
	})
}

// sendToSources sends a message to each listener, and returns the items by component.
func sendToSources(t *testing.T, node senders.Node, items int) map[string]int64 {
	sent := map[string]int64{}
	for _, in := range senders.ListInputs() {
		if result, err := in.Send(t.Context(), node, in.Encode(1, items), ""); err != nil || !senders.IsAccepted(result) {
			t.Fatalf("%s: %s, %v", in.Name, result, err)
		}
		for prefix, kind := range sourceTypes {
			if strings.HasPrefix(in.Name, prefix) {
				sent[kind+".in"] += int64(items)
			}
		}
	}
	sent["loki.source.gelf.in"] = 1 // its items are the fields of one message
	return sent
}

func (c *accountingConfig) listViolations(counts map[string]accounting.Counts, sent map[string]int64) (wrong []string) {
	for id, want := range sent {
		got, echo := counts[id], c.echoes[id]
		if got.In()-got.Created != want || (echo != "" && (got.Forwarded() != counts[echo].In() || got.Held != 0)) {
			wrong = append(wrong, fmt.Sprintf("%s has %+v for %d items sent and %d forwarded", id, got, want, counts[echo].In()))
		}
	}
	for id, n := range map[string]int64{
		"otelcol.exporter.otlp.law": counts["otelcol.exporter.otlp.law"].Held, "otelcol.exporter.otlphttp.law": counts["otelcol.exporter.otlphttp.law"].Failed,
		"loki.write.law": counts["loki.write.law"].Out, "otelcol.exporter.file.law": counts["otelcol.exporter.file.law"].Forwarded(),
		"otelcol.exporter.kafka.law": counts["otelcol.exporter.kafka.law"].Held, "otelcol.exporter.syslog.law": counts["otelcol.exporter.syslog.law"].Held,
	} {
		if n != sent[id] {
			wrong = append(wrong, fmt.Sprintf("%s has the wrong outcome: %+v", id, counts[id]))
		}
	}
	return wrong
}
