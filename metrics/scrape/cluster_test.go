package scrape

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A testCluster is a cluster of pools that scrape the same fake targets. The test sets the Views.
type testCluster struct {
	*fakeTargets
	t       *testing.T
	hosts   []string
	nodes   map[string]*poolNode // running nodes
	all     []*poolNode
	members map[string]owner.Member
	dead    map[string]bool // crashed nodes, once detected

	filter func(from, to string, payload []byte) []byte // changes messages in transit; called with mu; nil: none
}

// A poolNode is one node's pool.
type poolNode struct {
	name     string
	pool     *Pool
	sink     *recorder
	view     *cell.Cell[owner.View]
	registry *prometheus.Registry
	stop     context.CancelFunc
	done     chan struct{}
}

const (
	messageDelay = 30 * time.Millisecond
	leadTime     = 5 * time.Second
)

// advance lets time pass in the bubble.
func (c *testCluster) advance(d time.Duration) { time.Sleep(d) }

// runCluster calls f in a bubble with three settled nodes, a, b and c, and n targets
// h0:80, h1:80, … with the series x and y.
func runCluster(t *testing.T, n int, f func(c *testCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{fakeTargets: newFakeTargets(t), t: t, nodes: map[string]*poolNode{}, members: map[string]owner.Member{}, dead: map[string]bool{}}
		for i := range n {
			c.hosts = append(c.hosts, fmt.Sprintf("h%d:80", i))
			c.serveText(c.hosts[i], "x 1\ny 2\n")
		}
		for _, name := range []string{"a", "b", "c"} {
			c.members[name] = owner.Member{Name: name}
			c.startNode(name)
		}
		c.publishView()
		time.Sleep(25 * time.Second)
		f(c)
		for _, p := range c.all {
			p.stop()
			<-p.done
			for _, fault := range p.sink.faults {
				t.Error(fault)
			}
			if held := p.sink.heldSeries(); len(held) > 0 {
				t.Errorf("%s still holds %v", p.name, held)
			}
		}
	})
}

// startNode runs a pool with all targets and the current View.
func (c *testCluster) startNode(name string) { c.startWith(name, c.hosts) }

// startWith runs a pool that lists only the given hosts.
func (c *testCluster) startWith(name string, hosts []string) {
	p := &poolNode{
		name: name, sink: newRecorder(), registry: prometheus.NewRegistry(),
		view: cell.New(c.currentView()), done: make(chan struct{}),
	}
	cfg := defaultConfig()
	cfg.Self = name
	cfg.View = p.view
	cfg.Dial = c.dial
	cfg.Registry = p.registry
	cfg.SendMessage = func(node string, payload []byte) {
		go func() {
			time.Sleep(messageDelay)
			if to := c.node(node); to != nil {
				to.pool.ReceiveMessage(name, c.applyFilter(name, node, payload))
			}
		}()
	}
	cfg.Reaches = func(node string) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return !c.dead[node]
	}
	var err error
	if p.pool, err = New(cfg); err != nil {
		c.t.Fatal(err)
	}
	p.pool.SetSink(p.sink)
	p.pool.SetTargets(makeTargets(hosts...))
	ctx, cancel := context.WithCancel(c.t.Context())
	p.stop = cancel
	go func() { defer close(p.done); _ = p.pool.Run(ctx) }()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[name] = p
	c.all = append(c.all, p)
}

// applyFilter returns a message as its receiver gets it.
func (c *testCluster) applyFilter(from, to string, payload []byte) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.filter == nil {
		return payload
	}
	return c.filter(from, to, payload)
}

func (c *testCluster) node(name string) *poolNode {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[name]
}

// currentView returns the View of the current members.
func (c *testCluster) currentView() owner.View {
	return owner.NewView(slices.Collect(maps.Values(c.members))...)
}

// publishView gives the current View to the named nodes, or to all.
func (c *testCluster) publishView(names ...string) {
	for name, p := range c.nodes {
		if len(names) == 0 || slices.Contains(names, name) {
			p.view.Set(c.currentView())
		}
	}
}

// join adds a node, effective after leadTime, and waits until then.
func (c *testCluster) join(name string) time.Time {
	from := time.Now().Round(0).Add(leadTime)
	c.members[name] = owner.Member{Name: name, From: from}
	c.startNode(name)
	c.publishView()
	time.Sleep(leadTime)
	return from
}

