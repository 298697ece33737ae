package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/testbed"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

const (
	// unevenTargets is the number of targets in an unevenCluster. unevenLargest is the number of
	// series of the largest: half of a node's share with five nodes.
	unevenTargets = 300
	unevenLargest = 2000

	// unevenInterval is their scrape interval. It is long enough for a scrape to stay within its
	// slot on a busy machine.
	unevenInterval = 10 * time.Second
)

// An unevenCluster is a cluster whose targets differ in size. Slots are counted by the timestamps
// of received samples, and a node's load by the number of samples it sends.
type unevenCluster struct {
	*cluster
	keys    map[string]owner.Key // of each target, by instance
	backend *arrivalBackend
}

// unevenSize returns how many series the n-th target has: Zipf's law.
func unevenSize(n int) int { return int(unevenLargest / math.Pow(float64(n+1), 0.84)) }

// newUnevenCluster prepares an uneven cluster for that many nodes.
func newUnevenCluster(t *testing.T, nodes int) *unevenCluster {
	t.Helper()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	u := &unevenCluster{cluster: &cluster{fixture: fx, nodes: map[string]*divvy{}}, keys: map[string]owner.Key{}, backend: &arrivalBackend{}}
	for i := range nodes {
		u.addrs = append(u.addrs, fmt.Sprintf("%s:%d", u.host, 22345+i))
	}
	for addr, h := range map[string]http.Handler{":29101": http.HandlerFunc(serveUnevenTarget), ":29010": u.backend} {
		server := u.serve(u.host+addr, h)
		t.Cleanup(func() { server.Close() })
	}
	return u
}

// serveUnevenTarget serves a scrape of the target /t<n>.
func serveUnevenTarget(w http.ResponseWriter, r *http.Request) {
	var n int
	if _, err := fmt.Sscanf(r.URL.Path, "/t%d", &n); err != nil || n < 0 || n >= unevenTargets {
		http.NotFound(w, r)
		return
	}
	var b strings.Builder
	for i := range unevenSize(n) {
		fmt.Fprintf(&b, "part{number=\"%d\"} 1\n", i)
	}
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	io.WriteString(w, b.String())
}

// chooseKeys sets the keys of the targets, and returns the value of their URL parameter salt.
// The keys depend on the address of the fixture, so the ring alone could give these
// nodes equal loads by chance. With the salt, one has at least 1.2 times the mean,
// both by fetch keys and by the keys of older builds.
func (u *unevenCluster) chooseKeys(names []string) string {
	var members []owner.Member
	for _, name := range names {
		members = append(members, owner.Member{Name: name})
	}
	view := owner.NewView(members...)
	isUneven := func(keys []owner.Key) bool {
		loads, total := map[string]int{}, 0
		for n, key := range keys {
			m, _ := view.Owner(key, time.Now())
			loads[m.Name] += unevenSize(n)
			total += unevenSize(n)
		}
		return slices.Max(slices.Collect(maps.Values(loads)))*len(names)*10 >= total*12
	}
	for i := 0; ; i++ {
		salt := fmt.Sprint(i)
		var keys, fetchKeys []owner.Key
		for n := range unevenTargets {
			name := fmt.Sprint("t", n)
			target := labels.FromStrings("__address__", u.host+":29101", "__metrics_path__", "/"+name, "instance", name, "__param_salt", salt)
			u.keys[name] = owner.TargetKey(target)
			keys, fetchKeys = append(keys, u.keys[name]), append(fetchKeys, owner.FetchKey(target))
		}
		if isUneven(keys) && isUneven(fetchKeys) {
			return salt
		}
	}
}

func (u *unevenCluster) configureNodes(names []string) {
	u.t.Helper()
	var targets strings.Builder
	salt := u.chooseKeys(names)
	for n := range unevenTargets {
		fmt.Fprintf(&targets, "    {\"__address__\" = \"%s:29101\", \"__metrics_path__\" = \"/t%d\", \"instance\" = \"t%d\", \"__param_salt\" = %q},\n", u.host, n, n, salt)
	}
	for _, name := range names {
		// Balancing is on by default. make long keeps its period of a minute.
		u.node(name).currentArgs = testenv.Pick([]string{"--cluster.balance-interval=10s"}, nil)
		u.node(name).configure(fmt.Sprintf(`prometheus.scrape "uneven" {
  targets = [
%s  ]
  scrape_interval = "%s"
  scrape_timeout  = "%s"
  forward_to      = [prometheus.remote_write.sink.receiver]

  clustering {
    enabled = true
  }
}

prometheus.remote_write "sink" {
  endpoint {
    url = "http://%s:29010/" + sys.env("NODE")
  }
}
`, targets.String(), unevenInterval, unevenInterval-time.Second, u.host))
	}
}

