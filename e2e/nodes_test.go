package e2e

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	// clusterTargets is the number of targets that a cluster shares.
	clusterTargets = 120

	// leadTime is how far ahead nodes announce a join or leave.
	leadTime = 5 * time.Second
)

// A cluster is a fixture in which several nodes share the targets. Each node sends its name in a
// header of its scrapes.
type cluster struct {
	*fixture
	nodes map[string]*divvy
	addrs []string     // of all nodes, running or not
	net   *testNetwork // nil: loopback

	// Paused nodes have discarded this many scrapes before pausedBefore.
	discarded int
}

// newCluster prepares a fixture on loopback for that many nodes.
func newCluster(t *testing.T, nodes int) *cluster {
	t.Helper()
	c := &cluster{fixture: newFixture(t, clusterFleet), nodes: map[string]*divvy{}}
	paceStart(nodes)
	for i := range nodes {
		c.addrs = append(c.addrs, fmt.Sprintf("%s:%d", c.host, 22345+i))
	}
	return c
}

// newClusterIn prepares a fixture in a network.
func newClusterIn(t *testing.T, n *testNetwork, nodes int) *cluster {
	t.Helper()
	c := &cluster{fixture: openFixture(t, clusterFleet, n.addr(-1)), nodes: map[string]*divvy{}, net: n}
	paceStart(nodes)
	for i := range nodes {
		c.addrs = append(c.addrs, n.addr(i)+":22345")
	}
	return c
}

var clusterFleet = testbed.FleetConfig{Targets: clusterTargets, Series: 10}

// indexOf returns the number of a node called a, b, …, z, and then aa, ab, ….
func indexOf(name string) (n int) {
	for _, letter := range name {
		n = 26*n + int(letter-'a') + 1
	}
	return n - 1
}

// nameNodes returns the names of the first n nodes, sorted.
func nameNodes(n int) (names []string) {
	for i := range n {
		if name := string(rune('a' + i%26)); i < 26 {
			names = append(names, name)
		} else {
			names = append(names, string(rune('a'+i/26-1))+name)
		}
	}
	slices.Sort(names)
	return names
}

// node returns the node of that name, a, b, c, …, and prepares it if it is new.
func (c *cluster) node(name string) *divvy {
	c.t.Helper()
	if d := c.nodes[name]; d != nil {
		return d
	}
	dir := c.t.TempDir()
	d := &divvy{fx: c.fixture, dir: dir, storage: filepath.Join(dir, "storage"), addr: c.addrs[indexOf(name)]}
	d.args = []string{
		"--cluster.enabled", "--cluster.node-name=" + name, "--cluster.advertise-address=" + d.addr,
		"--cluster.join-addresses=" + strings.Join(c.addrs, ","),
	}
	d.setSecret(firstSecret)
	d.currentArgs = []string{"--cluster.balance=advise"} // these tests account for every move
	d.env = []string{"NODE=" + name}
	if c.net != nil {
		d.wrap = []string{"ip", "netns", "exec", c.net.namespace(int(name[0] - 'a'))}
	}
	d.configure(c.formatTimedConfig(slotInterval, slotInterval-slotLate, `  http_headers = {"`+testbed.NodeHeader+`" = [sys.env("NODE")]}
  clustering {
    enabled = true
  }
`, c.formatEndpoint(29009, "")))
	c.nodes[name] = d
	return d
}

// start starts the named nodes that have never run, and waits until all named nodes converge. The
// first node of a new cluster starts alone.
func (c *cluster) start(names ...string) {
	c.t.Helper()
	if len(c.nodes) == 0 {
		c.node(names[0]).start()
	}
	var fresh []*divvy
	for _, name := range names {
		if d := c.node(name); d.cmd == nil {
			d.launch()
			fresh = append(fresh, d)
		}
	}
	for _, d := range fresh {
		d.awaitReady()
	}
	c.waitUntil(leadTime, "all nodes take part", func() bool { return c.hasConverged(names...) })
}

// startCluster returns a cluster on loopback that has served for an interval, and the time at which
// it converged.
func startCluster(t *testing.T, names ...string) (*cluster, time.Time) {
	t.Helper()
	t.Parallel()
	c := newCluster(t, len(names))
	return c, c.startAndWarmUp(names...)
}

// startAndWarmUp starts the nodes and lets them serve for an interval. It returns the time at which
// they converged.
func (c *cluster) startAndWarmUp(names ...string) (from time.Time) {
	c.t.Helper()
	c.start(names...)
	from = time.Now()
	c.wait(slotInterval + slotLate)
	return from
}

// hasConverged reports whether each named node lists exactly the named nodes as participants.
func (c *cluster) hasConverged(names ...string) bool {
	for _, name := range names {
		if !slices.Equal(c.node(name).listParticipants(), names) {
			return false
		}
	}
	return true
}

// listParticipants returns the sorted names of the participants, according to d.
func (d *divvy) listParticipants() (names []string) {
	var list []struct{ Name, State string }
	_, body := d.get("/api/v0/web/peers")
	if err := json.Unmarshal([]byte(body), &list); err != nil {
		return nil
	}
	for _, p := range list {
		if p.State == "participant" {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	return names
}

// listPeers returns the name and state of each node that d shows, its own name
// with a star.
func (d *divvy) listPeers() (lines []string) {
	d.fx.t.Helper()
	var list []struct {
		Name, Addr, State string
		IsSelf            bool
	}
	_, body := d.get("/api/v0/web/peers")
	if err := json.Unmarshal([]byte(body), &list); err != nil {
		d.fx.t.Fatalf("%v: %s", err, body)
	}
	for _, p := range list {
		if _, err := netip.ParseAddrPort(p.Addr); err != nil {
			d.fx.t.Errorf("peer %s has no address: %v", p.Name, err)
		}
		if p.IsSelf {
			p.Name += "*"
		}
		lines = append(lines, p.Name+" "+p.State)
	}
	return lines
}

// partitionNetwork cuts links, given as pairs of sender and destination, for the duration of
// -split.
func (c *cluster) partitionNetwork(cuts ...[2]int) (at, restored time.Time) {
	c.t.Helper()
	at = time.Now()
	for _, cut := range cuts {
		c.net.cutLink(cut[0], cut[1])
	}
	c.wait(*split)
	restored = time.Now()
	for _, cut := range cuts {
		c.net.restoreLink(cut[0], cut[1])
	}
	return at, restored
}
