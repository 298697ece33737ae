// Package fleettest simulates the nodes of a cluster for the tests of the packages below fleet. A Process
// provides the data of a node, and a test connects the code under test to it. Requests travel in memory,
// so the tests can run in virtual time.
package fleettest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// The properties of all simulated targets.
const (
	Component = "prometheus.scrape.x"
	Interval  = 5 * time.Second
)

// SharedPods is the number of targets in a cluster with shared discovery.
const SharedPods = 200

// A Cluster is a set of nodes that poll each other. N is the code under test with its Process.
type Cluster[N any] struct {
	T     testing.TB
	Names []string
	Nodes map[string]N

	processes map[string]*Process
}

// NewCluster returns a cluster in which all nodes serve. connect creates each node.
func NewCluster[N any](t testing.TB, connect func(*Process) N, names ...string) *Cluster[N] {
	from := time.Now().Add(-time.Hour)
	var members []owner.Member
	for _, name := range names {
		members = append(members, owner.Member{Name: name, From: from})
	}

	c := &Cluster[N]{T: t, Names: names, Nodes: map[string]N{}, processes: map[string]*Process{}}
	for _, name := range names {
		p := &Process{
			Name:        name,
			View:        cell.New(owner.NewView(members...)),
			Status:      fleet.Node{Name: name, State: "participant", Stage: "serving"},
			Hash:        "same",
			IsClustered: true,
			network:     c.processes,
		}
		for _, other := range names {
			peer := fleet.Peer{
				Name:     other,
				Addr:     other + ":1",
				State:    "participant",
				Instance: other + "1",
				Self:     other == name,
				From:     from,
			}
			p.Peers = append(p.Peers, peer)
		}

		c.processes[name] = p
		c.Nodes[name] = connect(p)
	}
	return c
}

// NewWatchingCluster returns nodes with 30 targets. Each watches its 12 successors in a shuffled order
// and its successor by name, as the membership does in a large cluster.
func NewWatchingCluster[N any](t testing.TB, connect func(*Process) N, size int) *Cluster[N] {
	var names []string
	for i := range size {
		names = append(names, fmt.Sprintf("n%03d", i))
	}

	watched := map[string][]string{}
	order := rand.New(rand.NewPCG(1, 2)).Perm(size)
	for position, i := range order {
		list := []string{names[(i+1)%size]}
		for step := 1; step <= 12; step++ {
			list = append(list, names[order[(position+step)%size]])
		}
		watched[names[i]] = list
	}

	c := NewCluster(t, func(p *Process) N {
		p.Watched = func() []string { return watched[p.Name] }
		return connect(p)
	}, names...)
	c.SetTargets(func(string) []string { return NewAddresses(30) })
	return c
}

// NewSharedDiscoveryCluster returns nodes with shared discovery, which list their parts of the pods.
func NewSharedDiscoveryCluster[N any](t testing.TB, connect func(*Process) N, size int) *Cluster[N] {
	c := NewWatchingCluster(t, connect, size)
	for _, p := range c.processes {
		members := slices.Clone(p.View.Load().Members())
		for i := range members {
			members[i].Sharing.From = members[i].From
		}

		p.View.Set(owner.NewView(members...))
		p.isPartial = true
		p.ListPods(func(int) bool { return true })
	}
	return c
}

// NameHost returns the host of a pod.
func NameHost(pod int) string { return fmt.Sprint("h", pod%50) }

// SetTargets replaces the targets of each node with the result of f.
func (c *Cluster[N]) SetTargets(f func(node string) []string) {
	for name, h := range c.processes {
		h.SetTargets(f(name)...)
	}
}

// Run runs all nodes until stop is called.
func (c *Cluster[N]) Run() (stop func()) {
	ctx, cancel := context.WithCancel(c.T.Context())
	var wg sync.WaitGroup
	for _, h := range c.processes {
		wg.Go(func() { h.OnRun(ctx) })
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// ChangeMember edits the Peer and the Member of one node on all nodes.
func (c *Cluster[N]) ChangeMember(name string, peer func(*fleet.Peer), member func(*owner.Member)) {
	var view owner.View // its ring is reused
	for _, h := range c.processes {
		h.Mu.Lock()
		for i := range h.Peers {
			if h.Peers[i].Name == name {
				peer(&h.Peers[i])
			}
		}
		h.Mu.Unlock()
		members := slices.Clone(h.View.Load().Members())
		for i := range members {
			if members[i].Name == name {
				member(&members[i])
			}
		}
		view = view.With(members...)
		h.View.Set(view)
	}
}

// SetLabelledTargets gives the nodes n targets with realistic labels, for benchmarks.
func (c *Cluster[N]) SetLabelledTargets(n int) {
	now := time.Now()
	var list []status.Target
	for i := range n {
		name := fmt.Sprintf("pod-%d", i)
		l := labels.FromStrings("instance", name, "job", "kubernetes-pods", "namespace", "default",
			"pod", name, "node", fmt.Sprintf("node-%d", i%100), "app", fmt.Sprintf("app-%d", i%300))
		list = append(list, status.Target{
			Component: Component,
			Key:       owner.TargetKey(l),
			Job:       "kubernetes-pods",
			URL:       fmt.Sprintf("http://10.1.%d.%d:9100/metrics", i/256, i%256),
			Labels:    l,
			Interval:  15 * time.Second,
			Clustered: true,
			Health:    status.Up,
			Slot:      now,
			At:        now,
			Duration:  3 * time.Millisecond,
			Bytes:     60_000,
			Samples:   700,
			Kept:      650,
		})
	}
	for _, h := range c.processes {
		h.Listed = append([]status.Target(nil), list...)
		for i := range h.Listed {
			if m, _ := h.View.Load().Owner(h.Listed[i].Key, now); m.Name != h.Name {
				h.Listed[i].Scrape = status.Scrape{}
				h.Listed[i].Health = status.Unknown
			}
		}
	}
}

// NewAddresses returns n target addresses.
func NewAddresses(n int) (list []string) {
	for i := range n {
		list = append(list, fmt.Sprintf("10.0.0.%d:9100", i))
	}
	return list
}

// WithLabel appends a label to each target.
func WithLabel(targets []string, label string) []string {
	list := make([]string, len(targets))
	for i, t := range targets {
		list[i] = t + " " + label
	}
	return list
}
