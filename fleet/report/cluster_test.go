package report

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	component = "prometheus.scrape.x"
	interval  = 5 * time.Second
)

// A testCluster is a set of Reporters that poll each other in memory.
type testCluster struct {
	t     *testing.T
	names []string
	nodes map[string]*testNode
	busy  []string // the result of Config.Busy
}

// A testNode is one node of a testCluster.
type testNode struct {
	*Reporter
	cfg      Config // see applyConfig
	cluster  *testCluster
	name     string
	view     *cell.Cell[owner.View]
	registry *prometheus.Registry

	mu               sync.Mutex
	targets          []status.Target
	discoveredLabels map[owner.Key]telemetry.Labels
	pastScrapes      []status.Scrape // of each target; nil: only its last one
	peers            []fleet.Peer
	node             fleet.Node
	config           string
	stopped          atomic.Bool // it does not respond
	requests         int         // number received
	clustered        bool        // it shares its targets with its peers
	changed          time.Time
}

// newTestCluster returns a cluster in which all nodes serve.
func newTestCluster(t *testing.T, names ...string) *testCluster {
	w := &testCluster{t: t, names: names, nodes: map[string]*testNode{}}
	var members []owner.Member
	for _, name := range names {
		members = append(members, owner.Member{Name: name, From: time.Now().Add(-time.Hour)})
	}
	for _, name := range names {
		h := &testNode{
			cluster: w, name: name, view: cell.New(owner.NewView(members...)),
			node: fleet.Node{Name: name, State: "participant", Stage: "serving"}, config: "same", clustered: true,
		}
		for _, other := range names {
			h.peers = append(h.peers, fleet.Peer{Name: other, Addr: other + ":1", State: "participant", Instance: other + "1", Self: other == name, From: time.Now().Add(-time.Hour)})
		}
		h.cfg = Config{
			Self: name, Cluster: "town", View: h.view,
			Describe: h.describe, ConfigHash: h.configHash, Targets: h.listTargets, TargetSummary: h.targetSummary, Discovered: h.discovered, Origins: h.origins,
			Scrapes: h.scrapes, Peers: h.clonePeers, Ask: h.send, Busy: func(time.Time) []string { return w.busy },
		}
		h.applyConfig()
		w.nodes[name] = h
	}
	return w
}

// applyConfig replaces the Reporter, which must not be running, by one with the current cfg.
func (tn *testNode) applyConfig() {
	tn.registry = prometheus.NewRegistry()
	tn.cfg.Registry = tn.registry
	tn.Reporter = New(tn.cfg)
}

func (tn *testNode) describe() fleet.Node {
	tn.mu.Lock()
	defer tn.mu.Unlock()
	return tn.node
}

func (tn *testNode) configHash() string {
	tn.mu.Lock()
	defer tn.mu.Unlock()
	return tn.config
}

func (tn *testNode) listTargets() []status.Target {
	tn.mu.Lock()
	defer tn.mu.Unlock()
	return slices.Clone(tn.targets)
}

func (tn *testNode) targetSummary() []status.TargetSummary {
	tn.mu.Lock()
	defer tn.mu.Unlock()
	c := status.TargetSummary{Component: component, Clustered: true, Count: len(tn.targets), Interval: interval, Changed: tn.changed}
	for _, t := range tn.targets {
		c.Clustered, c.Digest = t.Clustered, c.Digest.Add(t.Key)
	}
	return []status.TargetSummary{c}
}

func (tn *testNode) clonePeers() []fleet.Peer {
	tn.mu.Lock()
	defer tn.mu.Unlock()
	return slices.Clone(tn.peers)
}

func (tn *testNode) discovered(_ string, key owner.Key) (telemetry.Labels, bool) {
	tn.mu.Lock()
	defer tn.mu.Unlock()
	found, ok := tn.discoveredLabels[key]
	return found, ok
}

func (tn *testNode) origins(_ string, wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	tn.mu.Lock()
	defer tn.mu.Unlock()
	discovered := maps.Clone(tn.discoveredLabels)
	maps.DeleteFunc(discovered, func(key owner.Key, _ telemetry.Labels) bool { return !wanted(key) })
	return discovered
}

func (tn *testNode) scrapes(_ string, key owner.Key) []status.Scrape {
	tn.mu.Lock()
	defer tn.mu.Unlock()
	if tn.pastScrapes != nil {
		return tn.pastScrapes
	}
	for _, t := range tn.targets {
		if t.Key == key && !t.At.IsZero() {
			return []status.Scrape{t.Scrape}
		}
	}
	return nil
}

