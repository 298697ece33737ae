package kafka

import (
	"context"
	"errors"
	"flag"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/divvy-collector/divvy/base/kafkalogin"
)

var update = flag.Bool("update", false, "rewrite the files in testdata")

func readPage(t *testing.T, c *Collector) string {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(c)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	for _, f := range families {
		expfmt.MetricFamilyToText(&page, f)
	}
	return page.String()
}

// checkPage fails unless a scrape contains want and does not contain unwanted.
func checkPage(t *testing.T, c *Collector, want, unwanted string) {
	t.Helper()
	if page := readPage(t, c); !strings.Contains(page, want) || strings.Contains(page, unwanted) {
		t.Errorf("want %s and no %s in\n%s", want, unwanted, page)
	}
}

func TestSeriesMatchKafkaExporter(t *testing.T) {
	cl := startCluster(t)
	c := cl.open(Config{})
	readPage(t, c)
	cl.newest = 50
	cl.apply()
	got := strings.ReplaceAll(readPage(t, c), cl.address, "ADDRESS")
	got = regexp.MustCompile(`(lag_millis\{.*\}) .*`).ReplaceAllString(got, "$1 MILLIS")
	if *update {
		os.WriteFile("testdata/page.txt", []byte(got), 0o644)
	}
	if want, err := os.ReadFile("testdata/page.txt"); got != string(want) {
		t.Errorf("the page differs from testdata/page.txt (%v):\n%s", err, got)
	}
}

func TestConfigSelectsSeries(t *testing.T) {
	cl, re := startCluster(t), regexp.MustCompile
	f := func(config Config, want, unwanted string) {
		t.Helper()
		checkPage(t, cl.open(config), want, unwanted)
	}
	const orders, logs = `"shop",partition="0",topic="orders"} 40`, `"shop",partition="0",topic="logs"}`
	f(Config{Topics: Filter{Include: re("ord")}}, orders, "logs")
	f(Config{Topics: Filter{Exclude: re("ord")}}, logs, "orders")
	f(Config{Groups: Filter{Exclude: re("shop")}}, "orders", "shop")
	f(Config{AssignedOnly: true}, orders, logs)
	cl.assigned = nil
	cl.apply()
	f(Config{AssignedOnly: true, Topics: Filter{Exclude: re("ord")}}, logs, "orders")
}

func TestEstimateLastsAsLongAsItsGroup(t *testing.T) {
	cl := startCluster(t)
	c := cl.open(Config{AssignedOnly: true})
	const estimate = `lag_millis{consumergroup="shop",partition="0",topic="orders"}`
	checkPage(t, c, "shop", estimate)
	cl.newest = 50
	cl.apply()
	readPage(t, c)
	cl.assigned = []byte(strings.Replace(assignOrders, "\x06orders", "\x04logs", 1))
	cl.apply()
	checkPage(t, c, estimate, `current_offset{consumergroup="shop",partition="0",topic="orders"}`)
	cl.groups = nil
	cl.apply()
	checkPage(t, c, "orders", "shop")
	if c.lags.histories != 0 {
		t.Errorf("%d histories remain", c.lags.histories)
	}
}

func TestMetadataIsRefreshedAfterItsInterval(t *testing.T) {
	f := func(interval time.Duration, want bool) {
		t.Helper()
		cl := startCluster(t)
		c := cl.open(Config{RefreshInterval: interval, Topics: Filter{Include: regexp.MustCompile("logs")}})
		readPage(t, c)
		before := cl.refreshes.Load()
		readPage(t, c)
		refreshed := cl.refreshes.Load() > before
		if refreshed != want {
			t.Errorf("interval %v: refreshed = %t", interval, refreshed)
		}
	}
	f(time.Hour, false)
	f(0, true)
}

func TestConcurrentCollectionsShareOneResult(t *testing.T) {
	cl := startCluster(t)
	c := cl.open(Config{ShareResults: true})
	first, second := c.joinCollection(), c.joinCollection()
	first()
	requests := cl.requests.Load()
	if len(second()) == 0 || cl.requests.Load() != requests {
		t.Error("the second collection has no result, or has sent requests")
	}
	cl.newest = 50
	cl.apply()
	checkPage(t, c, `topic="logs"} 50`, `partition_current_offset{partition="0",topic="logs"} 42`)
}

func TestScrapeReplacesClosedConnections(t *testing.T) {
	cl := startCluster(t)
	c := cl.open(Config{Topics: Filter{Include: regexp.MustCompile("^$")}})
	readPage(t, c)
	for len(cl.conns) > 0 {
		(<-cl.conns).Close()
	}
	checkPage(t, c, `members{consumergroup="shop"} 1`, "orders")
}

func TestEachVersionOfTheProtocolHasOffsets(t *testing.T) {
	cl := startCluster(t)
	for _, version := range []string{"0.9.0.0", "0.10.0.0", "0.10.2.0", "1.0.0", "2.0.0", "3.3.1", "99.0.0"} {
		c := cl.open(Config{Version: version})
		checkPage(t, c, `kafka_topic_partition_current_offset{partition="0",topic="orders"} 42`, "lag_millis")
		checkPage(t, c, `kafka_consumergroup_current_offset{consumergroup="shop",partition="0",topic="orders"} 40`, "lag_millis")
	}
}

func TestFailedOffsetRefreshesTheMetadata(t *testing.T) {
	cl := startCluster(t)
	c := cl.open(Config{RefreshInterval: time.Hour, Topics: Filter{Include: regexp.MustCompile("logs")}})

	cl.movedLeader.Store(true)
	checkPage(t, c, `partition_current_offset{partition="0",topic="logs"} 42`, "orders")
}

func TestUnreachableClusterHasNoBrokers(t *testing.T) {
	cl := startCluster(t)
	c := cl.open(Config{RefreshInterval: time.Hour})

	cl.Close()
	checkPage(t, c, "\nkafka_brokers 0\n", "current_offset")
}

func TestCancelInterruptsALogin(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		server, err := listener.Accept()
		if err != nil {
			return
		}
		defer server.Close()

		server.Read(make([]byte, 1024))
		cancel()
		io.Copy(io.Discard, server)
	}()

	login := &SASL{NoHandshake: true, Credentials: kafkalogin.Kerberos{User: "me", Password: "hush"}}
	_, err = Open(ctx, Config{Brokers: []string{listener.Addr().String()}, Version: "2.0.0", SASL: login})
	if !errors.Is(err, context.Canceled) && !errors.Is(err, kgo.ErrClientClosed) {
		t.Errorf("got %v", err)
	}
}
