package report

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A requestCounter counts the requests of one node, by peer.
type requestCounter struct {
	mu     sync.Mutex
	byPeer map[string]int
}

func countRequests(h *testNode) *requestCounter {
	c := &requestCounter{byPeer: map[string]int{}}
	h.cfg.Ask = func(ctx context.Context, node string, body []byte) ([]byte, error) {
		c.mu.Lock()
		c.byPeer[node]++
		c.mu.Unlock()
		return h.Send(ctx, node, body)
	}
	h.applyConfig()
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
	f := func(size int, change func(*testCluster)) (requests, peers int) {
		synctest.Test(t, func(t *testing.T) {
			w := newWatchingCluster(t, size)
			counter := countRequests(w.Nodes["n002"])
			change(w)
			defer w.Run()()
			time.Sleep(6100 * time.Millisecond)
			requests, peers = counter.measure()
			t.Logf("%d nodes: %d requests to %d peers in 30 s", size, requests, peers)
		})
		return requests, peers
	}
	limit, peers := f(16, func(*testCluster) {})
	if peers != 15 {
		t.Errorf("a node of 16 polls %d peers", peers)
	}
	watchAll := func(w *testCluster) {
		w.Nodes["n002"].cfg.Watched = nil
		w.Nodes["n002"].applyConfig()
	}
	if _, peers := f(pickLargeSize(t), watchAll); peers != pickLargeSize(t)-1 {
		t.Errorf("a node without Config.Watched polls %d peers", peers)
	}
	for name, change := range map[string]func(*testCluster){
		"all respond":   func(*testCluster) {},
		"one is silent": func(w *testCluster) { w.Nodes["n003"].Stopped.Store(true) },
	} {
		if requests, peers := f(pickLargeSize(t), change); requests > limit || peers > 13 {
			t.Errorf("%s: a node of a large cluster sends %d requests to %d peers, and one of 16 sends %d", name, requests, peers, limit)
		}
	}
}

// waitForAll fails unless cond becomes true for all nodes within limit.
func (tc *testCluster) waitForAll(limit time.Duration, what string, cond func(node string) bool) {
	tc.T.Helper()
	took := waitFor(tc.T, limit, what, func() bool {
		return !slices.ContainsFunc(tc.Names, func(node string) bool { return !cond(node) })
	})
	tc.T.Logf("%s: %s", what, took)
}

func TestEveryNodeOfALargeClusterReportsADisagreeingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchingCluster(t, pickLargeSize(t))
		counter, outlier := countRequests(w.Nodes["n002"]), w.Nodes["n030"]
		defer w.Run()()
		time.Sleep(3 * time.Second)
		outlier.SetTargets(fleettest.NewAddresses(10)...)
		w.waitForAll(w.findDetectionLimit(), "different targets", func(node string) bool {
			return slices.Equal(w.coverage(node).Disagree, []string{"n030"})
		})
		if _, peers := counter.measure(); peers > 13 {
			t.Errorf("a difference makes a node poll %d peers", peers)
		}
		for _, node := range []string{"n000", "n002", "n030"} {
			if got := w.Nodes[node].Fleet(t.Context()).Coverage[0].Disagree; !slices.Equal(got, []string{"n030"}) {
				t.Errorf("the first status of %s names %v", node, got)
			}
		}

		outlier.SetTargets(fleettest.NewAddresses(30)...)
		w.waitForAll(maxCheckInterval, "equal targets", func(node string) bool { return len(w.coverage(node).Disagree) == 0 })
		time.Sleep(maxCheckInterval)
		if _, peers := counter.measure(); peers > 13 {
			t.Errorf("a node still polls %d peers", peers)
		}
		outlier.Mu.Lock()
		outlier.Hash = "other"
		outlier.Mu.Unlock()
		w.waitForAll(driftGracePeriod+w.findDetectionLimit(), "different configuration", func(node string) bool {
			_, drift := w.findCheck(node)
			return len(drift) == 1 && slices.Equal(drift[0].Nodes, []string{"n030"})
		})
		if drift := w.Nodes["n002"].Fleet(t.Context()).Drift; len(drift) != 1 {
			t.Errorf("the status has the drift %v", drift)
		}
	})
}

