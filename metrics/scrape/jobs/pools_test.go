package jobs

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
)

// Ports of a pod that are relabelled to one URL are one target. Each of its slots is served once,
// regardless of cluster changes, and no series is marked.
func TestPortsThatBecameOneURLAreScrapedOnce(t *testing.T) {
	pods, s := upTo(30), defaultSettings()
	runCluster(t, []*Job{makeJob("podMonitor/shop/web/0", s, pods[:20]...), makeJob("podMonitor/shop/web/1", s, pods[20:]...)}, func(c *testCluster) {
		start := time.Now()
		c.join("d")
		time.Sleep(12 * time.Second)
		c.leave("a")
		time.Sleep(17 * time.Second)
		c.join("e")
		c.leave("d")
		time.Sleep(30 * time.Second)
		c.expectOnce(pods, start, time.Now().Add(-time.Second), 0)
		killed := time.Now()
		c.kill("b", 4*time.Second)
		time.Sleep(40 * time.Second)
		c.expectOnce(pods, killed, time.Now().Add(-time.Second), 1)
		for _, name := range []string{"c", "e"} {
			if n := len(c.node(name).pools.Targets()); n != 30 {
				t.Errorf("%s has %d targets", name, n)
			}
		}
		if n := c.sumMetric("prometheus_scrape_targets_gauge"); n != 30 {
			t.Errorf("%v targets are owned, by the metrics", n)
		}
		if n := c.sumMetric("prometheus_target_scrape_pool_targets"); n != 60 {
			t.Errorf("%v targets of two nodes, by the metrics", n)
		}
	})
}

// A pod that comes or goes moves no other target. One that is gone is marked,
// once, within two intervals.
func TestPodChurnMovesNoOtherTarget(t *testing.T) {
	s := defaultSettings()
	runCluster(t, []*Job{makeJob("j", s, upTo(30)...)}, func(c *testCluster) {
		start, before := time.Now(), c.owners()
		c.setJobs(makeJob("j", s, upTo(40)[5:]...)) // the first five are gone, ten are new
		time.Sleep(40 * time.Second)
		after := c.owners()
		for i := 5; i < 30; i++ {
			if url := "http://" + podAddr(i) + "/metrics"; before[url] == "" || before[url] != after[url] {
				t.Errorf("%s has moved from %q to %q", url, before[url], after[url])
			}
		}
		c.expectOnce(upTo(30)[5:], start, time.Now().Add(-time.Second), 0)
		for i := range 5 {
			for _, series := range []string{"x", "y", "up"} {
				m := c.markers(i, series)
				if len(m) != 1 || m[0].at.Sub(start) > 2*interval {
					t.Errorf("pod %d, gone at %s: %s is marked %v", i, start, series, m)
				}
			}
		}
	})
}

// Pods are removed while a node joins.
func TestPodsThatMoveAndGoAreMarkedOnce(t *testing.T) {
	s := defaultSettings()
	runCluster(t, []*Job{makeJob("j", s, upTo(30)...)}, func(c *testCluster) {
		start := time.Now()
		c.members["d"] = owner.Member{Name: "d", From: start.Round(0).Add(leadTime)}
		c.startNode("d")
		c.publishView()
		time.Sleep(leadTime - time.Second)
		c.setJobs(makeJob("j", s, upTo(30)[10:]...))
		time.Sleep(40 * time.Second)
		c.expectOnce(upTo(30)[10:], start, time.Now().Add(-time.Second), 0)
		for i := range 10 {
			if m := c.markers(i, "x"); len(m) != 1 {
				t.Errorf("pod %d is marked %v", i, m)
			}
		}
	})
}

// A target that another job continues has not ended.
func TestSeriesContinuedByAnotherJobAreNotMarked(t *testing.T) {
	s := defaultSettings()
	runCluster(t, []*Job{makeJob("a", s, upTo(20)...)}, func(c *testCluster) {
		start := time.Now()
		c.setJobs(makeJob("b", s, upTo(20)...))
		time.Sleep(60 * time.Second)
		c.expectOnce(upTo(20), start, time.Now().Add(-time.Second), 0)
		for _, n := range c.nodes {
			if all := n.pools.listPools(); len(all) != 1 || all["b"] == nil {
				t.Errorf("%s has the pools %v", n.name, all)
			}
		}
	})
}

