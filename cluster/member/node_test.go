package member

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A testNode is a Node with its HTTP server.
type testNode struct {
	*Node
	addr   string
	server *http.Server
	cancel context.CancelFunc
	done   chan struct{}
}

// startNode runs a node on loopback that joins peers.
func startNode(t *testing.T, name string, join ...string) *testNode {
	t.Helper()
	return startNodeWith(t, name, nil, join...)
}

// startNodeWith is like startNode, but applies f to the configuration unless f is nil.
func startNodeWith(t *testing.T, name string, f func(*Config), join ...string) *testNode {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().String()
	cfg := Config{
		Name: name, Cluster: "test", Advertise: netip.MustParseAddrPort(addr), Dir: t.TempDir(),
		Peers: func(context.Context) ([]string, error) { return join, nil },
	}
	if f != nil {
		f(&cfg)
	}
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p := &testNode{Node: n, addr: addr, done: make(chan struct{})}
	p.server = &http.Server{Handler: n.Handler(), Protocols: new(http.Protocols)}
	p.server.Protocols.SetHTTP1(true)
	p.server.Protocols.SetUnencryptedHTTP2(true)
	go p.server.Serve(l)
	var ctx context.Context
	ctx, p.cancel = context.WithCancel(context.Background())
	go func() {
		defer close(p.done)
		n.Run(ctx)
	}()
	t.Cleanup(p.kill)
	n.Ready()
	return p
}

// stop shuts the node down after it has left.
func (n *testNode) stop() {
	n.cancel()
	<-n.done
	n.Close()
	n.server.Close()
}

// kill stops the node without an announcement.
func (n *testNode) kill() {
	n.server.Close()
	n.cancel()
	<-n.done
	n.gossip.list.Shutdown()
	n.client.http.CloseIdleConnections()
}

// waitUntil waits until cond holds.
func waitUntil(t *testing.T, d time.Duration, desc string, cond func() bool) time.Duration {
	t.Helper()
	begin := time.Now()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !cond() {
		if time.Since(begin) > d {
			t.Fatalf("not within %s: %s", d, desc)
		}
		<-tick.C
	}
	return time.Since(begin)
}

// agreeOnSize reports whether all nodes see the same n serving members.
func agreeOnSize(n int, peers ...*testNode) func() bool {
	return func() bool {
		for _, p := range peers {
			if p.View().Load().Size(time.Now()) != n || p.state.currentPulse().Digest != peers[0].state.currentPulse().Digest {
				return false
			}
			for key := range owner.Key(50) {
				key *= 0x9E3779B97F4A7C15
				a, _ := p.View().Load().Owner(key, time.Now())
				b, _ := peers[0].View().Load().Owner(key, time.Now())
				if a.Name != b.Name {
					return false
				}
			}
		}
		return true
	}
}

func TestNodesJoinLeaveAndDie(t *testing.T) {
	if testing.Short() {
		t.Skip("real time")
	}
	a := startNode(t, "a")
	waitUntil(t, 2*time.Second, "a serves alone", agreeOnSize(1, a))
	b := startNode(t, "b", a.addr)
	c := startNode(t, "c", a.addr)
	waitUntil(t, 15*time.Second, "three serve", agreeOnSize(3, a, b, c))

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := b.Leave(ctx); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, time.Second, "two serve after b left", agreeOnSize(2, a, c))
	b.kill()

	b = startNode(t, "b", a.addr)
	waitUntil(t, 15*time.Second, "b is back", agreeOnSize(3, a, b, c))
	c.kill()
	took := waitUntil(t, 5*time.Second, "c is known dead", agreeOnSize(2, a, b))
	if took > 2*time.Second {
		t.Errorf("lifelines took %s to detect a death", took)
	}
	t.Log("death known after", took)
	if s := a.Stage(); s != roster.Serving {
		t.Errorf("a is %s", s)
	}
}
