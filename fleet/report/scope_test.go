package report

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// newWatchingTown returns nodes with 30 targets. Each watches its 12 successors in a shuffled order
// and its successor by name, as the membership does in a large cluster.
func newWatchingTown(t *testing.T, size int) *town {
	var names []string
	for i := range size {
		names = append(names, fmt.Sprintf("n%03d", i))
	}
	w, order := newTown(t, names...), rand.New(rand.NewPCG(1, 2)).Perm(size)
	for position, i := range order {
		watched := []string{names[(i+1)%size]}
		for step := 1; step <= 12; step++ {
			watched = append(watched, names[order[(position+step)%size]])
		}
		w.houses[names[i]].cfg.Watched = func() []string { return watched }
	}
	w.know(func(string) []string { return hosts(30) })
	return w
}

// A requestCounter counts the requests of one node, by peer.
type requestCounter struct {
	mu     sync.Mutex
	byPeer map[string]int
}

func countRequests(h *house) *requestCounter {
	c := &requestCounter{byPeer: map[string]int{}}
	h.cfg.Ask = func(ctx context.Context, node string, body []byte) ([]byte, error) {
		c.mu.Lock()
		c.byPeer[node]++
		c.mu.Unlock()
		return h.ask(ctx, node, body)
	}
	return c
}

// measure returns the number of requests, and of peers that received them, in the next 30 seconds.
func (c *requestCounter) measure() (requests, peers int) {
	c.mu.Lock()
	clear(c.byPeer)
	c.mu.Unlock()
	time.Sleep(30 * time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.byPeer {
		requests += n
	}
	return requests, len(c.byPeer)
}

func TestRequestsAtRestStopGrowingBeyond16Nodes(t *testing.T) {
	f := func(size int, change func(*town)) (requests, peers int) {
		synctest.Test(t, func(t *testing.T) {
			w := newWatchingTown(t, size)
			counter := countRequests(w.houses["n000"])
			change(w)
			defer w.run()()
			time.Sleep(6100 * time.Millisecond)
			requests, peers = counter.measure()
			t.Logf("%d nodes: %d requests to %d peers in 30 s", size, requests, peers)
		})
		return requests, peers
	}
	limit, peers := f(16, func(*town) {})
	if peers != 15 {
		t.Errorf("a node of 16 polls %d peers", peers)
	}
	if _, peers := f(pickLargeSize(), func(w *town) { w.houses["n000"].cfg.Watched = nil }); peers != pickLargeSize()-1 {
		t.Errorf("a node without Config.Watched polls %d peers", peers)
	}
	for name, change := range map[string]func(*town){
		"all respond":   func(*town) {},
		"one is silent": func(w *town) { w.houses["n001"].stopped.Store(true) },
	} {
		if requests, peers := f(pickLargeSize(), change); requests > limit || peers > 13 {
			t.Errorf("%s: a node of a large cluster sends %d requests to %d peers, and one of 16 sends %d", name, requests, peers, limit)
		}
	}
}

// waitForAll fails unless cond becomes true for all nodes within limit.
func (w *town) waitForAll(limit time.Duration, what string, cond func(node string) bool) {
	w.t.Helper()
	took := within(w.t, limit, what, func() bool {
		return !slices.ContainsFunc(w.names, func(node string) bool { return !cond(node) })
	})
	w.t.Logf("%s: %s", what, took)
}

func TestEveryNodeOfALargeClusterReportsADeviantNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchingTown(t, pickLargeSize())
		counter, deviant := countRequests(w.houses["n000"]), w.houses["n030"]
		defer w.run()()
		time.Sleep(3 * time.Second)
		deviant.know(hosts(10)...)
		w.waitForAll(3*interval, "different targets", func(node string) bool {
			return slices.Equal(w.coverage(node).Disagree, []string{"n030"})
		})
		deviant.know(hosts(30)...)
		w.waitForAll(maxWatch, "equal targets", func(node string) bool { return len(w.coverage(node).Disagree) == 0 })
		time.Sleep(maxWatch)
		if _, peers := counter.measure(); peers > 13 {
			t.Errorf("a node still polls %d peers", peers)
		}
		deviant.mu.Lock()
		deviant.config = "other"
		deviant.mu.Unlock()
		w.waitForAll(driftPatience+3*interval, "different configuration", func(node string) bool {
			drift := w.houses[node].found.Load().drift
			return len(drift) == 1 && slices.Equal(drift[0].Nodes, []string{"n030"})
		})
	})
}