// send implements Config.Ask. A request takes a millisecond.
func (tn *testNode) send(ctx context.Context, node string, body []byte) ([]byte, error) {
	other := tn.cluster.nodes[node]
	if other == nil {
		return nil, errors.New("connection refused")
	}
	other.mu.Lock()
	stopped := other.stopped.Load()
	other.requests++
	other.mu.Unlock()
	if stopped {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	<-time.After(time.Millisecond)
	return other.Answer(ctx, tn.name, body)
}

// setTargets replaces the node's targets, each given as "host:port label=value …". Owned targets
// get a successful scrape.
func (tn *testNode) setTargets(targets ...string) {
	tn.mu.Lock()
	defer tn.mu.Unlock()
	tn.changed = time.Now()
	tn.targets, tn.discoveredLabels = nil, map[owner.Key]telemetry.Labels{}
	for _, text := range targets {
		words := strings.Fields(text)
		b := labels.NewBuilder(labels.FromStrings("__address__", words[0], "__meta_node", tn.name))
		for _, w := range words[1:] {
			name, value, _ := strings.Cut(w, "=")
			b.Set(name, value)
		}
		discovered := b.Labels()
		key := owner.TargetKey(discovered)
		tn.discoveredLabels[key] = discovered
		url := "http://" + words[0] + "/metrics"
		if sig := discovered.Get("__param_sig"); sig != "" {
			url += "?sig=" + sig
		}
		t := status.Target{
			Component: component, Key: key, Fetch: owner.FetchKey(discovered), Job: "j", URL: url, Interval: interval, Clustered: tn.clustered, Health: status.Unknown,
			Labels: labels.FromStrings("instance", discovered.Get("instance"), "job", "j"),
		}
		if m, ok := t.Owner(tn.view.Load(), time.Now()); !tn.clustered || (ok && m.Name == tn.name) {
			t.Health = status.Up
			t.Scrape = status.Scrape{At: time.Now(), Slot: time.Now(), Duration: time.Millisecond, Bytes: 1000, Samples: 10, Kept: 10}
		}
		tn.targets = append(tn.targets, t)
	}
}

// setTargets replaces the targets of each node with the result of f.
func (tc *testCluster) setTargets(f func(node string) []string) {
	for name, h := range tc.nodes {
		h.setTargets(f(name)...)
	}
}

// run runs all Reporters until stop is called.
func (tc *testCluster) run() (stop func()) {
	ctx, cancel := context.WithCancel(tc.t.Context())
	var wg sync.WaitGroup
	for _, h := range tc.nodes {
		wg.Go(func() { h.Run(ctx) })
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// findCheck returns the check that the status of a node uses, without the cost of a poll.
func (tc *testCluster) findCheck(node string) checkResult {
	if own := tc.nodes[node].lastCheck.Load(); own.scope != watchedPeers {
		return own
	}
	return tc.nodes[tc.names[0]].lastCheck.Load()
}

// coverage returns the coverage of the component that a node reports.
func (tc *testCluster) coverage(node string) fleet.Coverage {
	for _, c := range tc.findCheck(node).coverage {
		if c.Component == component {
			return c
		}
	}
	return fleet.Coverage{}
}

// metric returns a metric of a node.
func (tc *testCluster) metric(node, name string) float64 {
	tc.t.Helper()
	families, err := tc.nodes[node].registry.Gather()
	if err != nil {
		tc.t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	tc.t.Fatalf("there is no %s", name)
	return 0
}

// newAddresses returns n target addresses.
func newAddresses(n int) (list []string) {
	for i := range n {
		list = append(list, fmt.Sprintf("10.0.0.%d:9100", i))
	}
	return list
}

// withLabel appends a label to each target.
func withLabel(targets []string, label string) []string {
	list := make([]string, len(targets))
	for i, t := range targets {
		list[i] = t + " " + label
	}
	return list
}

// changeMember edits the Peer and the Member of one node on all nodes.
func (tc *testCluster) changeMember(name string, peer func(*fleet.Peer), member func(*owner.Member)) {
	var view owner.View // its ring is reused
	for _, h := range tc.nodes {
		h.mu.Lock()
		for i := range h.peers {
			if h.peers[i].Name == name {
				peer(&h.peers[i])
			}
		}
		h.mu.Unlock()
		members := slices.Clone(h.view.Load().Members())
		for i := range members {
			if members[i].Name == name {
				member(&members[i])
			}
		}
		view = view.With(members...)
		h.view.Set(view)
	}
}

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func at(seconds int) time.Time { return noon.Add(time.Duration(seconds) * time.Second) }
