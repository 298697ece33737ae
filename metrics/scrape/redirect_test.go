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
