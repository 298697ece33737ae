package remotewrite

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/telemetry"
)

var clusterTenants = []string{"", "a", "throttled"}

// A tenantCluster is a set of Writers with one receiver. It must be used in a synctest bubble.
type tenantCluster struct {
	t      *testing.T
	rcv    *receiver
	store  *tenantStore
	view   *cell.Cell[owner.View]
	rounds int

	dial            httpsend.DialFunc // of the nodes that start next
	callDelay       time.Duration     // of each call to a peer; set before a node starts
	rejectsBacklogs atomic.Bool
	messages        atomic.Int64

	mu    sync.Mutex
	nodes map[string]*Writer
}

func newTenantCluster(t *testing.T) *tenantCluster {
	rcv := newReceiver(t)
	return &tenantCluster{t: t, rcv: rcv, dial: rcv.dial, store: newTenantStore(rcv), view: cell.New(owner.NewView()), nodes: map[string]*Writer{}}
}

func (c *tenantCluster) find(name string) *Writer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[name]
}

func (c *tenantCluster) listNames() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.nodes))
}

// setNode adds a node, or removes it if w is nil.
func (c *tenantCluster) setNode(name string, w *Writer) {
	c.mu.Lock()
	c.nodes[name] = w
	if w == nil {
		delete(c.nodes, name)
	}
	c.mu.Unlock()

	var members []owner.Member
	for _, name := range c.listNames() {
		members = append(members, owner.Member{Name: name})
	}
	c.view.Set(owner.NewView(members...))
}

func (c *tenantCluster) start(name string, disk *vfs.Mem) *rig {
	cluster := &writer.Cluster{
		Self:            name,
		View:            c.view,
		HandoverTimeout: time.Minute,
		Peers: func() []string {
			return slices.DeleteFunc(c.listNames(), func(other string) bool { return other == name })
		},
		Send: func(to string, message []byte) {
			c.messages.Add(1)
			if w := c.find(to); w != nil {
				time.AfterFunc(5*time.Millisecond, func() { w.ReceiveMessage(name, message) })
			}
		},
		Call: func(ctx context.Context, to string, request []byte) error {
			time.Sleep(c.callDelay)
			if w := c.find(to); w != nil && !c.rejectsBacklogs.Load() {
				return w.ReceiveBacklog(ctx, request)
			}
			return errors.New("no such node")
		},
	}

	g := &rig{t: c.t, rcv: c.rcv, disk: disk}
	g.cfg = Config{
		Endpoints: []Endpoint{{Name: "out", URL: c.rcv.url, Window: time.Hour, Queue: Queue{Retry429: true}}},
		Dir:       "log",
		FS:        disk,
		Drain:     10 * time.Second,
		Dial:      c.dial,
		Cluster:   cluster,
	}
	g.start()
	c.setNode(name, g.Writer)
	return g
}

func (c *tenantCluster) stop(g *rig) {
	c.setNode(g.cfg.Cluster.Self, nil)
	g.stop()
}

// collect makes a node append a round every five seconds.
func (c *tenantCluster) collect(g *rig, rounds int) {
	for range rounds {
		advance(5 * time.Second)
		g.appendRound(c.rounds, 3, clusterTenants...)
		c.rounds++
	}
	advance(time.Second)
}

func TestTenantsStayInOrderThroughOutageReloadRestartAndHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTenantCluster(t)
		defer c.rcv.close()

		a := c.start("a", vfs.NewMem())
		c.collect(a, 2)
		c.store.setFault("throttled", failWith(429))
		c.collect(a, 4)
		c.store.setFault(everyTenant, failWith(503))
		c.collect(a, 4)

		a.cfg.Endpoints[0].Timeout = time.Minute
		if err := a.Update(a.cfg); err != nil {
			t.Fatal(err)
		}
		c.collect(a, 2)

		c.stop(a)
		a = c.start("a", a.disk)
		c.collect(a, 2)

		b := c.start("b", vfs.NewMem())
		c.collect(b, 4)
		c.stop(a)
		if s := a.Status()[0]; s.Backlog > 0 || s.HandedOver == 0 {
			t.Errorf("a keeps %d samples, and has handed over %d", s.Backlog, s.HandedOver)
		}
		c.collect(b, 2)

		c.stop(b)
		b = c.start("b", b.disk)
		defer c.stop(b)
		c.store.setFault(everyTenant, nil)
		c.collect(b, 4)
		advance(6 * time.Second)
		c.store.check(t, 3, c.rounds, "", "a")

		c.store.setFault("throttled", nil)
		c.collect(b, 2)
		advance(2 * time.Minute)
		c.store.check(t, 3, c.rounds, clusterTenants...)

		for _, dir := range []string{"log/tenants.v1/out.guests", "log/tenants.v1/out.tenants"} {
			if left, _ := b.disk.List(dir); len(left) > 0 {
				t.Errorf("%s still has %q", dir, left)
			}
		}
	})
}