// Node n001 is always one change behind the others.
func TestChangingLargeClusterComparesTargetsButNotViews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchingTown(t, 40)
		counter, behind := countRequests(w.houses["n000"]), w.houses["n001"].cfg.View
		old := behind.Load()
		defer w.run()()
		var changes sync.WaitGroup
		defer changes.Wait()
		changes.Go(func() {
			for range 90 {
				time.Sleep(time.Second)
				until := time.Now().Add(time.Hour)
				w.change("n020", func(*Peer) {}, func(m *owner.Member) { m.Until = until })
				behind.Set(old)
			}
		})
		time.Sleep(2 * maxWatch)
		if _, peers := counter.measure(); peers > 13 {
			t.Errorf("a node polls %d peers", peers)
		}
		w.houses["n030"].know(hosts(10)...)
		w.waitForAll(3*interval, "different targets", func(node string) bool {
			return slices.Equal(w.coverage(node).Disagree, []string{"n030"})
		})
	})
}

// An older build forwards no differences.
func TestWatcherOfAnOlderBuildPollsAllPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchingTown(t, 20)
		h := w.houses["n000"]
		h.cfg.Ask = func(ctx context.Context, node string, body []byte) ([]byte, error) {
			response, err := h.ask(ctx, node, body)
			if node == "n001" {
				response = bytes.ReplaceAll(response, []byte(`"overview"`), []byte(`"unknown"`))
			}
			return response, err
		}
		if briefs, _ := h.collectBriefs(t.Context(), false); len(briefs.said) != 20 {
			t.Errorf("%d briefs were collected", len(briefs.said))
		}
	})
}

func TestLocalTargetsAreCountedWithoutPollingAllPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchingTown(t, 40)
		for _, h := range w.houses {
			h.shares = false
			h.know()
		}
		counter := countRequests(w.houses["n000"])
		defer w.run()()
		for _, count := range []int{9, 2} {
			w.houses["n030"].know(hosts(count)...)
			w.waitForAll((maxHops+2)*maxWatch, "count", func(node string) bool { return w.coverage(node).Targets == count })
		}
		if _, peers := counter.measure(); peers > 13 {
			t.Errorf("a node polls %d peers", peers)
		}
	})
}

// The second node dies too soon after the first for an immediate handover.
func TestOutagesSurviveTheirOwnersInALargeCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchingTown(t, 40)
		w.know(func(string) []string { return hosts(200) })
		began := time.Now()
		failAll := func() {
			for _, h := range w.houses {
				h.scrape(200)
				h.summary()
			}
		}
		time.Sleep(time.Second)
		failAll()
		defer w.run()()
		time.Sleep(2 * downEvery)
		for _, name := range []string{"n010", "n020"} {
			died := time.Now()
			w.houses[name].stopped.Store(true)
			w.change(name, func(p *Peer) { p.Down, p.Gone, p.DownAt = true, true, died }, func(m *owner.Member) { m.Until = died })
			time.Sleep(3 * time.Second)
			failAll()
		}
		time.Sleep(2 * downEvery)
		page, err := w.houses["n000"].Targets(t.Context(), Query{Health: status.Down, Limit: 200})
		if err != nil || len(page.Targets) != 200 {
			t.Fatalf("%d targets are down: %v", len(page.Targets), err)
		}
		for _, p := range page.Targets {
			if p.DownSince.Sub(began) > time.Second {
				t.Errorf("%s of %s is down since %s", p.URL, p.Owner, p.DownSince)
			}
		}
	})
}

// pickLargeSize returns fewer nodes for short tests, which also run under the race detector.
func pickLargeSize() int {
	if testing.Short() {
		return 32
	}
	return 60
}
