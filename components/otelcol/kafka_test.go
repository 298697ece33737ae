package otelcol

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/divvy-collector/divvy/logs/kafka/kafkatest"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/testkit/testcert"
)

// receiveFor returns an OTLP receiver that sends the signals to a component.
func receiveFor(address any, next string, signals ...string) string {
	text := fmt.Sprintf("otelcol.receiver.otlp \"in\" {\nhttp { endpoint = %q }\noutput {\n", address)
	for _, signal := range signals {
		text += fmt.Sprintf("%s = [otelcol.%s.a.input]\n", signal, next)
	}
	return text + "}\n}\n"
}

const fastRetries = `
	retry_on_failure {
		initial_interval = "20ms"
		max_interval     = "100ms"
	}
`

// passThroughKafka returns an exporter and a receiver for one signal. Both get the arguments shared.
func passThroughKafka(broker, signal, shared, exporter string) string {
	return fmt.Sprintf(`
		test.inbox "end" { }
		otelcol.exporter.kafka "a" {
			brokers          = [%[1]q]
			protocol_version = "2.0.0"
			topic            = "data"
			%[3]s
			%[4]s
		}
		otelcol.receiver.kafka "a" {
			brokers        = [%[1]q]
			initial_offset = "earliest"
			%[2]s { topics = ["data"] }
			%[3]s
			output { %[2]s = [test.inbox.end.input] }
		}`, broker, signal, shared, exporter+fastRetries)
}

func TestEachEncodingPassesThroughKafkaBehindAnInvalidRecord(t *testing.T) {
	for _, signal := range wire.Signals {
		for _, encoding := range slices.DeleteFunc(listKafkaEncodings(signal), func(e string) bool { return e == "raw" }) {
			t.Run(signal.String()+" "+encoding, func(t *testing.T) {
				b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "data"))
				address := reserveAddrs(t, 1)[0]
				end := &recorder{}
				b.Connect().ProduceValues("data", "\xff invalid", strings.Repeat("[", 100_000))
				startNode(t, t.TempDir(), receiveFor(address, "exporter.kafka", signal.String())+
					passThroughKafka(b.Address, signal.String(), fmt.Sprintf("encoding = %q", encoding), ""), end.kind())
				sendItem(t, address, signal.String(), "item")
				end.await(t, "item")
			})
		}
	}
}

func TestKafkaExporterKeepsForbiddenDataAndSplitsLargeRequests(t *testing.T) {
	cert := testcert.New("kafka")
	address := reserveAddrs(t, 1)[0]
	end := &recorder{}
	b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "data"), kfake.TLS(cert.NewServerConfig()), kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", "u", "p"))
	var wasForbidden atomic.Bool
	b.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		topic, response := r.(*kmsg.ProduceRequest).Topics[0], r.ResponseKind().(*kmsg.ProduceResponse)
		partitions := []kmsg.ProduceResponseTopicPartition{{ErrorCode: kerr.TopicAuthorizationFailed.Code}}
		response.Topics = []kmsg.ProduceResponseTopic{{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: partitions}}
		wasForbidden.Store(true)
		return response, nil, true
	})
	login := fmt.Sprintf("tls { ca_pem = %q }\nauthentication {\nsasl {\nmechanism = \"SCRAM-SHA-512\"\nusername = \"u\"\npassword = \"p\"\n}\n}", cert.CertPEM)
	startNode(t, t.TempDir(), receiveFor(address, "exporter.kafka", "logs")+passThroughKafka(b.Address, "logs", login, "producer { max_message_bytes = 2000 }"), end.kind())
	var want, records []string
	for i := range 10 {
		want = append(want, fmt.Sprint(i, strings.Repeat("x", 1200))) // only one fits in a Kafka record
		records = append(records, fmt.Sprintf(`{"body": {"stringValue": %q}}`, want[i]))
	}
	postJSON(t, address, "logs", `{"resourceLogs": [{"scopeLogs": [{"logRecords": [`+strings.Join(records, ",")+`]}]}]}`)
	end.await(t, want...)
	if !wasForbidden.Load() {
		t.Error("the broker never rejected a request")
	}
}

func TestKafkaReceiverDecodesPlainRecords(t *testing.T) {
	f := func(encoding, value, want string) {
		t.Helper()
		b, name := kafkatest.StartBroker(t, kfake.SeedTopics(1, "otlp_logs")), filepath.Join(t.TempDir(), "out")
		b.Connect().ProduceSync(t.Context(), &kgo.Record{Topic: "otlp_logs", Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "team", Value: []byte("a")}}})
		startNode(t, t.TempDir(), fmt.Sprintf(`
			otelcol.exporter.file "a" { path = %q }
			otelcol.receiver.kafka "a" {
				brokers        = [%q]
				initial_offset = "earliest"
				logs { encoding = %q }
				header_extraction {
					extract_headers = true
					headers         = ["team"]
				}
				output { logs = [otelcol.exporter.file.a.input] }
			}`, name, b.Address, encoding))
		awaitFile(t, name, `"kafka.header.team","value":\{"stringValue":"a".*`+want)
	}
	f("raw", "abc", `"bytesValue":"YWJj"`)
	f("text_iso-8859-1", "\xe4", `"stringValue":"ä"`)
	f("json", `{"a": true}`, `"key":"a","value":\{"boolValue":true`)
	f("azure_resource_logs", `{"records": [{"time": "2026-03-01T10:00:00Z", "category": "Audit", "resourceId": "/r"}]}`, "Audit")
}

func TestKafkaReceiverRetriesOnlyTheFailingOutput(t *testing.T) {
	b, name := kafkatest.StartBroker(t, kfake.SeedTopics(1, "otlp_logs")), filepath.Join(t.TempDir(), "out")
	b.Connect().ProduceSync(t.Context(), &kgo.Record{Topic: "otlp_logs", Value: []byte("abc")})

	failing := &lineSink{}
	failing.rejections.Store(2)
	startNode(t, t.TempDir(), fmt.Sprintf(`
		test.sink "a" { }
		otelcol.exporter.file "a" { path = %q }
		otelcol.receiver.kafka "a" {
			brokers        = [%q]
			initial_offset = "earliest"
			logs { encoding = "text" }
			output { logs = [otelcol.exporter.file.a.input, test.sink.a.input] }
		}`, name, b.Address), failing.kind())

	failing.awaitOnce(t, "abc")
	if content, _ := os.ReadFile(name); strings.Count(string(content), "abc") != 1 {
		t.Errorf("the working output got %s", content)
	}
}

// awaitFile waits until the content of a file matches a regular expression.
func awaitFile(t *testing.T, name, pattern string) {
	t.Helper()
	read := func() string { content, _ := os.ReadFile(name); return string(content) }
	waitFor(t, func() bool { return regexp.MustCompile(pattern).MatchString(read()) }, read)
}
