package kafkastats

import (
	"context"
	"flag"
	"io"
	"log/slog"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/Shopify/sarama"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
)

var update = flag.Bool("update", false, "rewrite the files in testdata")

// A cluster has one broker. The group shop has committed offsets in partition 0 of orders and logs.
type cluster struct {
	*sarama.MockBroker
	t        *testing.T
	newest   int64 // of all partitions
	groups   []string
	assigned []byte // the assignment of the only member
}

// assignOrders assigns partition 0 of orders.
const assignOrders = "\x00\x00" + "\x00\x00\x00\x01\x00\x06orders" + "\x00\x00\x00\x01\x00\x00\x00\x00" + "\x00\x00\x00\x00"

func startCluster(t *testing.T) *cluster {
	c := &cluster{MockBroker: sarama.NewMockBroker(t, 1), t: t, newest: 42, groups: []string{"shop"}, assigned: []byte(assignOrders)}
	t.Cleanup(c.Close)
	c.apply()
	return c
}

// apply makes the broker respond with the current fields.
func (c *cluster) apply() {
	metadata := &sarama.MetadataResponse{Version: 6}
	metadata.AddBroker(c.Addr(), 1)
	metadata.AddTopicPartition("orders", 0, 1, []int32{1}, []int32{1}, nil, sarama.ErrNoError)
	metadata.AddTopicPartition("orders", 1, 1, []int32{2, 1}, []int32{1}, nil, sarama.ErrNoError)
	metadata.AddTopicPartition("orders", 2, -1, []int32{2}, nil, nil, sarama.ErrLeaderNotAvailable)
	metadata.AddTopicPartition("logs", 0, 1, []int32{1}, []int32{1}, nil, sarama.ErrNoError)
	offsets := sarama.NewMockOffsetResponse(c.t)
	for _, p := range []partition{{"orders", 0}, {"orders", 1}, {"logs", 0}} {
		offsets.SetOffset(p.topic, p.id, sarama.OffsetNewest, c.newest).SetOffset(p.topic, p.id, sarama.OffsetOldest, 7)
	}
	list := sarama.NewMockListGroupsResponse(c.t)
	for _, group := range c.groups {
		list.AddGroup(group, "consumer")
	}
	c.SetHandlerByMap(map[string]sarama.MockResponse{
		"MetadataRequest": sarama.NewMockWrapper(metadata), "OffsetRequest": offsets, "ListGroupsRequest": list,
		"DescribeGroupsRequest": sarama.NewMockDescribeGroupsResponse(c.t).AddGroupDescription("shop",
			&sarama.GroupDescription{GroupId: "shop", Members: map[string]*sarama.GroupMemberDescription{"m": {MemberAssignment: c.assigned}}}),
		"OffsetFetchRequest": sarama.NewMockOffsetFetchResponse(c.t).SetOffset("shop", "orders", 0, 40, "", sarama.ErrNoError).
			SetOffset("shop", "orders", 1, noOffset, "", sarama.ErrNoError).SetOffset("shop", "logs", 0, 42, "", sarama.ErrNoError),
	})
}

func (c *cluster) open(config Config) *Collector {
	config.Brokers = []string{c.Addr()}
	config.Version = "2.0.0"
	config.Log = slog.New(slog.DiscardHandler)
	collector, err := Open(c.t.Context(), config)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(collector.Close)
	return collector
}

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
	got := strings.ReplaceAll(readPage(t, c), cl.Addr(), "ADDRESS")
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
		before := len(cl.History())
		readPage(t, c)
		refreshed := slices.ContainsFunc(cl.History()[before:], func(r sarama.RequestResponse) bool {
			_, ok := r.Request.(*sarama.MetadataRequest)
			return ok
		})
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
	requests := len(cl.History())
	if len(second()) == 0 || len(cl.History()) != requests {
		t.Error("the second collection has no result, or has sent requests")
	}
	cl.newest = 50
	cl.apply()
	checkPage(t, c, `topic="logs"} 50`, `partition_current_offset{partition="0",topic="logs"} 42`)
}

func TestScrapeReplacesClosedConnections(t *testing.T) {
	conns := make(chan net.Conn, 100)
	c := startCluster(t).open(Config{Topics: Filter{Include: regexp.MustCompile("^$")}, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		conns <- conn
		return conn, err
	}})
	readPage(t, c)
	for len(conns) > 0 {
		(<-conns).Close()
	}
	checkPage(t, c, `members{consumergroup="shop"} 1`, "orders")
}

func TestCancelInterruptsALogin(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	_, err := Open(ctx, Config{Brokers: []string{"broker.invalid:1"}, Version: "2.0.0", SASL: &SASL{User: "me", Password: "hush"},
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			client, server := net.Pipe()
			go func() {
				server.Read(make([]byte, 1024))
				cancel()
				io.Copy(io.Discard, server)
			}()
			return client, nil
		}})
	if err == nil || !strings.Contains(err.Error(), "closed pipe") {
		t.Errorf("got %v", err)
	}
}
