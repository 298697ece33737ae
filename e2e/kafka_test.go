package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/divvy-collector/divvy/base/kafkalogin"
	"github.com/divvy-collector/divvy/logs/kafka/kafkatest"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/testbed"
	"github.com/divvy-collector/divvy/testkit/testcert"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// Two members read lines while Loki is down. One reloads, the other is killed and comes back.
func TestKafkaLinesSurviveOutageKillAndRebalance(t *testing.T) {
	t.Parallel()
	fx, b := newFixture(t, testbed.FleetConfig{Targets: 1}), kafkatest.StartBroker(t, kfake.SeedTopics(4, "logs", "more"))
	client := b.Connect()
	first := fx.newDivvy()
	second := fx.newDivvy()
	second.addr = fx.host + ":22346"
	configure := func(d *divvy, topics string) {
		d.configure(fmt.Sprintf(`
			loki.source.kafka "in" {
				brokers    = [%q]
				topics     = [%s]
				group_id   = "g"
				labels     = {job = "kafka"}
				forward_to = [loki.process.join.receiver]
			}
			loki.process "join" {
				stage.multiline {
					firstline     = "^line"
					max_wait_time = "1s"
				}
				forward_to = [loki.write.out.receiver]
			}`, b.Address, topics) + writeToLoki(fx))
	}
	written := 0
	produceFor := func(members int) {
		end := written + 500
		fx.waitUntil(time.Minute, "the group reads", func() bool {
			var lines []string
			for ; len(lines) < 20; written++ {
				lines = append(lines, fmt.Sprint("line ", written))
			}
			client.ProduceValues("logs", lines...)
			return client.CountMembers("g") == members && client.SumCommitted("g") > end
		})
	}
	for _, d := range []*divvy{first, second} {
		configure(d, `"logs"`)
		d.start()
	}
	produceFor(2)
	second.kill()
	configure(first, `"logs", "more"`)
	first.signal(syscall.SIGHUP)
	produceFor(1)
	second.start()
	produceFor(2)

	receiver := loki.New(loki.Config{})
	defer fx.serve(fx.host+":23100", receiver).Close()
	fx.waitUntil(time.Minute, "all lines arrive", func() bool {
		distinct := map[string]bool{}
		for _, line := range receiver.Lines() {
			distinct[line.Text] = true
		}
		return len(distinct) == written
	})
	t.Logf("%d of %d lines were doubled", len(receiver.Lines())-written, written)
}

func writeToLoki(fx *fixture) string {
	return fmt.Sprintf(`
		loki.write "out" {
			endpoint {
				url                = "http://%s:23100/loki/api/v1/push"
				max_backoff_period = "1s"
			}
		}`, fx.host)
}

// Spans pass OTLP, Kafka and OTLP. First the broker is down, then the receiver, and divvy is killed in both.
func TestKafkaSpansSurviveOutagesAndKills(t *testing.T) {
	t.Parallel()
	o, port := newOtelFixture(t), testnet.ReservePort(t)
	o.configure(o.formatExporter() + o.formatReceiver("", "otelcol.exporter.kafka.out") + fmt.Sprintf(`
		otelcol.exporter.kafka "out" {
			brokers = ["127.0.0.1:%[1]d"]
		}
		otelcol.receiver.kafka "in" {
			brokers           = ["127.0.0.1:%[1]d"]
			initial_offset    = "earliest"
			group_instance_id = "a"
			output { traces = [otelcol.processor.batch.slow.input] }
		}
		otelcol.processor.batch "slow" {
			timeout = "5s"
			output { traces = [otelcol.exporter.otlp.inbox.input] }
		}`, port))
	o.backend.close()
	s := o.newHTTPSender("a")
	o.start()
	s.sendSpans(t.Context(), 50)
	o.kill()
	client := kafkatest.StartBroker(t, kfake.Ports(port), kfake.SeedTopics(3, "otlp_spans")).Connect()
	for range 3 {
		o.start()
		before := max(client.SumCommitted("otel-collector"), 0)
		o.waitUntil(time.Minute, "a commit", func() bool {
			s.sendSpans(t.Context(), 10)
			return client.SumCommitted("otel-collector") > before
		})
		o.kill()
	}
	o.backend.listen()
	o.start()
	o.awaitItems(s.accepted)
	o.stop()
}

