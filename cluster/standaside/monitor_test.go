package standaside

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/common/expfmt"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A fakeCluster has nodes that call each other directly. Only the monitor of node a runs.
type fakeCluster struct {
	mu       sync.Mutex
	nodes    []*fakeNode
	requests int
}

type fakeNode struct {
	cluster  *fakeCluster
	name     string
	monitor  *Monitor
	registry *prometheus.Registry

	config    string
	list      List
	failing   []string
	refresh   time.Duration
	contact   roster.Contact
	scrapes   string // one letter for each target: + succeeded, - failed
	connects  bool
	isSilent  bool
	aside     roster.Fault
	refusal   error
	attempted int // connections
}

func (n *fakeNode) lock() func() {
	n.cluster.mu.Lock()
	return n.cluster.mu.Unlock
}

func (n *fakeNode) Self() roster.Entry {
	defer n.lock()()
	return roster.Entry{Aside: n.aside}
}

func (n *fakeNode) PeerNames() (names []string) {
	defer n.lock()()
	for _, p := range n.cluster.nodes {
		if p != n {
			names = append(names, p.name)
		}
	}
	return names
}

func (n *fakeNode) Watched() []string { return n.PeerNames() }

func (n *fakeNode) Contact() roster.Contact {
	defer n.lock()()
	return n.contact
}

func (n *fakeNode) Ask(ctx context.Context, node, _ string, request []byte) ([]byte, error) {
	unlock := n.lock()
	n.cluster.requests++
	peer := n.cluster.nodes[node[0]-'a']
	isSilent := peer.isSilent
	unlock()
	if isSilent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return peer.monitor.Answer(ctx, n.name, request)
}

func (n *fakeNode) StepAside(f roster.Fault) error {
	defer n.lock()()
	if n.refusal == nil {
		n.aside = f
	}
	return n.refusal
}

func (n *fakeNode) Return() {
	defer n.lock()()
	n.aside = roster.NoFault
}

func (n *fakeNode) yieldTargets(yield func(Target, Result) bool) {
	defer n.lock()()
	for i, c := range n.scrapes {
		result := map[rune]Result{'+': Succeeded, '-': Failed}[c]
		if !yield(Target{Component: "scrape", Key: owner.Key(i)}, result) {
			return
		}
	}
}

func (n *fakeNode) connect(context.Context, Target) error {
	defer n.lock()()
	n.attempted++
	if !n.connects {
		return errors.New("connection refused")
	}
	return nil
}

// startCluster returns healthy nodes that have had the same ten targets for an hour.
func startCluster(t *testing.T, mode Mode, size int) *fakeCluster {
	c := &fakeCluster{}
	for i := range size {
		n := &fakeNode{
			cluster: c, name: string(rune('a' + i)), registry: prometheus.NewRegistry(), connects: true,
			list: List{Digest: 1, Count: 10, Changed: time.Now().Add(-time.Hour)}, scrapes: "++++",
		}
		n.monitor = New(Config{
			Mode: mode, Node: n, Targets: n.yieldTargets, Connect: n.connect, Log: slog.New(slog.DiscardHandler), Registry: n.registry,
			Discovery: func() Report {
				defer n.lock()()
				return Report{Config: n.config, Lists: map[string]List{"scrape": n.list}, Failing: n.failing, Refresh: n.refresh}
			},
		})
		c.nodes = append(c.nodes, n)
	}
	go c.nodes[0].monitor.Run(t.Context())
	return c
}

// updateNodes applies f to the nodes with these one-letter names.
func (c *fakeCluster) updateNodes(names string, f func(*fakeNode)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range names {
		f(c.nodes[name-'a'])
	}
}

func (c *fakeCluster) setList(names string, digest owner.SetDigest, count int) {
	c.updateNodes(names, func(n *fakeNode) { n.list = List{Digest: digest, Count: count, Changed: time.Now()} })
}

// checkAfter fails the test unless node a stands aside for that fault after d.
func (c *fakeCluster) checkAfter(t *testing.T, d time.Duration, want roster.Fault) {
	t.Helper()
	synctest.Sleep(d)
	if got := c.nodes[0].Self().Aside; got != want {
		t.Errorf("fault is %s, want %s; %s", got, want, c.nodes[0].monitor.Problem())
	}
}

