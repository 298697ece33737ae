package exporter

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/Shopify/sarama"

	"github.com/divvy-collector/divvy/internal/fuzztest"
)

// Every metric has the labels of the component, whatever other components have.
func TestKafkaTellsAboutTopics(t *testing.T) {
	broker := sarama.NewMockBroker(t, 1)
	defer broker.Close()
	broker.SetHandlerByMap(map[string]sarama.MockResponse{
		"ApiVersionsRequest": sarama.NewMockApiVersionsResponse(t),
		"MetadataRequest":    sarama.NewMockMetadataResponse(t).SetBroker(broker.Addr(), 1).SetController(1).SetLeader("orders", 0, 1),
		"OffsetRequest": sarama.NewMockOffsetResponse(t).
			SetOffset("orders", 0, sarama.OffsetNewest, 42).SetOffset("orders", 0, sarama.OffsetOldest, 7),
		"ListGroupsRequest":     sarama.NewMockListGroupsResponse(t),
		"DescribeGroupsRequest": sarama.NewMockDescribeGroupsResponse(t),
	})
	p := start(t, Kafka(), fmt.Sprintf("kafka_uris = [%q]\nkafka_cluster_name = \"cluster=shop\"", broker.Addr()))
	if got := p.targets[0]["instance"]; got != broker.Addr() {
		t.Errorf("instance %q", got)
	}
	p.scrape("", "kafka_exporter_build_info", `kafka_brokers{cluster="shop"} 1`, `kafka_topic_partition_current_offset{cluster="shop",partition="0",topic="orders"} 42`)
}

// The guard must accept the responses that sarama encodes, in every version and over TLS.
func TestKafkaGuardAcceptsValidResponses(t *testing.T) {
	site := httptest.NewTLSServer(nil) // for its certificate
	defer site.Close()
	for _, version := range []string{"0.9.0.0", "0.10.0.0", "0.10.2.0", "1.0.0", "2.0.0", "3.3.1"} {
		listener, err := tls.Listen("tcp", "127.0.0.1:0", site.TLS)
		if err != nil {
			t.Fatal(err)
		}
		broker := sarama.NewMockBrokerListener(t, 1, listener)
		defer broker.Close()
		broker.SetHandlerByMap(map[string]sarama.MockResponse{
			"ApiVersionsRequest": sarama.NewMockApiVersionsResponse(t),
			"MetadataRequest":    sarama.NewMockMetadataResponse(t).SetBroker(broker.Addr(), 1).SetController(1).SetLeader("orders", 0, 1),
			"OffsetRequest": sarama.NewMockOffsetResponse(t).
				SetOffset("orders", 0, sarama.OffsetNewest, 42).SetOffset("orders", 0, sarama.OffsetOldest, 7),
			"ListGroupsRequest": sarama.NewMockListGroupsResponse(t).AddGroup("shop", "consumer"),
			"DescribeGroupsRequest": sarama.NewMockDescribeGroupsResponse(t).AddGroupDescription("shop",
				&sarama.GroupDescription{GroupId: "shop", Members: map[string]*sarama.GroupMemberDescription{"m": {}}}),
			"OffsetFetchRequest": sarama.NewMockOffsetFetchResponse(t).SetOffset("shop", "orders", 0, 40, "", sarama.ErrNoError),
		})
		t.Run(version, func(t *testing.T) {
			p := start(t, Kafka(), fmt.Sprintf("kafka_uris = [%q]\nkafka_version = %q\nuse_tls = true\ninsecure_skip_verify = true", broker.Addr(), version))
			p.scrape("", `kafka_topic_partition_current_offset{partition="0",topic="orders"} 42`,
				`kafka_consumergroup_current_offset{consumergroup="shop",partition="0",topic="orders"} 40`)
		})
	}
}

func TestKafkaLoginRejectsOtherServers(t *testing.T) {
	for _, response := range foreignResponses {
		server := fuzztest.StartStreamServer(t, newScript(nil, "", response))
		var a kafkaArguments
		a.SetToDefault()
		a.Brokers, a.UseSASL, a.SASLUsername, a.SASLPassword = []string{server.Address}, true, "me", "hush"
		fuzztest.CheckAllocation(t, len(response), func() {
			if _, err := a.openExporter(discardLog, net.Dial); err == nil || !strings.Contains(err.Error(), "not from Kafka") {
				t.Errorf("%q: got %v", response, err)
			}
		})
	}
}

func TestKafkaLogsInWithSASL(t *testing.T) {
	script := newKafkaScript()
	frame := script.Frame
	script.Frame = func(request, body []byte) []byte {
		if len(body) == 0 {
			return make([]byte, 4) // an empty token
		}
		return frame(request, body)
	}
	script.Exchanges = append(newScript(nil, "\x00\x02\r\n", be16(0)+be32(0), "PLAIN", be16(0)+be32(1)+prefix16("PLAIN"), "hush", "").Exchanges, script.Exchanges...)
	server := fuzztest.StartStreamServer(t, script)
	var a kafkaArguments
	a.SetToDefault()
	a.Brokers, a.UseSASL, a.SASLUsername, a.SASLPassword = []string{server.Address}, true, "me", "hush"
	e, err := a.openExporter(discardLog, fixedDialer(server.Address).Dial)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	if page := readPage(metrics("", e)); !strings.Contains(page, `topic="orders"} 42`) {
		t.Errorf("no offset in\n%s", page)
	}
}
