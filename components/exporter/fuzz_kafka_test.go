package exporter

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/internal/exporters/kafkastats"
	"github.com/divvy-collector/divvy/internal/runtime/supervise"
	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

// encodeKafkaAPI returns the pattern of a request: key, version and a small correlation ID.
func encodeKafkaAPI(key, version int) string { return be16(key) + be16(version) + zeros(3) }

func frameKafkaResponse(request, body []byte) []byte {
	return append([]byte(be32(4+len(body))+string(request[8:12])), body...)
}

func prefix32(s string) string { return be32(len(s)) + s }

func newKafkaScript() fuzztest.Script {
	api := encodeKafkaAPI
	one := be32(1)
	topic := prefix16("orders")
	broker := be32(1) + prefix16("broker.invalid") + be32(9092)
	assignment := be16(0) + one + topic + one + be32(0) + be32(0)
	return newScript(frameKafkaResponse,
		api(3, 6), be32(0)+one+broker+prefix16("rack")+prefix16("id")+one+one+be16(0)+topic+"\x00"+one+be16(0)+be32(0)+one+one+one+one+one+be32(0),
		api(2, 1), one+topic+one+be32(0)+be16(0)+be64(0)+be64(42),
		api(16, 0), be16(0)+one+prefix16("shop")+prefix16("consumer"),
		api(15, 0), one+be16(0)+prefix16("shop")+prefix16("Stable")+prefix16("consumer")+prefix16("range")+
			one+prefix16("m")+prefix16("c")+prefix16("h")+be32(0)+prefix32(assignment),
		api(9, 4), be32(0)+one+topic+one+be32(0)+be64(5)+prefix16("")+be16(0)+be16(0))
}

const scramChallenge = "r=NONCE.,s=c2FsdA==,i=4096"

var scramNoncePattern = regexp.MustCompile(`,r=([^,.]+)`)

// signSCRAM returns the signature of the server for the final message of the user "me".
func signSCRAM(nonce string) string {
	sign := func(key []byte, text string) []byte {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(text))
		return h.Sum(nil)
	}
	key, _ := pbkdf2.Key(sha256.New, "hush", []byte("salt"), 4096, sha256.Size)
	messages := strings.ReplaceAll("n=me,r=NONCE,"+scramChallenge+",c=biws,r=NONCE.", "NONCE", nonce)
	return base64.StdEncoding.EncodeToString(sign(sign(key, "Server Key"), messages))
}

// newKafkaLoginScript returns a script in which only the login is replaced, for pairs of pattern
// and response. NONCE and SIGNATURE in a token stand for the values of that login.
func newKafkaLoginScript(pairs ...string) fuzztest.Script {
	s := newScript(func(request, body []byte) []byte {
		if match := scramNoncePattern.FindSubmatch(request); match != nil {
			body = bytes.Replace(body, []byte("NONCE"), match[1], 1)
			if bytes.Contains(body, []byte("SIGNATURE")) {
				body = bytes.Replace(body, []byte("SIGNATURE"), []byte(signSCRAM(string(match[1]))), 1)
			}
		} else if !bytes.HasSuffix(request, []byte("hush")) {
			return frameKafkaResponse(request, body)
		}
		return []byte(prefix32(string(body)))
	}, pairs...)
	s.Fixed = newKafkaScript().Exchanges
	return s
}

func newZooKeeperScript() fuzztest.Script {
	const connect, closeSession = "\x00\x00\x13\x88", "\xff\xff\xff\xf5" // the timeout, and the operation
	frame := func(request, body []byte) []byte {
		if bytes.Contains(request, []byte(connect)) {
			return []byte(prefix32(string(body)))
		}
		return []byte(prefix32(string(request[4:8]) + string(body))) // with the ID of the request
	}
	ok, stat := zeros(12), zeros(68)
	s := newScript(frame,
		connect, be32(0)+be32(5000)+be64(1)+prefix32(zeros(16)),
		"/consumers\x00", ok+be32(1)+prefix32("old")+stat,
		"/offsets\x00", ok+be32(1)+prefix32("orders")+stat,
		"/orders/0\x00", ok+prefix32("40")+stat)
	s.Fixed = newScript(nil, closeSession, ok).Exchanges
	return s
}

// loadKafkaConfig returns a configuration that connects only to server and to its ZooKeeper,
// because a response can name any other host.
func loadKafkaConfig(t testing.TB, server *fuzztest.ScriptedServer, change func(*kafkaArguments)) kafkastats.Config {
	var a kafkaArguments
	a.SetToDefault()
	a.Brokers = []string{server.Address}
	a.SASLUsername = "me"
	a.SASLPassword = "hush"
	change(&a)
	config, err := a.loadConfig(discardLog)
	if err != nil {
		t.Fatal(err)
	}
	config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if !a.ZookeeperLag || address != a.Zookeepers[0] {
			address = server.Address
		}
		return fixedDialer(address).DialContext(ctx, network, address)
	}
	return config
}

// startKafkaScript connects for each scrape, so a replacement reaches the first connection.
func startKafkaScript(t testing.TB, script fuzztest.Script, change func(*kafkaArguments)) scriptedExporter {
	server := fuzztest.StartStreamServer(t, script)
	config := loadKafkaConfig(t, server, change)
	return scriptedExporter{server: server, want: `kafka_consumergroup_current_offset{consumergroup="shop"`, scrape: func(replace func()) string {
		replace()
		c, err := kafkastats.Open(context.Background(), config)
		if err != nil {
			return err.Error()
		}
		defer c.Close()
		for range supervise.Iterate(c.Collect) { // unlike a handler, it does not recover from a panic
		}
		return readPage(newMetricsHandler("", c)) // the second scrape estimates the lag
	}}
}

func startScriptedKafka(t testing.TB) scriptedExporter {
	return startKafkaScript(t, newKafkaScript(), func(a *kafkaArguments) { a.OffsetShowAll = false })
}

// The first argument of an input selects the exporter, so a new one belongs at the end of the list.
func startKafkaExporters(t testing.TB) []scriptedExporter {
	handshake, mechanisms := encodeKafkaAPI(17, 0), be16(0)+be32(2)+prefix16("PLAIN")+prefix16("SCRAM-SHA-256")
	zooKeeper := fuzztest.StartStreamServer(t, newZooKeeperScript())
	withZooKeeper := startKafkaScript(t, newKafkaScript(), func(a *kafkaArguments) { a.ZookeeperLag, a.Zookeepers = true, []string{zooKeeper.Address} })
	withZooKeeper.server = zooKeeper
	withZooKeeper.want = `kafka_consumergroupzookeeper_uncommitted_offsets_zookeeper{consumergroup="old",partition="0",topic="orders"} 2`
	return []scriptedExporter{
		startKafkaScript(t, newKafkaScript(), func(a *kafkaArguments) { a.Concurrent = false }),
		startKafkaScript(t, newKafkaLoginScript(handshake, mechanisms, "hush", ""), func(a *kafkaArguments) { a.UseSASL = true }),
		startKafkaScript(t, newKafkaLoginScript("hush", ""), func(a *kafkaArguments) { a.UseSASL, a.SASLHandshake = true, false }),
		startKafkaScript(t, newKafkaLoginScript(handshake, mechanisms, "n=me", scramChallenge, "c=biws", "v=SIGNATURE"),
			func(a *kafkaArguments) { a.UseSASL, a.SASLMechanism = true, "SCRAM-SHA256" }),
		withZooKeeper,
		startScriptedKafka(t),
	}
}

func FuzzKafkaResponse(f *testing.F) { fuzzScriptedExporters(f, startKafkaExporters(f)) }