func TestFaultsAreFoundByComparison(t *testing.T) {
	f := func(name string, want roster.Fault, cause func(c *fakeCluster)) {
		t.Helper()
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, On, 3)
				cause(c)
				c.checkAfter(t, 70*time.Second, want)
			})
		})
	}
	f("most nodes have a newer list", roster.StaleDiscovery, func(c *fakeCluster) { c.setList("bc", 2, 10) })
	f("the list is empty", roster.StaleDiscovery, func(c *fakeCluster) { c.setList("a", 0, 0) })
	f("the list is incomplete", roster.StaleDiscovery, func(c *fakeCluster) { c.setList("a", 2, 6) })
	f("the other lists keep changing", roster.StaleDiscovery, func(c *fakeCluster) {
		for i := range 20 {
			c.setList("bc", owner.SetDigest(2+i), 10)
			time.Sleep(3 * time.Second)
		}
	})
	f("this node is the first to have a new list", roster.NoFault, func(c *fakeCluster) { c.setList("a", 2, 11) })
	f("most nodes have an empty list", roster.NoFault, func(c *fakeCluster) { c.setList("bc", 0, 0) })
	f("every node has another list", roster.NoFault, func(c *fakeCluster) { c.setList("b", 2, 12); c.setList("c", 3, 12) })
	f("the others run another configuration", roster.NoFault, func(c *fakeCluster) {
		c.setList("bc", 2, 12)
		c.updateNodes("bc", func(n *fakeNode) { n.config = "new" })
	})
	fail := func(n *fakeNode) { n.failing = []string{"discovery.http.x"} }
	f("the longer lists come from failing discovery", roster.NoFault, func(c *fakeCluster) { c.setList("a", 2, 6); c.updateNodes("bc", fail) })
	f("a discovery component fails everywhere", roster.StaleDiscovery, func(c *fakeCluster) { c.setList("bc", 2, 12); c.updateNodes("abc", fail) })
	f("this node overtakes the others", roster.NoFault, func(c *fakeCluster) {
		c.setList("a", 2, 6)
		c.checkAfter(t, 70*time.Second, roster.StaleDiscovery)
		c.setList("a", 3, 15)
	})
	f("the list follows 30 s late", roster.NoFault, func(c *fakeCluster) {
		c.setList("bc", 2, 12)
		time.Sleep(30 * time.Second)
		c.setList("a", 2, 12)
	})

	cutOff := func(n *fakeNode) { n.scrapes, n.connects = "--+-", false }
	f("only this node cannot connect", roster.UnreachableTargets, func(c *fakeCluster) { c.updateNodes("a", cutOff) })
	f("no node can connect", roster.NoFault, func(c *fakeCluster) { c.updateNodes("abc", cutOff) })
	f("few scrapes fail", roster.NoFault, func(c *fakeCluster) {
		c.updateNodes("a", func(n *fakeNode) { n.scrapes, n.connects = "-+++", false })
	})

	flap := func(n *fakeNode) { n.contact = roster.Contact{IsFlapping: true, WasInterrupted: true} }
	f("only this node flaps", roster.Flapping, func(c *fakeCluster) { c.updateNodes("a", flap) })
	f("most nodes flap", roster.NoFault, func(c *fakeCluster) { c.updateNodes("ab", flap) })
}

func TestTargetsThatAcceptConnectionsAreNotProbedByPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, On, 3)
		c.updateNodes("a", func(n *fakeNode) { n.scrapes = "----" })
		c.checkAfter(t, time.Minute, roster.NoFault)
		c.updateNodes("abc", func(n *fakeNode) {
			if (n.attempted > 0) != (n.name == "a") {
				t.Errorf("%s has made %d probes", n.name, n.attempted)
			}
		})
	})
}

func TestStaleNodeStaysAsideUntilItsListIsRight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, On, 3)
		c.setList("bc", 2, 12)
		c.checkAfter(t, 3*time.Minute, roster.StaleDiscovery)
		for _, change := range []func(){
			func() { c.updateNodes("a", func(n *fakeNode) { n.config = "new" }) },
			func() { c.setList("a", 3, 11) },
			func() { c.updateNodes("bc", func(n *fakeNode) { n.isSilent = true }) },
		} {
			change()
			c.checkAfter(t, 20*time.Second, roster.StaleDiscovery)
		}
		c.updateNodes("bc", func(n *fakeNode) { n.isSilent = false })
		c.setList("a", 2, 12)
		c.checkAfter(t, 10*time.Second, roster.NoFault)
	})
}

