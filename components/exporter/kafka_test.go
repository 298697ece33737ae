package exporter

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/divvy-collector/divvy/exporters/kafka"
	"github.com/divvy-collector/divvy/logs/kafka/kafkatest"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// startOrdersBroker returns a broker whose topic orders has 42 records. The group shop has read 40.
func startOrdersBroker(t *testing.T) *kafkatest.Broker {
	broker := kafkatest.StartBroker(t, kfake.SeedTopics(1, "orders"))
	client := broker.Connect()
	client.ProduceValues("orders", slices.Repeat([]string{"a"}, 42)...)

	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 40, -1)
	if err := kadm.NewClient(client.Client).CommitAllOffsets(t.Context(), "shop", offsets); err != nil {
		t.Fatal(err)
	}
	return broker
}

// Every metric has the labels of its own component, regardless of other components.
func TestKafkaExportsTopics(t *testing.T) {
	broker := startOrdersBroker(t)
	e := startExporter(t, Kafka(), fmt.Sprintf("kafka_uris = [%q]\nkafka_cluster_name = \"cluster=shop\"", broker.Address))
	if got := e.targets[0]["instance"]; got != broker.Address {
		t.Errorf("instance %q", got)
	}
	e.scrape("", "kafka_exporter_build_info", `kafka_brokers{cluster="shop"} 1`, `kafka_topic_partition_current_offset{cluster="shop",partition="0",topic="orders"} 42`)
}

func TestKafkaExportsGroupsInEachVersion(t *testing.T) {
	broker := startOrdersBroker(t)
	for _, version := range []string{"0.10.2.0", "1.0.0", "2.0.0", "3.3.1", "4.0.0"} {
		t.Run(version, func(t *testing.T) {
			e := startExporter(t, Kafka(), fmt.Sprintf("kafka_uris = [%q]\nkafka_version = %q", broker.Address, version))
			e.scrape("", `kafka_topic_partition_current_offset{partition="0",topic="orders"} 42`,
				`kafka_consumergroup_current_offset{consumergroup="shop",partition="0",topic="orders"} 40`)
		})
	}
}

// openKafkaCollector returns the error of the first connection of a component with the user "me".
func openKafkaCollector(t *testing.T, address string, change func(*kafkaArguments)) error {
	t.Helper()
	var a kafkaArguments
	a.SetToDefault()
	a.Brokers = []string{address}
	a.SASLUsername = "me"
	a.SASLPassword = "hush"
	change(&a)

	config, err := a.loadConfig(discardLog)
	if err != nil {
		t.Fatal(err)
	}
	c, err := kafka.Open(t.Context(), config)
	if err == nil {
		c.Close()
	}
	return err
}

func TestKafkaLogsInWithEachMechanism(t *testing.T) {
	for argument, name := range map[string]string{"": "PLAIN", "SCRAM-SHA256": "SCRAM-SHA-256", "scram-sha512": "SCRAM-SHA-512"} {
		broker := kafkatest.StartBroker(t, kfake.EnableSASL(), kfake.Superuser(name, "me", "hush"))
		logIn := func(user string) error {
			return openKafkaCollector(t, broker.Address, func(a *kafkaArguments) {
				a.UseSASL = true
				a.SASLMechanism = argument
				a.SASLUsername = user
			})
		}

		if err := logIn("me"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err := logIn("other"); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s, unknown user: got %v", name, err)
		}
	}
}

// A loginListener expects the token of PLAIN as the first message of each connection.
type loginListener struct {
	net.Listener
	t *testing.T
}

func (l loginListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	want := prefix32("\x00me\x00hush")
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); string(got) != want {
		l.t.Errorf("the connection begins with %q, %v", got, err)
	}
	io.WriteString(conn, prefix32(""))
	return conn, nil
}

func TestKafkaLogsInWithoutAHandshake(t *testing.T) {
	broker := kafkatest.StartBroker(t, kfake.ListenFn(func(network, address string) (net.Listener, error) {
		listener, err := net.Listen(network, address)
		return loginListener{listener, t}, err
	}))

	err := openKafkaCollector(t, broker.Address, func(a *kafkaArguments) {
		a.UseSASL = true
		a.SASLHandshake = false
	})
	if err != nil {
		t.Error(err)
	}
}

func TestKafkaLoginRejectsOtherServers(t *testing.T) {
	wanted := []string{"is your broker port correct?", "invalid large response size", "speaking to a tls endpoint?"}
	for i, response := range foreignResponses {
		server := fuzztest.StartStreamServer(t, newScript(nil, "", response))
		fuzztest.CheckAllocation(t, len(response), func() {
			err := openKafkaCollector(t, server.Address, func(a *kafkaArguments) { a.UseSASL = true })
			if err == nil || !strings.Contains(err.Error(), wanted[i]) {
				t.Errorf("%q: got %v", response, err)
			}
		})
	}
}

func TestKafkaVerifiesTheBrokerAndSendsItsCertificate(t *testing.T) {
	file := writeCertificate(t)
	certificate, err := tls.LoadX509KeyPair(file, file)
	if err != nil {
		t.Fatal(err)
	}
	var hasCertificate atomic.Bool
	broker := kafkatest.StartBroker(t, kfake.TLS(&tls.Config{
		Certificates: []tls.Certificate{certificate},
		ClientAuth:   tls.RequireAnyClientCert,
		VerifyConnection: func(s tls.ConnectionState) error {
			hasCertificate.Store(len(s.PeerCertificates) > 0)
			return nil
		},
	}))

	connect := func(serverName string) error {
		return openKafkaCollector(t, broker.Address, func(a *kafkaArguments) {
			a.UseTLS = true
			a.CAFile = file
			a.CertFile = file
			a.KeyFile = file
			a.TLSServerName = serverName
		})
	}
	if err := connect("other.invalid"); err == nil || !strings.Contains(err.Error(), "other.invalid") {
		t.Errorf("another server name: got %v", err)
	}
	if err := connect(""); err != nil || !hasCertificate.Load() {
		t.Errorf("got %v; the broker has received a certificate: %t", err, hasCertificate.Load())
	}
}

func prefix32(s string) string { return be32(len(s)) + s }

func newZooKeeperScript() fuzztest.Script {
	const connect, closeSession = "\x00\x00\x13\x88", "\xff\xff\xff\xf5" // the timeout, and the operation
	frame := func(request, body []byte) []byte {
		if bytes.Contains(request, []byte(connect)) {
			return []byte(prefix32(string(body)))
		}
		return []byte(prefix32(string(request[4:8]) + string(body))) // with the ID of the request
	}

	ok, stat := zeros(12), zeros(68)
	return newScript(frame,
		closeSession, ok,
		connect, be32(0)+be32(5000)+be64(1)+prefix32(zeros(16)),
		"/consumers\x00", ok+be32(1)+prefix32("old")+stat,
		"/offsets\x00", ok+be32(1)+prefix32("orders")+stat,
		"/orders/0\x00", ok+prefix32("40")+stat)
}

func TestKafkaExportsTheLagOfGroupsInZooKeeper(t *testing.T) {
	broker := startOrdersBroker(t)
	zooKeeper := fuzztest.StartStreamServer(t, newZooKeeperScript())
	e := startExporter(t, Kafka(), fmt.Sprintf("kafka_uris = [%q]\nuse_zookeeper_lag = true\nzookeeper_uris = [%q]", broker.Address, zooKeeper.Address))
	e.scrape("", `kafka_consumergroupzookeeper_uncommitted_offsets_zookeeper{consumergroup="old",partition="0",topic="orders"} 2`)
}
