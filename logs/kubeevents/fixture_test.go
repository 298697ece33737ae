package kubeevents

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/singleton"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/testkit/kubefake"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// A fixture is an API server, nodes that read its events, and a receiver. It runs in a synctest
// bubble.
type fixture struct {
	*kubefake.Server
	t       *testing.T
	client  kubernetes.Interface
	set     Settings
	nodes   map[string]*node
	created int

	mu    sync.Mutex
	lines []string // time, labels and text
}

// A node is one process, and the disk that outlives it.
type node struct {
	heldLimit int // overrides maxHeld unless 0
	*Source
	fx   *fixture
	name string
	disk vfs.FS
	view *cell.Cell[owner.View]
	stop func()

	mu          sync.Mutex
	dead        bool
	partitioned bool     // the receiver cannot be reached from here
	waiting     []string // lines not yet delivered
}

// runFixture runs a test with a new fixture.
func runFixture(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		fx := &fixture{t: t, nodes: map[string]*node{}}
		var stop func()
		fx.Server, stop = kubefake.StartIn(t, testnet.New())
		var err error
		if fx.client, err = kubernetes.NewForConfig(fx.Config()); err != nil {
			t.Fatal(err)
		}
		fx.set = Settings{Client: fx.client, Job: "j"}
		test(fx)
		for _, n := range fx.nodes {
			if n.stop != nil {
				n.stop()
			}
		}
		stop()
	})
}

// node returns a node that does not run yet.
func (fx *fixture) node(name string) *node {
	if fx.nodes[name] == nil {
		fx.nodes[name] = &node{fx: fx, name: name, disk: vfs.NewMem(), view: cell.New(owner.Alone(name))}
	}
	return fx.nodes[name]
}

// start runs a node.
func (n *node) start() {
	set := n.fx.set
	set.Next = n
	set.Share = singleton.Config{
		Self: n.name, View: n.view,
		Reaches: func(name string) bool { return !n.fx.nodes[name].isKilled() },
		SendMessage: func(name string, message []byte) {
			if !n.isKilled() {
				n.fx.nodes[name].ReceiveMessage(n.name, message)
			}
		},
	}
	var log *slog.Logger
	if os.Getenv("LOG") != "" {
		log = slog.New(slog.NewTextHandler(os.Stderr, nil)).With("node", n.name)
	}
	n.Source = New(Config{Settings: set, ID: "loki.source.kubernetes_events.x", Disk: n.disk, Dir: "data", Log: log})
	if n.heldLimit > 0 {
		n.maxHeld = n.heldLimit
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- n.Run(ctx) }()
	n.stop = func() {
		cancel()
		if err := <-done; err != nil {
			n.fx.t.Errorf("%s: %v", n.name, err)
		}
		n.stop = nil
	}
}

func (n *node) isKilled() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dead
}

// kill stops a node and discards its queued lines and further output.
func (n *node) kill() {
	n.mu.Lock()
	n.dead, n.waiting = true, nil
	n.mu.Unlock()
	n.stop()
}

// setPartitioned disconnects a node from the receiver, or reconnects it and delivers its queued
// lines.
func (n *node) setPartitioned(partitioned bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.partitioned = partitioned
	if !partitioned {
		n.fx.receive(n.waiting)
		n.waiting = nil
	}
}

// Append queues lines, and delivers them unless the node is partitioned.
func (n *node) Append(_ context.Context, list []logs.Entry) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.dead {
		return fmt.Errorf("the process is dead")
	}
	for _, e := range list {
		n.waiting = append(n.waiting, fmt.Sprintf("%s %s %s", time.Unix(0, e.Time).UTC().Format("15:04:05"), e.Stream.Labels, e.Line))
	}
	if !n.partitioned {
		n.fx.receive(n.waiting)
		n.waiting = nil
	}
	return nil
}

// Delivered waits until the queue is empty.
func (n *node) Delivered(ctx context.Context) error {
	for {
		n.mu.Lock()
		waiting := len(n.waiting)
		n.mu.Unlock()
		if waiting == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func (fx *fixture) receive(lines []string) {
	fx.mu.Lock()
	defer fx.mu.Unlock()
	fx.lines = append(fx.lines, lines...)
}

// emitEvent creates or repeats an event with the current time.
func (fx *fixture) emitEvent(namespace, name string, count int32) {
	fx.created++
	now := metav1.NewTime(time.Now().UTC().Truncate(time.Second))
	fx.Set("events", &corev1.Event{
		Namespace: namespace, Name: name,
		InvolvedObject: corev1.ObjectReference{Namespace: namespace, Name: name, Kind: "Pod"},
		LastTimestamp:  now, Count: count, Message: fmt.Sprintf("n=%d", fx.created),
	})
}

// wait lets time pass.
func (fx *fixture) wait(d time.Duration) {
	synctest.Sleep(d)
}

// checkExactlyOnce checks that every event has arrived once.
func (fx *fixture) checkExactlyOnce() {
	fx.t.Helper()
	fx.checkArrived(1)
}

// checkArrived checks that every event has arrived at least once and at most maxTimes.
func (fx *fixture) checkArrived(maxTimes int) {
	fx.t.Helper()
	fx.mu.Lock()
	defer fx.mu.Unlock()
	times := map[string]int{}
	for _, l := range fx.lines {
		_, text, _ := strings.Cut(l, "msg=")
		times[text]++
	}
	for i := 1; i <= fx.created; i++ {
		if n := times[fmt.Sprintf(`"n=%d" `, i)]; n == 0 || n > maxTimes {
			fx.t.Errorf("event %d arrived %d times", i, n)
		}
	}
	if all := slices.Compact(slices.Sorted(slices.Values(fx.lines))); len(all) != fx.created {
		fx.t.Errorf("%d different lines of %d events", len(all), fx.created)
	}
}
