package scrape

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/pprof/profile"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

const (
	interval     = 15 * time.Second
	lead         = 5 * time.Second
	messageDelay = 30 * time.Millisecond
)

// A process is a target that allocates one byte and uses one millisecond of CPU per millisecond.
// The value of a profile therefore equals the time that it covers, which reveals overlaps.
type process struct {
	mu       sync.Mutex
	started  time.Time
	cpu      bool // a CPU profile is in progress
	override http.Handler
	requests []string // URIs
}

func (x *process) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x.mu.Lock()
	override := x.override
	x.requests = append(x.requests, r.URL.RequestURI())
	x.mu.Unlock()
	if override != nil {
		override.ServeHTTP(w, r)
		return
	}
	switch r.URL.Path {
	case "/debug/pprof/allocs", "/debug/pprof/delta_heap":
		_ = x.memoryProfile().WriteUncompressed(w)
	case "/debug/pprof/goroutine":
		_ = newProfile(time.Now(), "goroutine", 7).WriteUncompressed(w)
	case "/debug/pprof/profile":
		x.profileCPU(w, r)
	default:
		http.NotFound(w, r)
	}
}

// profileCPU responds after the requested duration, and rejects concurrent requests.
func (x *process) profileCPU(w http.ResponseWriter, r *http.Request) {
	x.mu.Lock()
	busy := x.cpu
	x.cpu = true
	x.mu.Unlock()
	if busy {
		http.Error(w, "Could not enable CPU profiling: cpu profiling already in use", http.StatusInternalServerError)
		return
	}
	defer func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.cpu = false
	}()
	seconds, _ := strconv.Atoi(r.FormValue("seconds"))
	took := time.Duration(seconds) * time.Second
	select {
	case <-time.After(took):
	case <-r.Context().Done():
		return
	}
	p := newProfile(time.Now(), "cpu", took.Milliseconds())
	p.DurationNanos = took.Nanoseconds()
	_ = p.WriteUncompressed(w)
}

// newProfile returns a profile with one value.
func newProfile(at time.Time, kind string, v int64) *profile.Profile {
	f := &profile.Function{ID: 1, Name: "main.work"}
	l := &profile.Location{ID: 1, Address: 0x10, Line: []profile.Line{{Function: f, Line: 3}}}
	return &profile.Profile{
		SampleType: []*profile.ValueType{{Type: kind, Unit: "count"}}, TimeNanos: at.UnixNano(),
		Sample:   []*profile.Sample{{Location: []*profile.Location{l}, Value: []int64{v}}},
		Location: []*profile.Location{l}, Function: []*profile.Function{f},
	}
}

// memoryProfile returns the allocations since the process started: one byte per millisecond.
func (x *process) memoryProfile() *profile.Profile {
	x.mu.Lock()
	now, started := time.Now(), x.started
	x.mu.Unlock()
	p := newProfile(now, "alloc_objects", 0)
	p.SampleType = append(p.SampleType, &profile.ValueType{Type: "alloc_space", Unit: "bytes"}, &profile.ValueType{Type: "inuse_space", Unit: "bytes"})
	p.Sample[0].Value = []int64{now.Sub(started).Milliseconds(), now.Sub(started).Milliseconds(), 99}
	return p
}

// A receivedProfile is a profile that reached a sink.
type receivedProfile struct {
	node, instance, kind string
	lset                 telemetry.Labels
	id                   string
	at                   time.Time
	value                int64 // of the first type
	duration             time.Duration
	comments             []string
}

// A testCluster is a set of pools that scrape the same processes. The test sets their Views.
type testCluster struct {
	t         *testing.T
	net       *testnet.Net
	hosts     []string
	processes map[string]*process
	nodes     map[string]*testNode // running nodes
	members   map[string]owner.Member
	all       []*testNode
	configure func(*Config)
	servers   []*http.Server

	mu           sync.Mutex
	received     []receivedProfile
	dead         map[string]bool // nodes whose crash has been detected
	dropMessages bool
	sinkErr      error     // returned by the sinks
	stallUntil   time.Time // the sinks block until then
}

// A testNode is one node's pool.
type testNode struct {
	name     string
	cluster  *testCluster
	pool     *Pool
	view     *cell.Cell[owner.View]
	registry *prometheus.Registry
	stop     context.CancelFunc
	done     chan struct{}
	crashed  bool
}

// Append decodes and records the profiles.
func (n *testNode) Append(_ context.Context, list []profiles.Profile) error {
	tc := n.cluster
	tc.mu.Lock()
	stall := tc.stallUntil
	tc.mu.Unlock()
	advanceTime(time.Until(stall))
	tc.mu.Lock()
	defer tc.mu.Unlock()
	if tc.sinkErr != nil || n.crashed {
		return tc.sinkErr
	}
	for _, x := range list {
		got, err := profile.Parse(bytes.NewReader(x.Raw))
		if err != nil {
			tc.t.Errorf("%s pushed: %v", x.Labels, err)
			continue
		}
		u := receivedProfile{
			node: n.name, instance: x.Labels.Get("instance"), kind: x.Labels.Get("__name__"), lset: x.Labels, id: x.ID,
			at: time.Unix(0, got.TimeNanos), duration: time.Duration(got.DurationNanos), comments: got.Comments,
		}
		for _, s := range got.Sample {
			u.value += s.Value[0]
		}
		tc.received = append(tc.received, u)
	}
	return nil
}