// membershipTimeout bounds joins, leaves and convergence where their duration is not under test.
const membershipTimeout = 3 * time.Minute

// join starts configured nodes one by one, and returns the time at which all running nodes
// converged.
func (u *unevenCluster) join(names ...string) time.Time {
	u.t.Helper()
	for _, name := range names {
		d := u.node(name)
		d.launch()
		u.waitUntil(membershipTimeout, name+" takes part", func() bool {
			return slices.Contains(d.listParticipants(), name) && u.hasConverged(u.listRunning()...)
		})
	}
	return time.Now()
}

// listRunning returns the names of the nodes whose processes run.
func (u *unevenCluster) listRunning() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(u.nodes)) {
		if d := u.nodes[name]; d.cmd != nil && len(d.exit) == 0 {
			names = append(names, name)
		}
	}
	return names
}

// restart stops a node gracefully, and starts it again with program.
func (u *unevenCluster) restart(name, program string) {
	u.t.Helper()
	u.leave(name)
	u.node(name).program = program
	u.join(name)
}

// leave stops a node with SIGTERM.
func (u *unevenCluster) leave(name string) {
	u.t.Helper()
	u.node(name).signal(syscall.SIGTERM)
	if code := u.node(name).awaitExit(membershipTimeout); code != 0 {
		u.t.Errorf("%s exited with code %d", name, code)
	}
}

// awaitEvenLoad waits until no node has more than 1.05 times the mean.
func (u *unevenCluster) awaitEvenLoad(names ...string) {
	u.t.Helper()
	begin := time.Now()
	u.t.Logf("the loads are %v", u.backend.measureLoads(begin))
	defer func() {
		u.t.Logf("after %s they are %v; %s", time.Since(begin).Round(time.Second), u.backend.measureLoads(time.Now()), u.fetchPauseReason(names...))
	}()
	u.waitUntil(10*time.Minute, "the load is even", func() bool {
		u.wait(time.Second)
		return u.measureImbalance(names...) <= 1.05
	})
}

// waitForEvenLoans waits for loans, and then until the load is even. Without loans it can look even
// for a moment, while targets move to a new node. names must be the same as for configureNodes.
func (u *unevenCluster) waitForEvenLoans(names ...string) {
	u.t.Helper()
	u.waitUntil(10*time.Minute, "there are loans", func() bool {
		u.wait(time.Second)
		return u.countLoans(names...) > 0
	})
	u.awaitEvenLoad(names...)
}

// measureImbalance returns the load of the busiest node divided by the mean.
func (u *unevenCluster) measureImbalance(names ...string) float64 {
	loads := u.backend.measureLoads(time.Now())
	sum := 0
	most := 0
	for _, load := range loads {
		sum, most = sum+load, max(most, load)
	}
	if !slices.Equal(slices.Sorted(maps.Keys(loads)), names) {
		return math.Inf(1) // a node has not sent samples yet, or a stopped node still counts
	}
	return float64(most*len(names)) / float64(sum)
}

// fetchPauseReason returns the reason why the balancer is paused, or "".
func (u *unevenCluster) fetchPauseReason(names ...string) string {
	for _, name := range names {
		var node struct{ Balance *struct{ Paused string } }
		_, text := u.node(name).get("/api/v0/fleet/node")
		if json.Unmarshal([]byte(text), &node) == nil && node.Balance != nil {
			return node.Balance.Paused
		}
	}
	return ""
}

// countLoans returns how many loans nodes have.
func (c *cluster) countLoans(names ...string) (count int) {
	for _, name := range names {
		_, metrics := c.node(name).get("/metrics")
		_, rest, _ := strings.Cut(metrics, "\ndivvy_balance_loans ")
		n := 0
		fmt.Sscan(rest, &n)
		count += n
	}
	return count
}

// checkSlots fails the test unless each completed slot since from was scraped once,
// or never if ours rejects its key. The latest samples have a minute to arrive.
func (u *unevenCluster) checkSlots(from time.Time, ours func(owner.Key) bool) {
	u.t.Helper()
	requireSlotGroup(u.t)
	var c slotCounts
	to := time.Now()
	for end := to.Add(time.Minute); ; u.wait(time.Second) {
		if c = u.countSlots(from, to, ours); len(c.missed) == 0 || time.Now().After(end) {
			break
		}
	}
	u.t.Logf("%d slots: %d missed, %d doubled", c.slots, len(c.missed), len(c.doubled))
	if c.slots == 0 {
		u.t.Error("there are no slots")
	}
	if len(c.missed) > 0 {
		u.t.Errorf("missed: %s", joinFirstFew(c.missed))
	}
	if len(c.doubled) > 0 {
		u.t.Errorf("doubled: %s", joinFirstFew(c.doubled))
		forbidRepeat(u.t)
	}
}