// While nodes of other software are members, their keys determine the owners. Scrape caches and
// slots are unchanged, so no series is marked, and once the Views agree every slot is served once.
func TestForeignNodesChangeOnlyOwners(t *testing.T) {
	pods := upTo(30)
	runCluster(t, []*Job{makeJob("j", defaultSettings(), pods...)}, func(c *testCluster) {
		before := c.owners()
		c.members[foreignNode] = owner.Member{Name: foreignNode, From: time.Now().Round(0).Add(time.Second), Foreign: true}
		c.publishView()
		time.Sleep(30 * time.Second)
		mixed, foreign := c.owners(), 0
		for i := range pods {
			if mixed["http://"+podAddr(i)+"/metrics"] == foreignNode {
				foreign++
			}
		}
		if foreign == 0 || foreign == 30 {
			t.Errorf("%d of 30 targets are the foreign node's", foreign)
		}
		m := c.members[foreignNode]
		m.Until = time.Now().Round(0).Add(time.Second)
		c.members[foreignNode] = m
		c.publishView()
		gone := time.Now().Add(time.Second)
		time.Sleep(60 * time.Second)
		for url, node := range c.owners() {
			if node != before[url] {
				t.Errorf("%s was %s's, is %s's", url, before[url], node)
			}
		}
		c.expectOnce(pods, gone, time.Now().Add(-time.Second), 0)
	})
}

// Rules of a job are applied to its series, and to no other's.
func TestRulesApplyOnlyToTheirJob(t *testing.T) {
	drop := defaultSettings()
	drop.Rules = []*relabel.Config{{
		SourceLabels: model.LabelNames{"__name__"}, Separator: ";", Regex: relabel.MustNewRegexp("y"), Action: relabel.Drop,
		NameValidationScheme: model.UTF8Validation,
	}}
	runCluster(t, []*Job{makeJob("a", defaultSettings(), 0, 1), makeJob("b", drop, 2, 3)}, func(c *testCluster) {
		time.Sleep(interval)
		f := func(pod int, series string, want bool) {
			t.Helper()
			if got := len(c.points(pod, series)) > 0; got != want {
				t.Errorf("pod %d has %s: %t", pod, series, got)
			}
		}
		for i := range 4 {
			f(i, "x", true)
			f(i, "y", i < 2)
		}
	})
}

// A job with invalid settings is reported and retried, and does not affect other jobs.
func TestJobThatCannotStartHarmsNoOther(t *testing.T) {
	bad := defaultSettings()
	bad.Scrape.HTTP = config.HTTPClientConfig{TLSConfig: config.TLSConfig{CAFile: "testdata/none.pem"}}
	good := makeJob("b", defaultSettings(), 2, 3)
	runCluster(t, []*Job{makeJob("a", bad, 0, 1), good}, func(c *testCluster) {
		n := c.node("a")
		if errs := n.pools.Errs(); len(errs) != 1 || errs["a"] == nil || !strings.Contains(errs["a"].Error(), "none.pem") {
			t.Errorf("errors: %v", errs)
		}
		if len(c.points(2, "x")) == 0 || len(c.points(0, "x")) > 0 {
			t.Error("the wrong job is scraped")
		}
		c.setJobs(makeJob("a", defaultSettings(), 0, 1), good)
		time.Sleep(2 * interval)
		if errs := n.pools.Errs(); len(errs) > 0 || len(c.points(0, "x")) == 0 {
			t.Errorf("errors after the fix: %v", errs)
		}
		wrong := makeJob("a", defaultSettings(), 0, 1)
		wrong.Targets = append(wrong.Targets, labels.FromStrings("__address__", "http://x"))
		c.setJobs(wrong, good)
		time.Sleep(time.Second)
		if errs := n.pools.Errs(); len(errs) != 1 || !strings.Contains(errs["a"].Error(), "1 target is left out") {
			t.Errorf("errors with a wrong target: %v", errs)
		}
	})
}