// The new owner of the series is never throttled, so only its peer can make it wait.
func TestOnlyAThrottledTenantWaitsForItsBacklogOnAPeer(t *testing.T) {
	for _, handsOver := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newTenantCluster(t)
			defer c.rcv.close()

			a := c.start("a", vfs.NewMem())
			c.store.setFault("throttled", failWith(429, "Retry-After", "90"))
			c.collect(a, 4)
			advance(5 * time.Second)
			c.store.setFault("throttled", nil)

			b := c.start("b", vfs.NewMem())
			defer c.stop(b)
			c.collect(b, 4)
			advance(6 * time.Second)
			c.store.check(t, 3, c.rounds, "", "a")

			if handsOver {
				c.stop(a)
			} else {
				defer c.stop(a)
			}
			c.collect(b, 16)
			advance(10 * time.Second)
			c.store.check(t, 3, c.rounds, clusterTenants...)
		})
	}
}

func TestAPeerWithoutTenantsReceivesOnlySamplesWithoutATenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTenantCluster(t)
		defer c.rcv.close()
		c.store.setFault(everyTenant, failWith(503))

		old := c.start("old", vfs.NewMem())
		defer c.stop(old)
		a := c.start("a", vfs.NewMem())
		c.stop(a)

		// An older version has no queue for tenants. This one even takes any key for its only endpoint.
		a.cfg.Cluster.Call = func(ctx context.Context, _ string, request []byte) error {
			return writer.ReceiveBacklog(ctx, request, func(string, bool) *writer.Endpoint { return old.endpoint().Endpoint })
		}
		a.start()
		c.collect(a, 3)
		a.stop()

		c.store.setFault(everyTenant, nil)
		advance(time.Minute)
		c.store.check(t, 3, c.rounds, "")

		a.start()
		advance(time.Minute)
		a.stop()
		c.store.check(t, 3, c.rounds, clusterTenants...)
	})
}

func TestWaitingForFullRequestsCausesNoMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTenantCluster(t)
		defer c.rcv.close()

		a := c.start("a", vfs.NewMem())
		defer c.stop(a)
		b := c.start("b", vfs.NewMem())
		defer c.stop(b)
		c.collect(a, 18)

		before := c.messages.Load()
		c.collect(a, 6)
		advance(6 * time.Second)
		if n := c.messages.Load() - before; n > 0 {
			t.Errorf("%d messages were sent", n)
		}
		c.store.check(t, 3, c.rounds, clusterTenants...)
	})
}

// After a change of the cluster, the head of one node holds back the samples of the others.
func TestAHangingTenantDelaysNoTenantOfAPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTenantCluster(t)
		defer c.rcv.close()
		a, b := c.start("a", vfs.NewMem()), c.start("b", vfs.NewMem())
		defer c.stop(a)
		defer c.stop(b)

		c.store.setFault("hanging", func(w http.ResponseWriter, r request) bool {
			time.Sleep(time.Minute)
			return failWith(504)(w, r)
		})

		const maxAge = 10 // seconds, including the wait for a full request
		for second := range 40 {
			a.appendRound(second, 1, "hanging")
			b.appendRound(second, 1, "healthy")
			advance(time.Second)

			if n := len(c.store.list("healthy")); n < second-maxAge {
				t.Fatalf("%d samples have arrived after %d s", n, second)
			}
		}
	})
}

func TestTenantsOfANodeWithoutARouteAreSentThroughAPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTenantCluster(t)
		defer c.rcv.close()
		b := c.start("b", vfs.NewMem())
		defer c.stop(b)

		c.dial = func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no route to host") }
		a := c.start("a", vfs.NewMem())
		defer c.stop(a)

		const rounds = 8
		for round := range rounds {
			a.appendRound(round, 1, "x", "yy")
			b.appendRound(round, 1, "zzz")
			advance(5 * time.Second)
		}

		advance(2 * time.Second)
		c.store.check(t, 1, rounds, "x", "yy", "zzz")
	})
}

