package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// aggregateTimeout limits the steps whose duration these tests do not measure.
const aggregateTimeout = 2 * time.Minute

var aggregateNodes = []string{"a", "b", "c"}

// An aggregateTiming has the scrape interval and the arguments of prometheus.aggregate.
type aggregateTiming struct{ scrape, interval, delay time.Duration }

// quickTiming has a delay that covers a scrape which a new owner holds for five seconds. Its interval
// leaves time for a kill between two writes.
var quickTiming = aggregateTiming{scrape: 2 * time.Second, interval: 5 * time.Second, delay: 8 * time.Second}

// findNextWrite returns the time of the first write after t.
func (timing aggregateTiming) findNextWrite(t time.Time) time.Time {
	interval := timing.interval.Milliseconds()
	return time.UnixMilli((t.UnixMilli()/interval + 1) * interval)
}

// An aggregateCluster is three nodes that write to Prometheus through an outageProxy.
type aggregateCluster struct {
	*cluster
	aggregateTiming
	shop       *shop
	prometheus *promServer
	proxy      *outageProxy
}

// newAggregateCluster starts Prometheus, the proxy and a shop without pods.
func newAggregateCluster(t *testing.T, timing aggregateTiming) *aggregateCluster {
	t.Helper()
	c := newCluster(t, len(aggregateNodes))
	a := &aggregateCluster{
		cluster:         c,
		aggregateTiming: timing,
		shop:            &shop{addr: c.host + ":29101"},
		prometheus:      newPrometheus(&logFixture{fixture: c.fixture, logs: t.TempDir()}),
		proxy:           newOutageProxy(t, c.host+":29090"),
	}

	for port, h := range map[string]http.Handler{":29101": a.shop, ":29010": a.proxy} {
		server := c.serve(c.host+port, h)
		t.Cleanup(func() { server.Close() })
	}
	return a
}

// findListenPort returns the port on which a node accepts pushed data.
func findListenPort(node string) int { return 29200 + indexOf(node) }

// configureShop configures a node to scrape the shop and to accept pushes, with or without
// prometheus.aggregate.
func (a *aggregateCluster) configureShop(name string, aggregates bool) {
	next, block := "prometheus.remote_write.sink", ""
	if aggregates {
		next, block = "prometheus.aggregate.shop", a.formatAggregate()
	}

	d := a.node(name)
	d.env = []string{"NODE=" + name, fmt.Sprint("PORT=", findListenPort(name))}
	d.configure(block + fmt.Sprintf(`
discovery.http "shop" {
  url              = "http://%[1]s:29101/targets"
  refresh_interval = "1s"
}

prometheus.scrape "shop" {
  targets                  = discovery.http.shop.targets
  job_name                 = "shop"
  scrape_interval          = %[2]q
  scrape_timeout           = %[2]q
  scrape_native_histograms = true
  http_headers             = {%[3]q = [sys.env("NODE")]}
  forward_to               = [%[4]s.receiver]

  clustering {
    enabled = true
  }
}

prometheus.receive_http "shop" {
  forward_to = [%[4]s.receiver]

  http {
    listen_address = %[1]q
    listen_port    = encoding.from_json(sys.env("PORT"))
  }
}

prometheus.remote_write "sink" {
  endpoint {
    url                    = "http://%[1]s:29010/api/v1/write"
    headers                = {%[3]q = sys.env("NODE")}
    send_native_histograms = true
  }
}
`, a.host, a.scrape, testbed.NodeHeader, next))
}

func (a *aggregateCluster) formatAggregate() string {
	return fmt.Sprintf(`
prometheus.aggregate "shop" {
  forward_to = [prometheus.remote_write.sink.receiver]
  interval   = %q
  delay      = %q

  rule {
    match    = "shop_queue_length"
    without  = ["instance"]
    function = "sum"
  }

  rule {
    match   = "{job=\"shop\"}"
    without = ["instance"]
  }
}
`, a.interval, a.delay)
}

// startNodes starts all nodes together, and waits until they converge.
func (a *aggregateCluster) startNodes() {
	a.t.Helper()
	for _, name := range aggregateNodes {
		a.node(name).launch()
	}
	for _, name := range aggregateNodes {
		a.node(name).awaitReady()
	}
	a.awaitMembers()
}

func (a *aggregateCluster) awaitMembers() {
	a.t.Helper()
	a.waitUntil(aggregateTimeout, "all nodes take part", func() bool { return a.hasConverged(aggregateNodes...) })
}

func (a *aggregateCluster) restartNode(name string) {
	a.t.Helper()
	a.node(name).stop()
	a.node(name).start()
	a.awaitMembers()
}

// restartWithoutProblems restarts a node, and fails the test if the next node reports a problem of
// the fleet meanwhile.
func (a *aggregateCluster) restartWithoutProblems(name string) {
	a.t.Helper()
	stop := a.watchProblems(aggregateNodes[(indexOf(name)+1)%len(aggregateNodes)])
	defer stop()
	a.restartNode(name)
}