func TestListIsStaleOnlyAfterARefreshHasFailedOrIsOverdue(t *testing.T) {
	f := func(failing []string, healthyFor time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			c := startCluster(t, On, 3)
			c.updateNodes("a", func(n *fakeNode) { n.refresh, n.failing = 2*time.Minute, failing })
			c.setList("bc", 2, 11)

			c.checkAfter(t, healthyFor, roster.NoFault)
			c.checkAfter(t, 30*time.Second, roster.StaleDiscovery)
		})
	}
	f(nil, 2*time.Minute+40*time.Second)
	f([]string{"discovery.http.a"}, 40*time.Second)
}

func TestTimeAsideDoublesAndIsResetByService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, On, 3)
		for i, minutes := range []time.Duration{1, 2, 4, 8, 16, 30, 30, 1} {
			if i == 7 {
				time.Sleep(maxAsideTime)
			}
			c.updateNodes("a", func(n *fakeNode) { n.contact.IsUnreachable = true })
			c.checkAfter(t, 2*time.Second, roster.UnreachableNode)
			c.updateNodes("a", func(n *fakeNode) { n.contact.IsUnreachable = false })
			c.checkAfter(t, minutes*time.Minute-2*time.Second, roster.UnreachableNode)
			c.checkAfter(t, 4*time.Second, roster.NoFault)
		}
	})
}

func TestProblemAndMetricsNameTheFault(t *testing.T) {
	f := func(mode Mode, refusal error, want string, gauges int) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			c := startCluster(t, mode, 3)
			c.updateNodes("a", func(n *fakeNode) { n.refusal = refusal })
			c.setList("bc", 2, 12)
			time.Sleep(2 * time.Minute)
			a := c.nodes[0]
			if got := a.monitor.Problem(); !strings.HasSuffix(got, want) || (got == "") != (want == "") {
				t.Errorf("%s: problem is %q", mode, got)
			}
			text, err := testutil.CollectAndFormat(a.registry, expfmt.TypeTextPlain, "divvy_cluster_node_fault", "divvy_cluster_standing_aside", "divvy_cluster_steps_aside_total")
			if got := strings.Count(string(text), " 1\n"); err != nil || got != gauges {
				t.Errorf("%s: %v\n%s", mode, err, text)
			}
		})
	}
	const stale = "its discovery is stale or incomplete (scrape has 10 targets here, and most nodes have another list with 12)"
	f(On, nil, "stands aside because "+stale+"; it returns when that is over", 3)
	f(On, roster.ErrNotServing, stale, 1)
	f(On, errors.New("no room"), stale+"; it does not step aside because no room", 1)
	f(Advise, nil, stale+"; it does not step aside because --cluster.stand-aside is advise", 1)
	f(Off, nil, "", 0)
}

func TestHealthyNodeSendsOneRequestInFiveSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, On, 25)
		c.checkAfter(t, time.Minute, roster.NoFault)
		c.updateNodes("a", func(n *fakeNode) {
			if c.requests != 12 || n.attempted > 0 {
				t.Errorf("%d requests and %d probes in a minute", c.requests, n.attempted)
			}
		})
	})
}

func TestInvalidRequestsAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startCluster(t, Off, 1).nodes[0].monitor
		for _, body := range []string{"{", `{"probe":[{},{},{},{},{},{},{},{},{}]}`} {
			if _, err := m.Answer(t.Context(), "b", []byte(body)); err == nil {
				t.Errorf("%s is accepted", body)
			}
		}
	})
}

func TestTrialUsesPeerThatListsTheTargets(t *testing.T) {
	state := State{Peers: []string{"b", "c", "d", "e", "f"}, Targets: func(yield func(Target, Result) bool) {
		for i := range 20 {
			if !yield(Target{Component: "scrape", Key: owner.Key(i), Witness: []string{"e", "c"}[i%2]}, Failed) {
				return
			}
		}
	}}
	var d Detector
	now := time.Now()
	d.Record(now, d.Plan(now, state), Report{}, nil)
	c := d.Plan(now, state)
	if c.Probers == 0 || len(c.Probe) != probesPerRound {
		t.Fatalf("the second round is %+v", c)
	}
	for _, target := range c.Probe {
		if target.Witness != c.Peers[0] {
			t.Errorf("%s is asked about a target that only %s lists", c.Peers[0], target.Witness)
		}
	}
}