// profileTypes returns the types that the tests scrape.
func profileTypes() []Type {
	return []Type{
		{Name: "memory", Path: "/debug/pprof/allocs"},
		{Name: "goroutine", Path: "/debug/pprof/goroutine"},
		{Name: "process_cpu", Path: "/debug/pprof/profile", Lasts: true},
	}
}

// runCluster calls f in a synctest bubble with a stable cluster of the nodes a, b and c, and n
// targets.
func runCluster(t *testing.T, n int, f func(tc *testCluster)) {
	t.Helper()
	runClusterWith(t, n, nil, f)
}

// runClusterWith is like runCluster, and applies configure to each node's Config.
func runClusterWith(t *testing.T, n int, configure func(*Config), f func(tc *testCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		tc := &testCluster{
			t: t, net: testnet.New(), processes: map[string]*process{}, nodes: map[string]*testNode{},
			members: map[string]owner.Member{}, dead: map[string]bool{}, configure: configure,
		}
		for i := range n {
			host := fmt.Sprintf("10.0.%d.%d:80", i/250, i%250+1)
			tc.hosts = append(tc.hosts, host)
			tc.startProcess(host)
		}
		for _, name := range []string{"a", "b", "c"} {
			tc.members[name] = owner.Member{Name: name}
			tc.startNode(name)
		}
		tc.publishView()
		time.Sleep(40 * time.Second)
		f(tc)
		for _, name := range slices.Collect(maps.Keys(tc.nodes)) {
			tc.stopAndWait(name)
		}
		for _, s := range tc.servers {
			_ = s.Close()
		}
		advanceTime(time.Minute) // let running handlers finish
	})
}

func (tc *testCluster) startProcess(host string) {
	x := &process{started: time.Now()}
	tc.processes[host] = x
	server := &http.Server{Handler: x}
	l := tc.net.Listen(host)
	go func() { _ = server.Serve(l) }()
	tc.servers = append(tc.servers, server)
}

// advanceTime advances the fake clock of the bubble.
func advanceTime(d time.Duration) { time.Sleep(d) }

func (tc *testCluster) targets() (list []telemetry.Target) {
	for _, h := range tc.hosts {
		list = append(list, labels.FromStrings("__address__", h))
	}
	return list
}

// startNode runs a pool with all targets and the current View.
func (tc *testCluster) startNode(name string) {
	n := &testNode{
		name: name, cluster: tc, registry: prometheus.NewRegistry(), view: cell.New(tc.currentView()), done: make(chan struct{}),
	}
	cfg := Config{
		JobName: "test", Interval: interval, Timeout: 18 * time.Second, Scheme: "http", Types: profileTypes(),
		HTTP: config.HTTPClientConfig{FollowRedirects: true, EnableHTTP2: true},
		Self: name, View: n.view, Registry: n.registry, Dial: tc.net.Dialer("10.1.0.1"),
		SendMessage: func(node string, message []byte) {
			go func() {
				time.Sleep(messageDelay)
				tc.mu.Lock()
				to, drop := tc.findNode(node), tc.dropMessages
				tc.mu.Unlock()
				if to != nil && !to.crashed && !drop {
					to.pool.ReceiveMessage(name, message)
				}
			}()
		},
		Reaches: func(node string) bool {
			tc.mu.Lock()
			defer tc.mu.Unlock()
			return !tc.dead[node]
		},
	}
	if tc.configure != nil {
		tc.configure(&cfg)
	}
	var err error
	if n.pool, err = New(cfg); err != nil {
		tc.t.Fatal(err)
	}
	n.pool.SetSink(n)
	n.pool.SetTargets(tc.targets())
	ctx, cancel := context.WithCancel(context.Background())
	n.stop = cancel
	go func() { defer close(n.done); _ = n.pool.Run(ctx) }()
	tc.mu.Lock()
	defer tc.mu.Unlock()
	tc.nodes[name] = n
	tc.all = append(tc.all, n)
}

// findNode returns the newest node with that name, which may be stopping. The caller must hold mu.
func (tc *testCluster) findNode(name string) (n *testNode) {
	for _, x := range tc.all {
		if x.name == name {
			n = x
		}
	}
	return n
}

func (tc *testCluster) currentView() owner.View {
	return owner.NewView(slices.Collect(maps.Values(tc.members))...)
}

// publishView sets the current View on the named nodes, or on all nodes.
func (tc *testCluster) publishView(names ...string) {
	for name, n := range tc.nodes {
		if len(names) == 0 || slices.Contains(names, name) {
			n.view.Set(tc.currentView())
		}
	}
}

