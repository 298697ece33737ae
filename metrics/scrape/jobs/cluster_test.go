package jobs

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/scrape"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	interval     = 10 * time.Second
	leadTime     = 5 * time.Second
	messageDelay = 30 * time.Millisecond
	foreignNode  = "x" // a node of other software, which receives no messages
)

// defaultSettings returns the settings of a job with an interval of 10 s.
func defaultSettings() *Settings {
	return &Settings{Scrape: scrape.Config{
		JobName: "j", Interval: interval, Timeout: 5 * time.Second, MetricsPath: "/metrics", Scheme: "http",
		HTTP: config.DefaultHTTPClientConfig, Protocols: []scrape.Protocol{scrape.PrometheusText004},
		Fallback: scrape.PrometheusText004, EscapingScheme: model.NoEscaping,
		Rules: scrapecache.Rules{ValidationScheme: model.UTF8Validation, HonorTimestamps: true},
	}}
}

// A testCluster is a cluster of Pools that scrape fake pods. The test sets the Views.
type testCluster struct {
	t       *testing.T
	net     *testnet.Net
	jobs    []*Job
	members map[string]owner.Member
	pods    []*http.Server

	mu    sync.Mutex
	nodes map[string]*testNode // running nodes
	all   []*testNode
	dead  map[string]bool
}

// A testNode is one node.
type testNode struct {
	name     string
	pools    *Pools
	sink     *sinktest.Recorder
	view     *cell.Cell[owner.View]
	registry *prometheus.Registry
	stop     context.CancelFunc
	done     chan struct{}
}

// runCluster calls f in a bubble with the nodes a, b and c, which have had jobs for a
// while.
func runCluster(t *testing.T, jobs []*Job, f func(c *testCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{
			t: t, net: testnet.New(), jobs: jobs, members: map[string]owner.Member{},
			nodes: map[string]*testNode{}, dead: map[string]bool{},
		}
		for i := range 40 {
			c.startPod(i)
		}
		for _, name := range []string{"a", "b", "c"} {
			c.members[name] = owner.Member{Name: name, Peer: true}
			c.startNode(name)
		}
		c.publishView()
		time.Sleep(25 * time.Second)
		f(c)
		for _, n := range c.all {
			n.stop()
			<-n.done
			if held := n.sink.Held(); len(held) > 0 {
				t.Errorf("%s still holds %v", n.name, held)
			}
		}
		for _, s := range c.pods {
			_ = s.Close()
		}
		synctest.Wait()
	})
}

// startPod starts the server of the i-th pod.
func (c *testCluster) startPod(i int) {
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte("x 1\ny 2\n"))
	})}
	c.pods = append(c.pods, s)
	pool := c.net.Listen(podAddr(i))
	go func() { _ = s.Serve(pool) }()
}

func podAddr(i int) string { return fmt.Sprintf("10.0.0.%d:8080", i+1) }

// podTarget returns the relabelled target of the i-th pod.
func podTarget(i int, extra ...string) telemetry.Target {
	return labels.FromStrings(append([]string{
		"__address__", podAddr(i), "__scheme__", "http", "__metrics_path__", "/metrics",
		"job", "shop/web", "instance", podAddr(i), "pod", fmt.Sprintf("web-%d", i),
	}, extra...)...)
}

// makeJob returns a job whose targets are the given pods, each discovered by three ports.
func makeJob(name string, s *Settings, pods ...int) *Job {
	j := &Job{Name: name, Settings: s}
	for _, i := range pods {
		for port := range 3 {
			j.Targets = append(j.Targets, podTarget(i))
			j.Foreign = append(j.Foreign, owner.DiscoveredKey(labels.FromStrings("__address__", fmt.Sprintf("10.0.0.%d:%d", i+1, port))))
		}
	}
	return j
}

// upTo lists the first n pods.
func upTo(n int) (list []int) {
	for i := range n {
		list = append(list, i)
	}
	return list
}

// startNode runs a node with all jobs and the current View.
func (c *testCluster) startNode(name string) {
	n := &testNode{
		name: name, sink: sinktest.NewRecorder(), registry: prometheus.NewRegistry(),
		view: cell.New(c.currentView(name)), done: make(chan struct{}),
	}
	env := scrape.Config{
		Self: name, View: n.view, Dial: c.net.Dialer("10.0.1.1"), Registry: n.registry,
		SendMessage: func(node string, payload []byte) {
			go func() {
				time.Sleep(messageDelay)
				if to := c.node(node); to != nil {
					to.pools.ReceiveMessage(name, payload)
				}
			}()
		},
		Reaches: func(node string) bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return !c.dead[node] && node != foreignNode
		},
	}
	var err error
	if n.pools, err = New("c", env); err != nil {
		c.t.Fatal(err)
	}
	n.pools.SetSink(n.sink)
	n.pools.SetJobs(c.jobs)
	ctx, cancel := context.WithCancel(c.t.Context())
	n.stop = cancel
	go func() { defer close(n.done); _ = n.pools.Run(ctx) }()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[name] = n
	c.all = append(c.all, n)
}