func TestEventHubsAndDrainsReachLoki(t *testing.T) {
	t.Parallel()
	l, cert := newLogFixture(t, loki.Config{}), testcert.New("hubs")
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "hub"), kfake.TLS(cert.NewServerConfig()), kfake.EnableSASL(), kfake.Superuser("PLAIN", "$ConnectionString", "Endpoint=sb"))
	login, _ := kafkalogin.NewPassword("PLAIN", "$ConnectionString", "Endpoint=sb")
	b.Connect(kgo.SASL(login), kgo.DialTLSConfig(cert.NewClientConfig())).ProduceValues("hub", `{"records": [{"from":"azure"}]}`)
	l.appendToFile("ca.pem", string(cert.CertPEM))
	l.env = []string{"SSL_CERT_FILE=" + l.path("ca.pem")}
	l.configure(writeToLoki(l.fixture) + fmt.Sprintf(`
		loki.source.azure_event_hubs "in" {
			fully_qualified_namespace = %q
			event_hubs                = ["hub"]
			forward_to                = [loki.relabel.job.receiver]
			authentication {
				mechanism         = "connection_string"
				connection_string = "Endpoint=sb"
			}
		}
		loki.source.heroku "in" {
			http {
				listen_address = %[2]q
				listen_port    = 28080
			}
			forward_to = [loki.relabel.job.receiver]
		}
		loki.source.awsfirehose "in" {
			http {
				listen_address = %[2]q
				listen_port    = 28081
			}
			forward_to = [loki.relabel.job.receiver]
		}
		faro.receiver "in" {
			server {
				listen_address = %[2]q
				listen_port    = 22347
			}
			output { logs = [loki.relabel.job.receiver] }
		}
		loki.relabel "job" {
			rule {
				target_label = "job"
				replacement  = "test"
			}
			forward_to = [loki.write.out.receiver]
		}`, b.Address, l.host))
	l.start()
	l.waitUntil(time.Minute, "the event arrives", func() bool { return l.hasLine(`{"from":"azure"}`) })
	for target, body := range map[string]string{
		":28080/heroku/api/v1/drain":     "21 <1>1 - h a p - heroku",
		":28081/awsfirehose/api/v1/push": `{"records": [{"data": "YXdz"}]}`,
		":22347/collect":                 `{"logs": [{"message": "faro"}]}`,
	} {
		response, err := http.Post("http://"+l.host+target, "text/plain", strings.NewReader(body))
		l.must(err)
		l.must(response.Body.Close())
	}
	for _, kind := range []string{"faro.receiver", "loki.source.awsfirehose", "loki.source.azure_event_hubs", "loki.source.heroku"} {
		l.awaitForwarded(kind+".in", func() int { return 1 })
	}
	l.kill()
	l.start()
	l.waitUntil(time.Minute, "the lines arrive", func() bool {
		return l.hasLine("heroku") && l.hasLine("aws") && l.hasLine("kind=log message=faro browser_mobile=false")
	})
}

func TestKafkaKeepsRecordsWhileDiskAndReceiverFail(t *testing.T) {
	t.Parallel()
	fx, b := newFixture(t, testbed.FleetConfig{Targets: 1}), kafkatest.StartBroker(t, kfake.SeedTopics(2, "logs"))
	client, d := b.Connect(), fx.newDivvy()
	d.mountStorage("size=256k")
	if err := os.WriteFile(filepath.Join(d.storage, "ballast"), make([]byte, 1<<20), 0o644); err == nil {
		t.Fatal("the disk is not full")
	}
	d.configure(fmt.Sprintf(`
		loki.source.kafka "in" {
			brokers    = [%q]
			topics     = ["logs"]
			labels     = {job = "kafka"}
			forward_to = [loki.write.out.receiver]
		}`, b.Address) + writeToLoki(fx))
	client.ProduceValues("logs", "a", "b", "c", "d")
	d.start()
	fx.waitUntil(time.Minute, "the source waits", func() bool { return strings.Contains(d.readLogTail(), "cannot write to the disk or deliver") })
	d.stop()
	if n := client.SumCommitted("loki.source.kafka"); n > 0 {
		t.Fatalf("%d records are committed", n)
	}
	receiver := loki.New(loki.Config{})
	defer fx.serve(fx.host+":23100", receiver).Close()
	d.start()
	fx.waitUntil(time.Minute, "all records are committed", func() bool { return client.SumCommitted("loki.source.kafka") == 4 })
	d.awaitForwarded("loki.source.kafka.in", func() int { return 4 })
	if lines := receiver.Lines(); len(lines) != 4 {
		t.Errorf("got %v", lines)
	}
}

func TestKafkaReceiverBalancesItsItems(t *testing.T) {
	t.Parallel()
	d, b := newFixture(t, testbed.FleetConfig{Targets: 1}).newDivvy(), kafkatest.StartBroker(t, kfake.SeedTopics(2, "otlp_logs"))
	b.Connect().ProduceValues("otlp_logs", "1", "not JSON", "2", "3")
	d.configure(fmt.Sprintf(`
		otelcol.exporter.debug "out" { }
		otelcol.receiver.kafka "in" {
			brokers        = [%q]
			initial_offset = "earliest"
			encoding       = "json"
			output { logs = [otelcol.exporter.debug.out.input] }
		}`, b.Address))
	d.start()
	d.awaitForwarded("otelcol.receiver.kafka.in", func() int { return 3 })
	d.fx.waitUntil(time.Minute, "the invalid record is a problem", func() bool {
		text, _ := d.runFleet("status")
		return strings.Contains(text, "decode json")
	})
}