// A gateway denies one node. The peer has a tenant of that node, another one, or none. Once a third
// node joins, the peer has to wait for the older samples of its tenant.
func TestTenantsOfADeniedNodeAreSentThroughAPeer(t *testing.T) {
	f := func(status int, joinSecond int, peerTenant string) {
		t.Run(fmt.Sprint(status, "/", joinSecond, "/", peerTenant), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkDeniedNode(t, status, joinSecond, peerTenant) })
		})
	}

	for _, status := range []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusServiceUnavailable} {
		for _, joinSecond := range []int{-1, 4, 8} {
			f(status, joinSecond, "x")
			f(status, joinSecond, "zzz")
			f(status, joinSecond, "")
		}
	}
}

func checkDeniedNode(t *testing.T, status int, joinSecond int, peerTenant string) {
	c := newTenantCluster(t)
	defer c.rcv.close()
	b := c.start("b", vfs.NewMem())
	defer c.stop(b)

	gateway := newReceiver(t)
	defer gateway.close()
	gateway.setHandler(respondWith(status))
	c.dial = gateway.dial
	a := c.start("a", vfs.NewMem())
	defer c.stop(a)
	advance(time.Minute)

	healthy := b.Resolve(withTenant(peerTenant, seriesLabels(1)), nil)
	countSamples := func(tenant string, series int) int {
		return len(timesBySeries(c.store.list(tenant))[seriesLabels(series).String()])
	}

	const seconds, maxAge, maxRelayedAge = 60, 10, 25
	for second := range seconds {
		if second == joinSecond {
			c.dial = c.rcv.dial
			defer c.stop(c.start("c", vfs.NewMem()))
		}

		// The tenants fail at different times.
		a.appendRound(second, 1, "yy")
		if second >= 2 {
			a.appendRound(second, 1, "x")
		}
		if err := b.Append(&telemetry.Batch{Epoch: b.Epoch(), Samples: []telemetry.Sample{{Handle: healthy, T: int64(second)}}}); err != nil {
			t.Fatal(err)
		}
		advance(time.Second)

		if age := second + 1 - countSamples(peerTenant, 1); age > maxAge {
			t.Fatalf("after %d s the samples of the healthy node are %d s old", second+1, age)
		}
		if age := second + 1 - min(2+countSamples("x", 0), countSamples("yy", 0)); age > maxRelayedAge {
			t.Fatalf("after %d s the samples of the denied node are %d s old", second+1, age)
		}
	}

	advance(maxAge * time.Second)
	c.store.check(t, 1, seconds, "yy")
}

// The successor gets its queue for the tenant only after the last message about the backlog.
func TestATenantWaitsForItsBacklogOnARestartingPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTenantCluster(t)
		defer c.rcv.close()
		a, b := c.start("a", vfs.NewMem()), c.start("b", vfs.NewMem())
		defer c.stop(b)

		c.store.setFault("throttled", failWith(429))
		c.collect(a, 12)
		c.rejectsBacklogs.Store(true)
		c.stop(a)

		c.store.setFault("throttled", nil)
		advance(20 * time.Second)
		c.collect(b, 4)

		defer c.stop(c.start("a", a.disk))
		advance(20 * time.Second)
		c.store.check(t, 3, c.rounds, clusterTenants...)
	})
}

// Only the first round was in a request before the handover.
func TestConflictsOfAHandedOverBacklogAreLostUnlessItWasSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTenantCluster(t)
		defer c.rcv.close()

		a := c.start("a", vfs.NewMem())
		b := c.start("b", vfs.NewMem())
		defer c.stop(b)

		c.store.setFault(everyTenant, failWith(503))
		for round := range 4 {
			a.appendRound(round, 1, "")
			advance(5 * time.Second)
		}
		c.stop(a)

		c.store.setFault(everyTenant, func(w http.ResponseWriter, _ request) bool {
			http.Error(w, "out of order sample", http.StatusBadRequest)
			return true
		})
		advance(time.Minute)

		want := map[string]int64{"http_400": 3, "doubled": 1}
		got := b.endpoint().metrics.readDropped()
		maps.DeleteFunc(got, func(_ string, n int64) bool { return n == 0 })
		if !maps.Equal(got, want) {
			t.Errorf("the rejected samples are %v; want %v", got, want)
		}
	})
}