// stopNodes stops all nodes together.
func (a *aggregateCluster) stopNodes() {
	a.t.Helper()
	for _, name := range aggregateNodes {
		a.node(name).signal(syscall.SIGTERM)
	}
	for _, name := range aggregateNodes {
		if code := a.node(name).awaitExit(aggregateTimeout); code != 0 {
			a.t.Errorf("%s exited with code %d", name, code)
		}
	}
}

// repeat calls f with a pause after each call, until stop is called or the test ends.
func (a *aggregateCluster) repeat(pause time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(a.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			f()
			sleepContext(ctx, pause)
		}
	})

	stop = func() {
		cancel()
		running.Wait()
	}
	a.t.Cleanup(stop)
	return stop
}

// watchProblems fails the test for each problem that divvy fleet status would show through a node.
// It uses the API, because each start of the program takes much CPU time.
func (a *aggregateCluster) watchProblems(name string) (stop func()) {
	d := a.node(name)
	seen := map[string]bool{}
	return a.repeat(time.Second, func() {
		var status struct{ Problems []fleet.Problem }
		code, body := d.get("/api/v0/fleet/status")
		if err := json.Unmarshal([]byte(body), &status); err != nil {
			a.t.Errorf("the status of %s has the code %d: %v", name, code, err)
		}

		for _, p := range status.Problems {
			if !seen[p.Text] && !a.isAboutPods(p) {
				seen[p.Text] = true
				a.t.Errorf("%s: %s reports: %s", time.Now().Format(time.TimeOnly), name, p.Text)
			}
		}
	})
}

// isAboutPods reports whether a problem is a scrape that has timed out on a busy machine, or a change
// of the pods that not all nodes have discovered yet.
func (a *aggregateCluster) isAboutPods(p fleet.Problem) bool {
	isUndiscovered := strings.HasSuffix(p.Text, "compare the discovered targets of these nodes")
	return p.About == fleet.AboutTargets || (isUndiscovered && a.shop.hasJustChanged())
}

// awaitGoodStatus waits until divvy fleet status exits with 0. A problem of prometheus.aggregate lasts
// longer than the limit.
func (a *aggregateCluster) awaitGoodStatus() {
	a.t.Helper()
	end := time.Now().Add(30 * time.Second)
	for {
		text, code := a.node("a").runFleet("status")
		if code == 0 {
			return
		}
		if time.Now().After(end) {
			a.t.Fatalf("fleet status exits with %d:\n%s", code, text)
		}
		a.wait(a.scrape)
	}
}

// pushPods pushes the pages of the pods that are not scraped, until the test ends.
func (a *aggregateCluster) pushPods() {
	balancer := roundRobin{host: a.host, path: "/api/v1/metrics/write"}
	a.repeat(a.scrape, func() {
		for index, p := range a.shop.listPods() {
			if !p.isPushed {
				continue
			}

			at := time.UnixMilli(time.Now().UnixMilli())
			v, number := a.shop.recordPage(index, "")
			if balancer.post(encodeWriteRequest(v.buildSeries(at, "job", "shop", "service", p.service, "instance", p.name))) {
				a.shop.recordPush(index, number, at)
			}
		}
		balancer.next++ // the number of pods may be a multiple of the number of nodes
	})
}

// A roundRobin sends each request to the next node, like a load balancer.
type roundRobin struct {
	host, path string
	next       int
}

// post tries each node once, and reports whether one has accepted the request.
func (b *roundRobin) post(body protobufBody) bool {
	for range aggregateNodes {
		b.next++
		port := findListenPort(aggregateNodes[b.next%len(aggregateNodes)])
		if body.post(fmt.Sprintf("http://%s:%d%s", b.host, port, b.path)) == nil {
			return true
		}
	}
	return false
}

// A protobufBody is the body of a request, with its content encoding.
type protobufBody struct {
	data     []byte
	encoding string
}

func encodeWriteRequest(series []prompb.TimeSeries) protobufBody {
	data, err := (&prompb.WriteRequest{Timeseries: series}).Marshal()
	if err != nil {
		panic(err)
	}
	return protobufBody{s2.EncodeSnappy(nil, data), "snappy"}
}

func (b protobufBody) post(url string) error {
	req, err := http.NewRequest(http.MethodPost, url, bytes.NewReader(b.data))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-protobuf")
	req.Header.Set("Content-Encoding", b.encoding)

	client := http.Client{Transport: directTransport, Timeout: aggregateTimeout}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	resp.Body.Close()

	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("post to %s: %s", url, resp.Status)
	}
	return nil
}

func (a *aggregateCluster) checkNoRejections() {
	a.t.Helper()
	if list := a.proxy.listRejections(); len(list) > 0 {
		a.t.Errorf("Prometheus has rejected %d requests: %s", len(list), joinFirstFew(list))
	}
}