func (c *testCluster) node(name string) *testNode {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[name]
}

// setJobs replaces the jobs of all nodes.
func (c *testCluster) setJobs(jobs ...*Job) {
	c.jobs = jobs
	for _, n := range c.nodes {
		n.pools.SetJobs(jobs)
	}
}

// currentView returns the View of the current members on the node self.
func (c *testCluster) currentView(self string) owner.View {
	var list []owner.Member
	for _, m := range c.members {
		m.Peer = m.Name != self
		list = append(list, m)
	}
	return owner.NewView(list...)
}

// publishView gives the current View to all nodes.
func (c *testCluster) publishView() {
	for name, n := range c.nodes {
		n.view.Set(c.currentView(name))
	}
}

// join adds a node, effective after leadTime, and waits until then.
func (c *testCluster) join(name string) {
	c.members[name] = owner.Member{Name: name, From: time.Now().Round(0).Add(leadTime)}
	c.startNode(name)
	c.publishView()
	time.Sleep(leadTime)
}

// leave removes a node, effective after leadTime, and then stops it.
func (c *testCluster) leave(name string) {
	m := c.members[name]
	m.Until = time.Now().Round(0).Add(leadTime)
	c.members[name] = m
	c.publishView()
	time.Sleep(leadTime)
	c.stopNode(name)
}

// stopNode stops a node without changing any View.
func (c *testCluster) stopNode(name string) {
	n := c.node(name)
	c.mu.Lock()
	delete(c.nodes, name)
	c.mu.Unlock()
	n.stop()
	<-n.done
}

// kill stops a node. The others detect that after the given delay.
func (c *testCluster) kill(name string, after time.Duration) {
	died := time.Now().Round(0)
	c.stopNode(name)
	time.Sleep(after)
	c.mu.Lock()
	c.dead[name] = true
	c.mu.Unlock()
	m := c.members[name]
	m.Until = died
	c.members[name] = m
	c.publishView()
}

// A point is a sample as it arrived.
type point struct {
	at    time.Time
	stale bool
	node  string
}

// points returns the received samples of a series of a pod, in time order.
func (c *testCluster) points(pod int, series string) (list []point) {
	for _, n := range c.all {
		for _, p := range n.sink.Points() {
			if strings.Contains(p.Series, fmt.Sprintf("__name__=%q", series)) && strings.Contains(p.Series, fmt.Sprintf("instance=%q", podAddr(pod))) {
				list = append(list, point{time.UnixMilli(p.T), value.IsStaleNaN(p.V), n.name})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b point) int { return a.at.Compare(b.at) })
	return list
}

// expectOnce requires that each slot of the pods between two times was served once, except for up
// to late slots per pod, and that no series was marked stale.
func (c *testCluster) expectOnce(pods []int, from, to time.Time, late int) {
	c.t.Helper()
	for _, i := range pods {
		off, got := 0, map[time.Time]int{}
		for _, p := range c.points(i, "up") {
			if p.stale {
				c.t.Errorf("pod %d: up is marked at %s by %s", i, p.at, p.node)
			}
			got[p.at]++
		}
		key := owner.FinalKey("http://"+podAddr(i)+"/metrics", podTarget(i).DropReserved(func(name string) bool { return strings.HasPrefix(name, "__") }))
		for s := owner.NextSlot(key, interval, from); s.Before(to); s = s.Add(interval) {
			if n := got[s.Local()]; n != 1 {
				off++
				if n > 1 || off > late {
					c.t.Errorf("pod %d: slot %s was served %d times", i, s, n)
				}
			}
		}
		for _, series := range []string{"x", "y"} {
			if n := len(c.markers(i, series)); n > 0 {
				c.t.Errorf("pod %d: %s has %d markers", i, series, n)
			}
		}
	}
}

// markers returns the markers of a series of a pod.
func (c *testCluster) markers(pod int, series string) []point {
	return slices.DeleteFunc(c.points(pod, series), func(p point) bool { return !p.stale })
}

// sumMetric returns the sum of a metric over all nodes, including stopped ones.
func (c *testCluster) sumMetric(name string) (sum float64) {
	c.t.Helper()
	for _, n := range c.all {
		families, err := n.registry.Gather()
		if err != nil {
			c.t.Fatal(err)
		}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if f.GetName() == name {
					sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
				}
			}
		}
	}
	return sum
}

// owners returns the owner of the next slot of each target, and checks that all nodes agree.
func (c *testCluster) owners() map[string]string {
	out := map[string]string{}
	for name, n := range c.nodes {
		for _, t := range n.pools.Targets() {
			m, _ := t.Owner(n.view.Load(), owner.NextSlot(t.Key, t.Interval, time.Now().Round(0)))
			if before, ok := out[t.URL]; ok && before != m.Name {
				c.t.Errorf("%s: node %s has the owner %s, another node %s", t.URL, name, m.Name, before)
			}
			out[t.URL] = m.Name
		}
	}
	return maps.Clone(out)
}
