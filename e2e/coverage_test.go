package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet"
)

const (
	coverageComponent = "prometheus.scrape.fleet"

	// reportTimeout is how long nodes may take to report a fault: one interval, plus time for
	// requests.
	reportTimeout = slotInterval + 2*time.Second
)

const (
	sdInterval = time.Second      // refresh interval of discovery
	sdDelay    = 10 * time.Second // from a discovery response until its targets are in use
)

// A discoveryServer serves the fleet's targets. While fresh is set, a URL parameter changes with
// every response.
type discoveryServer struct {
	fx    *fixture
	fresh atomic.Bool
	count atomic.Int64
}

func (s *discoveryServer) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	groups := s.fx.fleet.Groups(s.fx.targets.Addr())
	if s.fresh.Load() {
		for _, g := range groups {
			g.Labels["__param_sig"] = fmt.Sprint(s.count.Add(1))
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(groups)
}

// startCoverageCluster starts three nodes that find their targets over HTTP, and returns
// them with their discovery.
func startCoverageCluster(t *testing.T, rules string) (*cluster, *discoveryServer) {
	t.Helper()
	t.Parallel()
	c := newCluster(t, 3)
	sd := &discoveryServer{fx: c.fixture}
	server := c.serve(c.host+":29200", sd)
	t.Cleanup(func() { server.Close() })
	for _, name := range []string{"a", "b", "c"} {
		c.node(name).configure(c.formatDiscoveryConfig(""))
	}
	c.start("a", "b", "c")
	c.waitUntil(2*reportTimeout, "all targets are covered", func() bool {
		v := c.fetchCoverage("a")
		return v.Targets == clusterTargets && v.Unowned+v.Multiple+len(v.Faults) == 0
	})
	if rules != "" {
		for _, name := range []string{"a", "b", "c"} {
			c.node(name).configure(c.formatDiscoveryConfig(rules))
		}
	}
	return c, sd
}

// formatDiscoveryConfig returns a configuration whose targets come from discovery, through
// rules.
func (c *cluster) formatDiscoveryConfig(rules string) string {
	return fmt.Sprintf(`
discovery.http "sd" {
  url              = "http://%s:29200/"
  refresh_interval = %q
}
discovery.relabel "rules" {
  targets = discovery.http.sd.targets
%s}
prometheus.scrape "fleet" {
  targets         = discovery.relabel.rules.output
  forward_to      = []
  scrape_interval = %q
  scrape_timeout  = "4s"
  clustering {
    enabled = true
  }
}
`, c.host, sdInterval, rules, slotInterval)
}

// fetchCoverage returns a node's report on coverageComponent.
func (c *cluster) fetchCoverage(node string) fleet.Coverage {
	var list []fleet.Coverage
	_, body := c.node(node).get("/api/v0/fleet/coverage")
	_ = json.Unmarshal([]byte(body), &list) // a failed request leaves the list empty
	for _, v := range list {
		if v.Component == coverageComponent {
			return v
		}
	}
	return fleet.Coverage{}
}

// fetchDigest returns a node's digest of its targets.
func (c *cluster) fetchDigest(node string) string {
	var n fleet.Node
	_, body := c.node(node).get("/api/v0/fleet/node")
	_ = json.Unmarshal([]byte(body), &n)
	for _, d := range n.Targets {
		if d.Component == coverageComponent {
			return d.Hash
		}
	}
	return ""
}

// awaitCoverageFault waits until every node reports a fault in its API and its metrics.
func (c *cluster) awaitCoverageFault(limit time.Duration, want string) {
	c.t.Helper()
	begin := time.Now()
	for _, node := range []string{"a", "b", "c"} {
		defer func() {
			if c.t.Failed() {
				c.t.Logf("%s reports %.2000s", node, fmt.Sprintf("%+v", c.fetchCoverage(node)))
			}
		}()
		c.waitUntil(limit-time.Since(begin), node+" names the fault", func() bool {
			v := c.fetchCoverage(node)
			return len(v.Faults) > 0 && strings.Contains(v.Faults[0].Text, want) && v.Unowned > 0
		})
		v := c.fetchCoverage(node)
		c.t.Logf("%s after %s: %d of %d unowned, %d multiple: %s", node, time.Since(begin).Round(10*time.Millisecond),
			v.Unowned, v.Targets, v.Multiple, v.Faults[0].Text)
		_, metrics := c.node(node).get("/metrics")
		for _, m := range []string{"targets_unowned", "targets_multiple", "nodes_disagreeing"} {
			zero := fmt.Sprintf("divvy_fleet_%s{component_id=%q} 0\n", m, coverageComponent)
			if !strings.Contains(metrics, strings.TrimSuffix(zero, "0\n")) || strings.Contains(metrics, zero) {
				c.t.Errorf("%s: divvy_fleet_%s does not show the fault", node, m)
			}
		}
		// The lists change every second, so a report may mix two versions.
		c.waitUntil(slotInterval, node+" counts each target once", func() bool { return c.fetchCoverage(node).Targets == clusterTargets })
	}
}

// Targets that are labelled with the discovering node's name are scraped once, and each node
// reports the label within an interval.
func TestLabelThatDiffersPerNodeIsReported(t *testing.T) {
	c, _ := startCoverageCluster(t, `  rule {
    target_label = "instance"
    replacement  = sys.env("NODE")
  }
`)
	for _, node := range []string{"a", "b", "c"} {
		c.node(node).signal(syscall.SIGHUP)
	}
	begin := time.Now()
	for _, node := range []string{"a", "b", "c"} {
		c.waitUntil(reportTimeout-time.Since(begin), node+" names the label", func() bool {
			v := c.fetchCoverage(node)
			return len(v.Faults) > 0 && strings.Contains(v.Faults[0].Text, "label `instance` differs: \"a\" on node a, \"b\" on node b, \"c\" on node c")
		})
		if v := c.fetchCoverage(node); v.Targets != clusterTargets || v.Unowned+v.Multiple > 0 || len(v.Disagree) != 3 {
			t.Errorf("%s: %d targets, %d unowned, %d multiple; %v disagree", node, v.Targets, v.Unowned, v.Multiple, v.Disagree)
		}
	}

	// For 15 seconds after a reload, the difference may be that of a rollout.
	c.waitUntil(20*time.Second, "the verdict names the component", func() bool {
		verdict := c.node("b").readFleet().Verdict
		return len(verdict) > 0 && strings.Contains(verdict[0], coverageComponent)
	})
}

// A URL parameter that changes with every discovery response creates new targets each time. Nodes
// report the parameter within an interval.
func TestChangingParameterIsReported(t *testing.T) {
	c, sd := startCoverageCluster(t, "")
	before := c.fetchDigest("a")
	sd.fresh.Store(true)
	c.waitUntil(sdDelay, "the parameter is known", func() bool { return c.fetchDigest("a") != before })
	c.awaitCoverageFault(reportTimeout, "URL parameter `sig`")
	c.waitUntil(2*reportTimeout, "the parameter is reported as changing", func() bool {
		faults := c.fetchCoverage("b").Faults
		return len(faults) > 0 && strings.Contains(faults[0].Text, "URL parameter `sig` has a fresh value each time")
	})
	sd.fresh.Store(false)
	c.waitUntil(sdDelay+reportTimeout, "the fault clears", func() bool {
		v := c.fetchCoverage("c")
		return v.Unowned+v.Multiple+len(v.Faults)+len(v.Disagree) == 0
	})
}
