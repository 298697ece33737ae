package topology

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

type fakeNode struct {
	topology  *cell.Cell[owner.Topology]
	hasJoined atomic.Bool
}

func (n *fakeNode) SetLocation(string, string) bool { return !n.hasJoined.Load() }
func (n *fakeNode) SetTopology(t owner.Topology)    { n.topology.Set(t) }

func setZone(api *kubefake.Server, host, zone string) {
	api.Set("nodes", &corev1.Node{Name: host, Labels: map[string]string{zoneLabel: zone}})
}

func await(t *testing.T, condition func() bool) {
	t.Helper()
	timeout := time.After(30 * time.Second)
	for tick := time.Tick(10 * time.Millisecond); !condition(); {
		select {
		case <-tick:
		case <-timeout:
			t.Fatal("the condition is never met")
		}
	}
}

// start runs a Watcher on the machine h2 until the test ends, and waits until it is settled.
func start(t *testing.T, api *kubefake.Server, node *fakeNode, flags owner.Location) *Watcher {
	w := New(Config{
		Node: node, Location: flags, Locality: owner.LocalityZone, HostName: "h2", Log: slog.New(slog.DiscardHandler),
		FindAPI: func() (kube.Config, bool) { return kube.Config{Server: api.Config().Host}, true },
	})
	if w.IsSettled() {
		t.Error("the watcher is settled before it has connected")
	}
	var wg sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(func() { cancel(); wg.Wait() })
	wg.Go(func() { w.Run(ctx) })
	await(t, w.IsSettled)
	return w
}

func TestANodeFindsItsLocation(t *testing.T) {
	f := func(flags, want owner.Location, prepare func(*kubefake.Server, *fakeNode), problem string) {
		t.Helper()
		api, node := kubefake.Start(t), &fakeNode{topology: cell.New(owner.Topology{})}
		setZone(api, "h1", "a")
		setZone(api, "h2", "b")
		prepare(api, node)
		w := start(t, api, node, flags)
		err := w.Problem()
		if got := w.Location(); got != want || (err == nil) != (problem == "") || (err != nil && !strings.Contains(err.Error(), problem)) {
			t.Errorf("%+v: %+v, %v; want %+v, %q", flags, got, err, want, problem)
		}
	}
	noop := func(*kubefake.Server, *fakeNode) {}
	forbid := func(api *kubefake.Server, _ *fakeNode) { api.Deny("nodes", http.StatusForbidden) }
	onH1 := owner.Location{Host: "h1"}
	f(onH1, owner.Location{Host: "h1", Zone: "a"}, noop, "")
	f(owner.Location{}, owner.Location{Host: "h2", Zone: "b"}, noop, "")
	f(owner.Location{Host: "h1", Zone: "x"}, owner.Location{Host: "h1", Zone: "x"}, forbid, "")
	f(owner.Location{Host: "h9"}, owner.Location{Host: "h9"}, noop, `no node "h9" with the label topology.kubernetes.io/zone`)
	f(onH1, onH1, forbid, "nodes")
	f(onH1, onH1, func(_ *kubefake.Server, n *fakeNode) { n.hasJoined.Store(true) }, "needs a restart")
}

func TestZonesFollowTheNodes(t *testing.T) {
	api, node := kubefake.Start(t), &fakeNode{topology: cell.New(owner.Topology{})}
	setZone(api, "h1", "a")
	setZone(api, "h2", "b")
	w := start(t, api, node, owner.Location{})
	setZone(api, "h1", "c")
	setZone(api, "h3", "a")
	api.Delete("nodes", "", "h2")
	await(t, func() bool {
		return node.topology.Load().Equal(owner.NewTopology(map[string]string{"h1": "c", "h3": "a"}))
	})
	for host, want := range map[string]bool{"h1": false, "h2": true, "never listed": false} {
		if w.IsDeleted(owner.HostKey(host)) != want {
			t.Errorf("%s is deleted: %t", host, !want)
		}
	}
	if got := w.Location().Zone; got != "b" {
		t.Errorf("the zone of this node has changed to %q", got)
	}
	if got := node.topology.Load().Zone(owner.Location{Host: "h2"}); got != "b" {
		t.Errorf("the pods of a deleted host have moved to the zone %q", got)
	}
}