// A change of one job leaves the others' pools alone; a change of its settings
// alone keeps its targets and their series.
func TestChangesTouchTheirOwnJob(t *testing.T) {
	one, two := makeJob("a", defaultSettings(), 0, 1), makeJob("b", defaultSettings(), 2, 3)
	runCluster(t, []*Job{one, two}, func(c *testCluster) {
		start, syncs := time.Now(), c.sumMetric("prometheus_target_scrape_pool_sync_total")
		c.setJobs(one, makeJob("b", defaultSettings(), 2, 3))
		time.Sleep(30 * time.Second)
		if n := c.sumMetric("prometheus_target_scrape_pool_sync_total") - syncs; n != 2*3 { // Update and SetMixed, three nodes
			t.Errorf("%v syncs by a change of one job on three nodes", n)
		}
		c.expectOnce([]int{0, 1, 2, 3}, start, time.Now().Add(-time.Second), 0)
	})
}

// The status of a node combines all its pools.
func TestStatusCoversAllJobs(t *testing.T) {
	runCluster(t, []*Job{makeJob("a", defaultSettings(), 0, 1), makeJob("b", defaultSettings(), 2)}, func(c *testCluster) {
		p := c.node("a").pools
		list, targetSummary := p.Targets(), p.TargetSummary()
		if len(list) != 3 || targetSummary.Count != 3 || targetSummary.Interval != interval || !p.Applied() {
			t.Fatalf("targets %v, census %+v", list, targetSummary)
		}
		var digest owner.SetDigest
		for _, x := range list {
			digest = digest.Add(x.Key)
		}
		if digest != targetSummary.Digest {
			t.Error("the census has another digest")
		}
		key := list[2].Key
		if lset, ok := p.Discovered(key); !ok || lset.Get("__address__") != podAddr(2) {
			t.Errorf("discovered %s, %t", lset, ok)
		}
		origins := p.Origins(func(k owner.Key) bool { return k == key })
		if len(origins) != 1 || !strings.Contains(origins[key].String(), podAddr(2)) {
			t.Errorf("origins %v", origins)
		}
		served := slices.ContainsFunc([]string{"a", "b", "c"}, func(name string) bool { return len(c.node(name).pools.Scrapes(key)) > 0 })
		if !served {
			t.Error("no node has scraped the target")
		}
		if _, ok := p.Discovered(key + 1); ok || p.Scrapes(key+1) != nil {
			t.Error("an unknown key has a status")
		}
	})
}

// Receivers may be replaced while jobs are scraped.
func TestSinkIsReplaced(t *testing.T) {
	runCluster(t, []*Job{makeJob("a", defaultSettings(), 0, 1)}, func(c *testCluster) {
		for _, n := range c.nodes {
			n.pools.SetSink(telemetry.Fanout(nil))
		}
		synctest.Wait()
		n := len(c.points(0, "x"))
		time.Sleep(30 * time.Second)
		if got := len(c.points(0, "x")); got > n {
			t.Errorf("%d samples came to the old sink", got-n)
		}
	})
}

// A node that joins after all pods of a job were deleted has no pool. It still
// responds to the old owners, which learn of the deletion later.
func TestPodsUnknownToNodeWithoutPoolsAreMarkedOnce(t *testing.T) {
	runCluster(t, []*Job{makeJob("j", defaultSettings(), upTo(20)...)}, func(c *testCluster) {
		c.jobs = nil
		c.join("d")
		time.Sleep(45 * time.Second)
		c.setJobs()
		time.Sleep(3 * interval)
		for i := range 20 {
			if m := c.markers(i, "x"); len(m) != 1 {
				t.Errorf("pod %d is marked %v", i, m)
			}
		}
	})
}