// leave removes a node, effective after leadTime, and then stops it.
func (c *testCluster) leave(name string) time.Time {
	m := c.members[name]
	m.Until = time.Now().Round(0).Add(leadTime)
	c.members[name] = m
	c.publishView()
	time.Sleep(leadTime)
	c.kill(name)
	return m.Until
}

// kill stops a node without changing any View.
func (c *testCluster) kill(name string) {
	p := c.node(name)
	c.mu.Lock()
	delete(c.nodes, name)
	c.mu.Unlock()
	p.stop()
	<-p.done
}

// crash kills a node. The others detect that after the given delay.
func (c *testCluster) crash(name string, after time.Duration) {
	died := time.Now().Round(0)
	c.kill(name)
	time.Sleep(after)
	c.mu.Lock()
	c.dead[name] = true
	c.mu.Unlock()
	m := c.members[name]
	m.Until = died
	c.members[name] = m
	c.publishView()
}

// nextOwner returns the owner of the next slot of a host.
func (c *testCluster) nextOwner(host string) string {
	key := owner.TargetKey(makeTargets(host)[0])
	m, _ := c.currentView().Owner(key, owner.NextSlot(key, 10*time.Second, time.Now().Round(0)))
	return m.Name
}

// failHost makes a host respond with status 502.
func (c *testCluster) failHost(host string) {
	c.serve(host, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
}

// A point is a sample as it arrived.
type point struct {
	ms    int64
	value string
	node  string
}

func (p point) String() string { return fmt.Sprintf("%s at %d by %s", p.value, p.ms, p.node) }

// points returns the received samples of a series of a host, in time order.
func (c *testCluster) points(host, series string) []point {
	var list []point
	prefix := fmt.Sprintf("{__name__=%q, instance=%q, ", series, host)
	for _, p := range c.all {
		p.sink.mu.Lock()
		for _, rec := range p.sink.batches {
			for _, l := range rec.lines {
				if strings.HasPrefix(l, prefix) {
					f := strings.Fields(l)
					ms, _ := strconv.ParseInt(strings.TrimPrefix(f[len(f)-1], "@"), 10, 64)
					list = append(list, point{ms: ms, value: f[len(f)-2], node: p.name})
				}
			}
		}
		p.sink.mu.Unlock()
	}
	slices.SortStableFunc(list, func(a, b point) int { return int(a.ms - b.ms) })
	return list
}

// markers returns the markers of a series of a host.
func (c *testCluster) markers(host, series string) []point {
	return slices.DeleteFunc(c.points(host, series), func(p point) bool { return p.value != "stale" })
}

// expectEverySlotOnce requires a sample of up for each slot of each host
// between two times, and no marker.
func (c *testCluster) expectEverySlotOnce(from, to time.Time) {
	c.t.Helper()
	for _, host := range c.hosts {
		key := owner.TargetKey(makeTargets(host)[0])
		got := map[int64]int{}
		for _, p := range c.points(host, "up") {
			got[p.ms]++
		}
		for s := owner.NextSlot(key, 10*time.Second, from); s.Before(to); s = s.Add(10 * time.Second) {
			if n := got[s.UnixMilli()]; n != 1 {
				c.t.Errorf("%s: slot %s served %d times", host, s, n)
			}
		}
	}
	c.expectNoMarkers()
}

func (c *testCluster) expectNoMarkers() {
	c.t.Helper()
	for _, host := range c.hosts {
		for _, series := range []string{"x", "y", "up"} {
			if m := c.markers(host, series); len(m) > 0 {
				c.t.Errorf("%s: %s is marked: %v", host, series, m)
			}
		}
	}
}

// sumMetric returns the sum of a metric over all nodes, including stopped ones.
func (c *testCluster) sumMetric(name string) float64 {
	c.t.Helper()
	sum := 0.0
	for _, p := range c.all {
		families, err := p.registry.Gather()
		if err != nil {
			c.t.Fatal(err)
		}
		for _, f := range families {
			if f.GetName() == name {
				sum += f.GetMetric()[0].GetCounter().GetValue() + f.GetMetric()[0].GetGauge().GetValue()
			}
		}
	}
	return sum
}
