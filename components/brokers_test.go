package components

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The client would wait ten seconds for each silent broker, and the test waits twenty in all.
func TestOneRespondingBrokerSuffices(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers")
	}

	var silent []string
	for range 8 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		silent = append(silent, fmt.Sprintf("%q", l.Addr()))
	}
	brokers := "[" + strings.Join(silent, ", ") + `, "BROKER"]`

	for _, c := range []codec{{
		kind: "loki.source.kafka", body: "brokers = [\"BROKER\"]\ntopics = [\"items\"] TO_LINES",
		send: produce(joinLines), valid: placeholder,
	}, {
		kind: "otelcol.receiver.kafka", body: readTopic("logs", "text") + "TO_LOGS",
		send: produce(joinLines), valid: placeholder,
	}, newKafkaEncoder("raw"), {
		kind: "prometheus.exporter.kafka", body: "kafka_uris = [\"BROKER\"]\ninstance = \"a\"\nmetadata_refresh_interval = \"1ms\"",
		others: scrapeExporter("kafka"),
		send:   createTopics, valid: placeholder, repeats: true,
	}} {
		t.Run(c.kind, func(t *testing.T) {
			t.Parallel()
			c.body = strings.Replace(c.body, `["BROKER"]`, brokers, 1)
			startCodec(t, c).checkBatch(rand.New(rand.NewPCG(0, 0)), "silent brokers", c.valid, true)
		})
	}
}

func createTopics(n *codecNode, names []string) {
	if _, err := kadm.NewClient(n.kafka.Client).CreateTopics(n.t.Context(), 1, 1, nil, names...); err != nil {
		n.t.Fatal(err)
	}
}
