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

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/fleet/once"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/kubefake"
	"github.com/divvy-collector/divvy/internal/memnet"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/vfs"
)

// A rig is an API server, nodes that read its events, and the receiver that gets them. It
// lives in a synctest bubble.
type rig struct {
	*kubefake.Server
	t      *testing.T
	client kubernetes.Interface
	set    Settings
	nodes  map[string]*node
	made   int

	mu    sync.Mutex
	lines []string // time, labels and text
}

// A node is one process, and the disk that outlives it.
type node struct {
	held int // how many events it may hold; 0: as many as always
	*Source
	g    *rig
	name string
	disk vfs.FS
	view *cell.Cell[owner.View]
	stop func()

	mu      sync.Mutex
	dead    bool
	behind  bool     // the receiver cannot be reached from here
	waiting []string // lines that it does not have
}

// play runs a test with a rig.
func play(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		g := &rig{t: t, nodes: map[string]*node{}}
		var stop func()
		g.Server, stop = kubefake.StartIn(t, memnet.New())
		var err error
		if g.client, err = kubernetes.NewForConfig(g.Config()); err != nil {
			t.Fatal(err)
		}
		g.set = Settings{Client: g.client, Job: "j"}
		test(g)
		for _, n := range g.nodes {
			if n.stop != nil {
				n.stop()
			}
		}
		stop()
	})
}

// node returns a node that does not run yet.
func (g *rig) node(name string) *node {
	if g.nodes[name] == nil {
		g.nodes[name] = &node{g: g, name: name, disk: vfs.NewMem(), view: cell.New(owner.Alone(name))}
	}
	return g.nodes[name]
}

// start runs a node.
func (n *node) start() {
	set := n.g.set
	set.Next = n
	set.Share = once.Config{
		Self: n.name, View: n.view,
		Reaches: func(name string) bool { return !n.g.nodes[name].killed() },
		SendMessage: func(name string, note []byte) {
			if !n.killed() {
				n.g.nodes[name].ReceiveMessage(n.name, note)
			}
		},
	}
	var log *slog.Logger
	if os.Getenv("LOG") != "" {
		log = slog.New(slog.NewTextHandler(os.Stderr, nil)).With("node", n.name)
	}
	n.Source = New(Config{Settings: set, ID: "loki.source.kubernetes_events.x", Disk: n.disk, Dir: "data", Log: log})
	if n.held > 0 {
		n.maxHeld = n.held
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- n.Run(ctx) }()
	n.stop = func() {
		cancel()
		if err := <-done; err != nil {
			n.g.t.Errorf("%s: %v", n.name, err)
		}
		n.stop = nil
	}
}

func (n *node) killed() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dead
}

// kill ends a node: nothing of it counts any more.
func (n *node) kill() {
	n.mu.Lock()
	n.dead, n.waiting = true, nil
	n.mu.Unlock()
	n.stop()
}

// part cuts a node from the receiver, or lets it send what waits.
func (n *node) part(behind bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.behind = behind; !behind {
		n.g.receive(n.waiting)
		n.waiting = nil
	}
}

// Append takes lines onto the node's disk, from where they go to the receiver.
func (n *node) Append(_ context.Context, list []logs.Entry) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.dead {
		return fmt.Errorf("the process is dead")
	}
	for _, e := range list {
		n.waiting = append(n.waiting, fmt.Sprintf("%s %s %s", time.Unix(0, e.Time).UTC().Format("15:04:05"), e.Stream.Labels, e.Line))
	}
	if !n.behind {
		n.g.receive(n.waiting)
		n.waiting = nil
	}
	return nil
}

// Delivered waits until nothing waits.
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

func (g *rig) receive(lines []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lines = append(g.lines, lines...)
}

// event creates or repeats an event of a namespace that happens now.
func (g *rig) event(namespace, name string, count int32) {
	g.made++
	now := metav1.NewTime(time.Now().UTC().Truncate(time.Second))
	g.Set("events", &corev1.Event{
		ObjectMeta:     metav1.ObjectMeta{Namespace: namespace, Name: name},
		InvolvedObject: corev1.ObjectReference{Namespace: namespace, Name: name, Kind: "Pod"},
		LastTimestamp:  now, Count: count, Message: fmt.Sprintf("n=%d", g.made),
	})
}

// wait lets time pass.
func (g *rig) wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// once checks that every event that was made has arrived once.
func (g *rig) once() {
	g.t.Helper()
	g.arrived(1)
}

// arrived checks that every event that was made has arrived, and most times at most.
func (g *rig) arrived(most int) {
	g.t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	times := map[string]int{}
	for _, l := range g.lines {
		_, text, _ := strings.Cut(l, "msg=")
		times[text]++
	}
	for i := 1; i <= g.made; i++ {
		if n := times[fmt.Sprintf(`"n=%d" `, i)]; n == 0 || n > most {
			g.t.Errorf("event %d arrived %d times", i, n)
		}
	}
	if all := slices.Compact(slices.Sorted(slices.Values(g.lines))); len(all) != g.made {
		g.t.Errorf("%d different lines of %d events", len(all), g.made)
	}
}