// slotCounts holds the number of slots in a period, and describes the wrong ones.
type slotCounts struct {
	slots           int
	missed, doubled []string
}

// countSlots counts the slots in [from, to].
func (u *unevenCluster) countSlots(from, to time.Time, ours func(owner.Key) bool) (c slotCounts) {
	for name, key := range u.keys {
		sent, want := u.backend.listArrivals(name), 0
		if ours(key) {
			want = 1
		}
		for at := owner.NextSlot(key, unevenInterval, from); !at.Add(unevenInterval).After(to); at = at.Add(unevenInterval) {
			seen := filterArrivals(sent, at, at.Add(unevenInterval))
			c.slots++
			text := fmt.Sprintf("%s at %s by %v", name, at.Format("15:04:05.000"), seen)
			switch {
			case len(seen) < want:
				c.missed = append(c.missed, text)
			case len(seen) > want:
				c.doubled = append(c.doubled, text)
			}
		}
	}
	return c
}

// joinFirstFew joins the first ten elements of list.
func joinFirstFew(list []string) string { return strings.Join(list[:min(len(list), 10)], ", ") }

// anyKey accepts every key.
func anyKey(owner.Key) bool { return true }

// findLongestGap returns the longest gap between two samples of a target that ends after from.
func (u *unevenCluster) findLongestGap(from time.Time) (longest time.Duration, target string) {
	for name := range u.keys {
		sent := u.backend.listArrivals(name)
		for i := 1; i < len(sent); i++ {
			at := sent[i].at
			if d := at.Sub(sent[i-1].at); at.After(from) && d > longest {
				longest, target = d, name
			}
		}
	}
	return longest, target
}

// An arrivalBackend is a remote write receiver that records the sender and size of each scrape.
type arrivalBackend struct {
	mu     sync.Mutex
	series map[string]map[arrival]int // number of exposed series, by instance
}

// An arrival is a scrape that a node has sent.
type arrival struct {
	by string
	at time.Time // of its samples
}

func (a arrival) String() string { return a.by + " " + a.at.Format("15:04:05.000") }

// filterArrivals returns the arrivals in [from, to).
func filterArrivals(list []arrival, from, to time.Time) (some []arrival) {
	for _, a := range list {
		if !a.at.Before(from) && a.at.Before(to) {
			some = append(some, a)
		}
	}
	return some
}

// listArrivals returns the arrivals of a target, the oldest first.
func (b *arrivalBackend) listArrivals(instance string) []arrival {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.SortedFunc(maps.Keys(b.series[instance]), func(a, b arrival) int { return a.at.Compare(b.at) })
}

// measureLoads sums the series of each target's latest complete scrape, by node.
func (b *arrivalBackend) measureLoads(now time.Time) map[string]int {
	b.mu.Lock()
	defer b.mu.Unlock()
	loads := map[string]int{}
	for _, scrapes := range b.series {
		var last arrival
		for a := range scrapes {
			if whole := now.Sub(a.at) > 2*time.Second; whole && a.at.After(last.at) {
				last = a
			}
		}
		if last.by != "" {
			loads[last.by] += scrapes[last]
		}
	}
	return loads
}

// ServeHTTP accepts a remote write request. The path is the name of the sending node.
func (b *arrivalBackend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err == nil {
		body, err = s2.Decode(nil, body)
	}
	var msg prompb.WriteRequest
	if err == nil {
		err = msg.Unmarshal(body)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range msg.Timeseries {
		var name, instance string
		for _, l := range s.Labels {
			switch l.Name {
			case model.MetricNameLabel:
				name = l.Value
			case "instance":
				instance = l.Value
			}
		}
		for _, p := range s.Samples {
			if !value.IsStaleNaN(p.Value) {
				b.recordSample(instance, arrival{r.URL.Path[1:], time.UnixMilli(p.Timestamp)}, name == "part")
			}
		}
	}
	w.WriteHeader(http.StatusNoContent)
}

// recordSample records the scrape of a sample, and counts the sample if the target exposed it. The
// caller must hold mu.
func (b *arrivalBackend) recordSample(instance string, a arrival, isExposed bool) {
	if b.series == nil {
		b.series = map[string]map[arrival]int{}
	}
	if b.series[instance] == nil {
		b.series[instance] = map[arrival]int{}
	}
	if isExposed {
		b.series[instance][a]++
	} else {
		b.series[instance][a] += 0
	}
}
