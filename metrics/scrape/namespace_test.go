package scrape

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestEnforcedNamespaceAllowsRedirectsOnlyToTheSameHost(t *testing.T) {
	f := func(enforced, location string, want bool) {
		t.Helper()
		runCluster(t, 0, func(c *testCluster) {
			var isFollowed atomic.Bool
			for _, host := range []string{"own:80", "other:80"} {
				c.serve(host, func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/moved" {
						isFollowed.Store(true)
						return
					}
					http.Redirect(w, r, location, http.StatusFound)
				})
			}

			target := labels.FromStrings("__address__", "own:80", telemetry.EnforceNamespaceLabel, enforced)
			for _, node := range c.nodes {
				node.pool.SetTargets([]telemetry.Target{target})
			}
			c.advance(2 * interval)

			if isFollowed.Load() != want {
				t.Errorf("enforced %s: following the redirect to %s is not %t", enforced, location, want)
			}
		})
	}
	f("true", "/moved", true)
	f("true", "http://other/moved", false)
	f("false", "http://other/moved", true)
}

// In a rollout, only some nodes have the label. Another key would move the slots and mark the series stale.
func TestEnforcingTheNamespaceKeepsTheSlotsAndRelabelsKnownSeries(t *testing.T) {
	runCluster(t, 0, func(c *testCluster) {
		c.serveText("h:80", "x{namespace=\"bank\"} 1\n")
		run := func(enforced string) {
			target := labels.FromStrings("__address__", "h:80", "namespace", "shop", telemetry.EnforceNamespaceLabel, enforced)
			for _, node := range c.nodes {
				node.pool.SetTargets([]telemetry.Target{target})
			}
			c.advance(5 * interval)
		}
		for _, node := range c.nodes {
			cfg := node.pool.set.cfg
			cfg.HonorLabels = true
			if err := node.pool.Update(cfg); err != nil {
				t.Fatal(err)
			}
		}
		run("false")
		run("true")

		up := c.points("h:80", "up")
		for i := 1; i < len(up); i++ {
			if up[i].ms-up[i-1].ms != interval.Milliseconds() {
				t.Fatalf("the slots have moved: %v", up)
			}
		}

		// points does not match the new series, which has exported_namespace.
		if forged := c.points("h:80", "x"); forged[len(forged)-1].value != "stale" {
			t.Errorf("the series of bank continues: %v", forged)
		}
	})
}
