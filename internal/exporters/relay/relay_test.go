package relay

import (
	"bufio"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/oliver006/redis_exporter/exporter"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/sirupsen/logrus"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/internal/runtime/memory"
	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

func TestMain(m *testing.M) {
	logrus.SetOutput(io.Discard)
	goleak.VerifyTestMain(m)
}

func TestReadValueReturnsOnlyCompleteValues(t *testing.T) {
	read := func(stream string) (value []byte, err error) {
		fuzztest.CheckAllocation(t, len(stream), func() {
			value, err = readValue(bufio.NewReader(iotest.HalfReader(strings.NewReader(stream))), nil)
		})
		return value, err
	}
	long := strings.Repeat("x", 1<<16)
	for _, want := range []string{"+OK\r\n", "-ERR no\r\n", ":-7\r\n", "$-1\r\n", "*-1\r\n", "*0\r\n", "$0\r\n\r\n",
		"*2\r\n*1\r\n$4\r\n\r\n*9\r\n:1\r\n", "+" + long + "\r\n", "$65536\r\n" + long + "\r\n"} {
		if got, err := read(want + "+next\r\n"); string(got) != want || err != nil {
			t.Errorf("%.40q: got %.40q, %v", want, got, err)
		}
	}
	for stream, want := range map[string]string{
		"$999999999\r\nabc":                     "unexpected EOF",
		"*999999999\r\n:1\r\n":                  "unexpected EOF",
		"$99999999999999999999\r\n":             "invalid length",
		"$1\r\nabc\r\n":                         "longer than its length",
		"$-2\r\n":                               "invalid length",
		strings.Repeat("*1\r\n", 65) + ":1\r\n": "nested arrays",
		"+OK\n":                                 "carriage return",
		"HTTP/1.1 400 Bad Request\r\n":          "not from Redis",
	} {
		if got, err := read(stream); got != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %.40q, %v; want the error %q", stream, got, err, want)
		}
	}
}

func TestReadValueRejectsAValueAboveTheBudget(t *testing.T) {
	account := memory.NewBudget(memory.Config{Limit: 64 << 20}).NewAccount()
	endless := io.MultiReader(strings.NewReader("$900000000\r\n"), rand.NewChaCha8([32]byte{}))
	if _, err := readValue(bufio.NewReader(endless), account); !memory.IsExhausted(err) && !memory.IsTooLarge(err) {
		t.Errorf("got %v, want an error of the budget", err)
	}
}

// exchange sends a request to a relay, and reads the response until the relay closes the
// connection.
func exchange(t *testing.T, address, request string) string {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(time.Minute))
	io.WriteString(c, request)
	response, _ := io.ReadAll(c)
	return string(response)
}

func TestOtherProcessesCannotUseARelay(t *testing.T) {
	dial := func(context.Context) (net.Conn, error) {
		t.Error("the relay connects to the server")
		return nil, io.EOF
	}
	redis, err := StartRedis(t.Context(), RedisConfig{Dial: func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) }})
	if err != nil {
		t.Fatal(err)
	}
	if got := exchange(t, redis.Address, string(encodeCommand("AUTH", strings.Repeat("A", len(redis.Password))))); got != "" {
		t.Errorf("a wrong password gets %q", got)
	}
	memcached, err := StartMemcached(t.Context(), dial, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if got := exchange(t, memcached, "flush_all\r\n"); !strings.Contains(got, "not allowed") {
		t.Errorf("flush_all gets %q", got)
	}
}

func TestMemcachedErrorsReachTheClientAsCompleteLines(t *testing.T) {
	server := fuzztest.StartStreamServer(t, fuzztest.Script{Exchanges: []fuzztest.Exchange{{Response: "CLIENT_ERROR \n"}}})
	address, err := StartMemcached(t.Context(), func(ctx context.Context) (net.Conn, error) { return Dial(ctx, "tcp", server.Address, nil) }, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := exchange(t, address, "stats\r\n"), "CLIENT_ERROR the server responds with \"CLIENT_ERROR\"\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The replies of a cluster name other servers, so this target has a dialer for only one address.
// FuzzStreamResponse of components/exporter covers the replies of a single server.
func FuzzRedisClusterReply(f *testing.F) {
	server := fuzztest.StartStreamServer(f, fuzztest.Script{Exchanges: []fuzztest.Exchange{
		{Pattern: "SLOTS", Response: "*1\r\n*4\r\n:0\r\n:16383\r\n*3\r\n$1\r\na\r\n:1\r\n$2\r\nid\r\n*2\r\n$1\r\nb\r\n:2\r\n"},
		{Pattern: "CLUSTER", Response: "$18\r\ncluster_state:ok\r\n\r\n"},
		{Pattern: "INFO", Response: "$30\r\n# Cluster\r\ncluster_enabled:1\r\n\r\n"},
		{Pattern: "TYPE", Response: "+list\r\n"},
		{Pattern: "LLEN", Response: ":7\r\n"},
		{Pattern: "", Response: "-ERR unknown command\r\n"},
	}, Fixed: []fuzztest.Exchange{ // the next command may arrive together with ASKING
		{Pattern: "ASKING\r\n*", Response: "+OK\r\n+list\r\n"},
		{Pattern: "ASKING", Response: "+OK\r\n"},
	}})
	r, err := StartRedis(f.Context(), RedisConfig{Cluster: true, Dial: func(ctx context.Context, _ string) (net.Conn, error) {
		return Dial(ctx, "tcp", server.Address, nil)
	}})
	if err != nil {
		f.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	options := exporter.Options{Password: r.Password, IsCluster: true, CheckSingleKeys: "k", ConnectionTimeouts: time.Minute,
		Namespace: "redis", Registry: registry, RedisMetricsOnly: true}
	if _, err := exporter.NewRedisExporter(r.Address, options); err != nil {
		f.Fatal(err)
	}
	readKeySize := func() float64 {
		families, _ := registry.Gather()
		for _, family := range families {
			if family.GetName() == "redis_key_size" {
				return family.Metric[0].GetGauge().GetValue()
			}
		}
		return 0
	}
	for i, e := range server.Exchanges {
		f.Add(uint8(i), []byte(e.Response))
	}
	f.Add(uint8(0), []byte("*1\r\n*3\r\n:0\r\n:16384\r\n*2\r\n$1\r\na\r\n:1\r\n"))
	for _, redirection := range []string{"-MOVED 7629 c:3\r\n", "-ASK 7629 ::1:3\r\n", "-MOVED 16384 c:3\r\n", "-MOVED 1 c\r\n"} {
		f.Add(uint8(3), []byte(redirection))
	}
	f.Fuzz(func(t *testing.T, exchange uint8, reply []byte) {
		restore := server.Replace(fuzztest.Replacement{Exchange: exchange, Response: reply})
		fuzztest.CheckAllocation(t, len(reply), func() { readKeySize() })
		restore()
		if got := readKeySize(); got != 7 {
			t.Errorf("the next scrape has the key size %v, want 7", got)
		}
	})
}