// Node n001 is always one change behind the others.
func TestChangingLargeClusterComparesTargetsButNotViews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchingCluster(t, 40)
		counter, behind := countRequests(w.Nodes["n002"]), w.Nodes["n001"].cfg.View
		old := behind.Load()
		defer w.Run()()
		var changes sync.WaitGroup
		defer changes.Wait()
		changes.Go(func() {
			for range 90 {
				time.Sleep(time.Second)
				until := time.Now().Add(time.Hour)
				w.ChangeMember("n020", func(*fleet.Peer) {}, func(m *owner.Member) { m.Until = until })
				behind.Set(old)
			}
		})
		time.Sleep(2 * maxCheckInterval)
		if _, peers := counter.measure(); peers > 13 {
			t.Errorf("a node polls %d peers", peers)
		}
		w.Nodes["n030"].SetTargets(fleettest.NewAddresses(10)...)
		w.waitForAll(w.findDetectionLimit(), "different targets", func(node string) bool {
			return slices.Equal(w.coverage(node).Disagree, []string{"n030"})
		})
	})
}

// findDetectionLimit returns the time in which a difference is reported.
func (tc *testCluster) findDetectionLimit() time.Duration {
	if len(tc.Names) > fleet.MaxSmallPeers+1 {
		return surveyInterval + 3*interval
	}
	return 3 * interval
}

func TestANodeThatIsAskedStandsInForASurveyorWithoutAResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchingCluster(t, 20)
		h := w.Nodes["n002"]
		h.cfg.Ask = func(ctx context.Context, node string, body []byte) ([]byte, error) {
			response, err := h.Send(ctx, node, body)
			return bytes.ReplaceAll(response, []byte(`"coverage"`), []byte(`"unknown"`)), err
		}
		h.applyConfig()

		w.Nodes["n010"].SetTargets(fleettest.NewAddresses(10)...)
		defer w.Run()()
		time.Sleep(time.Second)

		h.Fleet(t.Context())
		time.Sleep(3 * interval)
		if got := h.Fleet(t.Context()).Coverage[0].Disagree; !slices.Equal(got, []string{"n010"}) {
			t.Errorf("the status names %v", got)
		}
	})
}

func TestLocalTargetsAreCountedWithoutPollingAllPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchingCluster(t, 40)
		for _, h := range w.Nodes {
			h.IsClustered = false
			h.SetTargets()
		}
		counter := countRequests(w.Nodes["n002"])
		defer w.Run()()
		for _, count := range []int{9, 2} {
			w.Nodes["n030"].SetTargets(fleettest.NewAddresses(count)...)
			w.waitForAll((maxHops+2)*maxCheckInterval, "count", func(node string) bool {
				list, _ := w.Nodes[node].monitor.Latest()
				return len(list) == 1 && list[0].Targets == count
			})
		}
		if _, peers := counter.measure(); peers > 13 {
			t.Errorf("a node polls %d peers", peers)
		}
	})
}

// The second node dies too soon after the first for an immediate handover.
func TestOutagesSurviveTheirOwnersInALargeCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchingCluster(t, 40)
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(200) })
		began := time.Now()
		failAll := func() {
			for _, h := range w.Nodes {
				h.Scrape(200)
				h.Local.AddTo(new(fleet.Node))
			}
		}
		time.Sleep(time.Second)
		failAll()
		defer w.Run()()
		time.Sleep(2 * outagePollInterval)
		for _, name := range []string{"n010", "n020"} {
			died := time.Now()
			w.Nodes[name].Stopped.Store(true)
			w.ChangeMember(name, func(p *fleet.Peer) {
				p.Down = true
				p.Gone = true
				p.DownAt = died
			}, func(m *owner.Member) { m.Until = died })
			time.Sleep(3 * time.Second)
			failAll()
		}
		time.Sleep(2 * outagePollInterval)
		page, err := w.Nodes["n000"].Targets(t.Context(), fleet.TargetQuery{Health: status.Down, Limit: 200})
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
func pickLargeSize(t *testing.T) int {
	if testenv.IsShort(t) {
		return 32
	}
	return 60
}

func TestSlowPeersArePolledLessOften(t *testing.T) {
	f := func(latency time.Duration) (requests int) {
		synctest.Test(t, func(t *testing.T) {
			w := newWatchingCluster(t, 5)
			counter := countRequests(w.Nodes["n002"])
			h := w.Nodes["n002"]
			ask := h.cfg.Ask
			h.cfg.Ask = func(ctx context.Context, node string, request []byte) ([]byte, error) {
				time.Sleep(latency)
				return ask(ctx, node, request)
			}
			h.applyConfig()

			defer w.Run()()
			time.Sleep(6100 * time.Millisecond)
			requests, _ = counter.measure()
		})
		return requests
	}

	if quick, slow := f(time.Millisecond), f(500*time.Millisecond); 2*slow > quick {
		t.Errorf("got %d requests to slow peers, and %d to quick ones", slow, quick)
	}
}
