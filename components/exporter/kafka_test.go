package exporter

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/Shopify/sarama"

	"github.com/divvy-collector/divvy/internal/exporters/kafkastats"
	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

// Every metric has the labels of its own component, regardless of other components.
func TestKafkaExportsTopics(t *testing.T) {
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
	e := startExporter(t, Kafka(), fmt.Sprintf("kafka_uris = [%q]\nkafka_cluster_name = \"cluster=shop\"", broker.Addr()))
	if got := e.targets[0]["instance"]; got != broker.Addr() {
		t.Errorf("instance %q", got)
	}
	e.scrape("", "kafka_exporter_build_info", `kafka_brokers{cluster="shop"} 1`, `kafka_topic_partition_current_offset{cluster="shop",partition="0",topic="orders"} 42`)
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
			e := startExporter(t, Kafka(), fmt.Sprintf("kafka_uris = [%q]\nkafka_version = %q\nuse_tls = true\ninsecure_skip_verify = true", broker.Addr(), version))
			e.scrape("", `kafka_topic_partition_current_offset{partition="0",topic="orders"} 42`,
				`kafka_consumergroup_current_offset{consumergroup="shop",partition="0",topic="orders"} 40`)
		})
	}
}

func TestKafkaLoginRejectsOtherServers(t *testing.T) {
	for _, response := range foreignResponses {
		server := fuzztest.StartStreamServer(t, newScript(nil, "", response))
		config := loadKafkaConfig(t, server, func(a *kafkaArguments) { a.UseSASL = true })
		fuzztest.CheckAllocation(t, len(response), func() {
			if _, err := kafkastats.Open(t.Context(), config); err == nil || !strings.Contains(err.Error(), "not from Kafka") {
				t.Errorf("%q: got %v", response, err)
			}
		})
	}
}

// The first connection is guarded above TLS, and a client certificate reaches the broker.
func TestKafkaLoginOverTLSIsGuarded(t *testing.T) {
	site := httptest.NewUnstartedServer(nil) // it rejects the login as invalid HTTP
	certificates := make(chan int, 10)
	site.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert, VerifyConnection: func(s tls.ConnectionState) error {
		certificates <- len(s.PeerCertificates)
		return nil
	}}
	site.StartTLS()
	defer site.Close()
	key, err := x509.MarshalPKCS8PrivateKey(site.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "all.pem")
	content := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: site.Certificate().Raw}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(serverName, wantErr string) {
		t.Helper()
		config := loadKafkaConfig(t, &fuzztest.ScriptedServer{Address: site.Listener.Addr().String()}, func(a *kafkaArguments) {
			a.UseTLS = true
			a.CAFile = file
			a.CertFile = file
			a.KeyFile = file
			a.TLSServerName = serverName
			a.UseSASL = true
			a.SASLHandshake = false
			a.SASLPassword = "hush\r\n" // the line break ends the request
		})
		if _, err := kafkastats.Open(t.Context(), config); err == nil || !strings.Contains(err.Error(), wantErr) {
			t.Errorf("server name %q: got %v; want %q", serverName, err, wantErr)
		}
	}
	f("other.invalid", "not other.invalid")
	f("", `"HTTP" is not from Kafka`)
	if len(certificates) == 0 {
		t.Error("the server has received no certificate")
	}
}

// An exchange that is never requested would not be fuzzed.
func TestKafkaRequestsEveryScriptedResponse(t *testing.T) {
	for i, e := range startKafkaExporters(t) {
		for j, exchange := range e.server.Exchanges {
			if _, requested := e.scrapeWith(t, fuzztest.Replacement{Exchange: uint8(j), Response: []byte(exchange.Response)}); !requested {
				t.Errorf("exporter %d: response %d is not requested", i, j)
			}
		}
	}
}