// join adds a node and waits for the effective time of the change.
func (tc *testCluster) join(name string) {
	tc.members[name] = owner.Member{Name: name, From: time.Now().Round(0).Add(lead)}
	tc.startNode(name)
	tc.publishView()
	time.Sleep(lead)
}

// leave removes a node and stops it at the effective time of the change. It does not wait for the
// profiles in flight.
func (tc *testCluster) leave(name string) {
	m := tc.members[name]
	m.Until = time.Now().Round(0).Add(lead)
	tc.members[name] = m
	tc.publishView()
	time.Sleep(lead)
	tc.stop(name)
}

// stop starts the shutdown of a node, which ends when its profiles do.
func (tc *testCluster) stop(name string) {
	tc.mu.Lock()
	n := tc.nodes[name]
	delete(tc.nodes, name)
	tc.mu.Unlock()
	n.stop()
}

// stopAndWait stops a node and waits for it, without changing the View.
func (tc *testCluster) stopAndWait(name string) {
	tc.mu.Lock()
	n := tc.nodes[name]
	delete(tc.nodes, name)
	tc.mu.Unlock()
	n.stop()
	<-n.done
}

// crash stops a node and aborts its requests. The other nodes detect the crash after the given
// delay.
func (tc *testCluster) crash(name string, after time.Duration) {
	died := time.Now().Round(0)
	tc.mu.Lock()
	n := tc.nodes[name]
	delete(tc.nodes, name)
	n.crashed = true
	tc.mu.Unlock()
	n.pool.cancelRequests()
	n.stop()
	<-n.done
	time.Sleep(after)
	tc.mu.Lock()
	tc.dead[name] = true
	tc.mu.Unlock()
	m := tc.members[name]
	m.Until = died
	tc.members[name] = m
	tc.publishView()
}

// ownerOf returns the owner of the next slot of a host.
func (tc *testCluster) ownerOf(host string) string {
	key := owner.TargetKey(labels.FromStrings("__address__", host))
	m, _ := tc.currentView().Owner(key, owner.NextSlot(key, interval, time.Now().Round(0)))
	return m.Name
}

// profilesOf returns the received profiles of one type and host, sorted by time.
func (tc *testCluster) profilesOf(host, kind string) (list []receivedProfile) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	for _, u := range tc.received {
		if u.instance == host && u.kind == kind {
			list = append(list, u)
		}
	}
	slices.SortStableFunc(list, func(x, y receivedProfile) int { return x.at.Compare(y.at) })
	return list
}

// sumMetric returns the sum of a metric over all nodes, including stopped ones.
func (tc *testCluster) sumMetric(name string) (sum float64) {
	for _, n := range tc.all {
		families, err := n.registry.Gather()
		if err != nil {
			tc.t.Fatal(err)
		}
		for _, f := range families {
			for _, m := range f.Metric {
				if f.GetName() == name {
					sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
				}
			}
		}
	}
	return sum
}

// checkComplete checks that the profiles of all hosts between two times arrived exactly once: one
// per type and slot, with unique IDs, and with deltas that have no gaps or overlaps. The hosts in
// gaps may have a gap in their deltas.
func (tc *testCluster) checkComplete(from, to time.Time, gaps map[string]bool) {
	tc.t.Helper()
	ids := map[string]bool{}
	for _, h := range tc.hosts {
		slots := 0
		key := owner.TargetKey(labels.FromStrings("__address__", h))
		for at := owner.NextSlot(key, interval, from); at.Before(to); at = at.Add(interval) {
			slots++
		}
		for _, kind := range []string{"goroutine", "process_cpu", "memory"} {
			list := tc.profilesOf(h, kind)
			n, holes := 0, 0
			for i, u := range list {
				if ids[u.id] {
					tc.t.Errorf("%s %s: %s came twice", h, kind, u.id)
				}
				ids[u.id] = true
				begun := u.at
				if kind == "process_cpu" {
					begun = u.at.Add(-u.duration)
				}
				if slot := owner.Slot(key, interval, begun); slot.After(from) && slot.Before(to) {
					n++
				}
				if kind != "memory" || i == 0 {
					continue
				}
				if u.value != u.duration.Milliseconds() {
					tc.t.Errorf("%s: a delta of %d in %s", h, u.value, u.duration)
				}
				switch gap := u.at.Add(-u.duration).Sub(list[i-1].at); {
				case gap < 0:
					tc.t.Errorf("%s: %s are counted twice before %s, by %s and %s", h, -gap, u.at, list[i-1].node, u.node)
				case gap > 0:
					holes++
					if !gaps[h] || len(u.comments) == 0 || !strings.Contains(u.comments[0], "no delta before this one") {
						tc.t.Errorf("%s: a gap of %s before %s, from %s to %s, comments %q", h, gap, u.at, list[i-1].node, u.node, u.comments)
					}
				}
			}
			if n != slots-holes {
				tc.t.Errorf("%s %s: %d profiles in %d slots", h, kind, n, slots)
			}
		}
	}
}
